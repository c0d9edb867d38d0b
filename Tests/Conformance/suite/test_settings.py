"""Nodes take their settings from flags, variables and files, under Martlet's names and etcd's."""

import json

import pytest

from harness import MARTLET, Node, consume, create_topic, produce, run, wait_until


def etcd_settings(node):
    (cert, key), ca = node.identity, node.cluster.ca.cert
    return {
        "name": node.name,
        "data-dir": str(node.data),
        "listen-client-urls": node.url,
        "advertise-client-urls": node.url,
        "listen-peer-urls": f"https://{node.peer}",
        "initial-advertise-peer-urls": f"https://{node.peer}",
        "initial-cluster": ",".join(f"{other.name}=https://{other.peer}" for other in node.cluster.nodes),
        "initial-cluster-token": "settings",
        "listen-metrics-urls": f"http://{node.http}",
        "snapshot-count": 10000,
        "cert-file": cert,
        "key-file": key,
        "peer-cert-file": cert,
        "peer-key-file": key,
        "peer-trusted-ca-file": ca,
    }


@pytest.mark.long
def test_etcd_flags_variables_and_yaml_form_one_cluster(make_cluster, monkeypatch, name):
    cluster = make_cluster(3, secured=True, start=False)
    monkeypatch.setattr(Node, "command", property(lambda node: [node.binary, "start", *node.flags]))
    by_flags, by_variables, by_file = cluster.nodes
    by_flags.flags = [f"--{key}={value}" for key, value in etcd_settings(by_flags).items()]
    for key, value in etcd_settings(by_variables).items():
        by_variables.env["ETCD_" + key.upper().replace("-", "_")] = str(value)
    top, peer = [], ["peer-transport-security:"]
    for key, value in etcd_settings(by_file).items():
        if key.startswith("peer-"):
            peer.append(f"  {key.removeprefix('peer-')}: {value}")
        else:
            top.append(f"{key}: {value}")
    (by_file.folder / "etcd.yml").write_text("\r\n".join(top + peer), encoding="utf-8-sig")
    by_file.flags = ["--config-file", "etcd.yml"]
    for node in cluster.nodes:
        node.env |= {"MARTLET_KAFKA": node.kafka, "MARTLET_KAFKA_AUTH": "password"}
    cluster.start()
    assert [node.log.count("has no effect") for node in cluster.nodes] == [1, 1, 1]

    by_flags.kill()
    cluster.wait_for_brokers()
    by_file.wait_ready()
    cluster.etcdctl("put", "key", "value", node=by_file)
    assert cluster.etcdctl("get", "key", "--print-value-only", node=by_variables).stdout == "value\n"
    produce(cluster, create_topic(cluster, name), [b"record"])
    assert [message.value() for message in consume(cluster, name)] == [b"record"]


def show(*words, **options):
    return run(MARTLET, "config", "show", *words, **options)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_config_show_prints_values_and_origins(tmp_path, encoding):
    (tmp_path / "node.yaml").write_text("rack: file\r\nlog-level: warn\r\ndata-dir: zürich\r\n", encoding)
    words = ["--dev", "-o", "json", "--config", "node.yaml", "--rack", "flag", "--snapshot-count=1"]
    done = show(*words, env={"MARTLET_LOG_LEVEL": "debug"}, cwd=tmp_path)
    rows = {row["name"]: (row["value"], row["origin"], row["ignored"]) for row in json.loads(done.stdout)}
    assert rows["rack"] == ("flag", "flag --rack", False)
    assert rows["log-level"] == ("debug", "environment MARTLET_LOG_LEVEL", False)
    assert rows["data-dir"] == ("zürich", "file node.yaml:3", False)
    assert rows["max-txn-ops"] == ("128", "default", False)
    assert rows["snapshot-count"] == ("1", "flag --snapshot-count", True)
    assert [path.name for path in tmp_path.iterdir()] == ["node.yaml"]


def test_config_show_fails_only_for_invalid_values():
    assert "127.0.0.1:2379" in show().stdout
    invalid = show("--dev", "--max-txn-ops", "many", check=False)
    assert invalid.returncode == 64
    assert "invalid number 'many' for --max-txn-ops" in invalid.stderr


def test_help_lists_every_setting():
    text = run(MARTLET, "start", "--help").stdout
    names = [row["name"] for row in json.loads(show("-o", "json").stdout)]
    assert len(names) > 30
    assert [name for name in names if f"  --{name} " not in text.replace("\n", " ")] == []


def test_topics_need_a_kafka_listener_on_every_node(make_cluster, monkeypatch, name):
    cluster = make_cluster(3, secured=True, start=False)
    monkeypatch.setattr(Node, "command", property(lambda node: [node.binary, "start", *node.flags]))
    for node in cluster.nodes:
        node.flags = [f"--{key}={value}" for key, value in etcd_settings(node).items()]
        node.env = {"MARTLET_KAFKA": node.kafka}
    create_topic(cluster.start(), "existing")
    first, _, third = cluster.nodes
    third.env = {}
    third.restart()
    wait_until(lambda: "this node has no Kafka listener" in third.log, "the node to report it")

    def create():
        return cluster.cli("topic", "create", name, node=first, check=False)

    wait_until(lambda: len(cluster.brokers(first)) == 2, "the node to be unlisted")
    assert "no Kafka listener on n3" in create().stderr
    third.env = {"MARTLET_KAFKA": third.kafka}
    third.restart()
    cluster.wait_for_brokers()
    assert create().returncode == 0
