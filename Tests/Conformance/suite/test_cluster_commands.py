"""The operator's commands on secured clusters: health, rebalance, moves, drain, upgrade and placement."""

import json
import os

import grpc
import pytest
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from harness import (
    MARTLET,
    PASSWORD,
    Process,
    consume,
    create_topic,
    etcd_program,
    free_port,
    produce,
    run,
    wait_until,
)
from released import FEATURE_LEVELS, LAST, stored_cluster

REGIONS = {"n1": "eu", "n2": "eu", "n3": "eu", "n4": "us"}
ADMIN_COMMANDS = [
    "cluster health",
    "cluster moves",
    "cluster rebalance",
    "cluster rebalance --dry-run",
    "cluster rebalance --pause",
    "cluster rebalance --resume",
    "cluster drain n1",
    "cluster undrain n1",
    "cluster upgrade finalize",
    "keyspace create denied --replicas 3",
    "keyspace set denied --replicas 3",
]


def cli(cluster, line, *words, code=0, **options):
    done = cluster.cli(*line.split(), *words, check=False, **options)
    assert done.returncode == code, f"{line}: exit {done.returncode}\n{done.stdout}{done.stderr}"
    return done


def as_json(cluster, line, **options):
    return json.loads(cli(cluster, line, "-o", "json", **options).stdout)


def by_name(rows):
    return {row["name"]: row for row in rows}


def wait_for_health(cluster, condition, what):
    """Polls `cluster health`, whose exit code must agree with its report."""

    def check():
        done = cluster.cli("cluster", "health", "-o", "json", check=False)
        report = json.loads(done.stdout)
        assert done.returncode == (0 if report["healthy"] else 2)
        assert condition(report), report
        return report

    return wait_until(check, what, 120, ignore=(AssertionError, ValueError), interval=0.5)


def holders(cluster, topic):
    """The names of the nodes that hold each partition."""
    nodes = json.loads(cluster.cli("cluster", "status", "-o", "json", check=False).stdout)
    names = {node["broker_id"]: node["name"] for node in nodes}
    partitions = as_json(cluster, f"topic describe {topic}")["partitions"]
    return [{names[broker] for broker in partition["replicas"]} for partition in partitions]


def throttle(cluster, rate):
    admin = AdminClient(cluster.kafka_config())
    name = "leader.replication.throttled.rate"
    entry = ConfigEntry(name, str(rate), incremental_operation=AlterConfigOpType.SET)
    for broker in cluster.brokers():
        resource = ConfigResource("broker", str(broker), incremental_configs=[entry])
        admin.incremental_alter_configs([resource])[resource].result(60)


@pytest.fixture(scope="module")
def regional(make_module_cluster):
    cluster = make_module_cluster(4, secured=True, start=False, flags=["--record-memory-bytes", str(8 << 20)])
    for node in cluster.nodes:
        node.flags += ["--region", REGIONS[node.name], "--rack", f"rack-{node.name}"]
    return cluster.start()


@pytest.fixture
def cluster(regional):
    """Four nodes in two regions, all running, without topics."""
    regional.start()
    cli(regional, "cluster rebalance --resume")
    for node in as_json(regional, "cluster status"):
        if node["drained"]:
            cli(regional, "cluster undrain", node["name"])
    for topic in as_json(regional, "topic list"):
        cli(regional, "topic delete", topic["name"])
    cli(regional, "trash purge --all")
    return regional


@pytest.mark.long
def test_only_the_administrator_runs_the_commands(cluster):
    cluster.etcdctl("user", "add", f"reader:{PASSWORD}")
    for line in ADMIN_COMMANDS:
        assert "requires a login" in cli(cluster, line, login=False, code=77).stderr
        assert "permission denied" in cli(cluster, line, "--user", "reader", login=False, code=77).stderr
    cli(cluster, "cluster upgrade status", login=False, code=77)
    cli(cluster, "cluster upgrade status --user reader", login=False)
    # Another keyspace has no users, and must not open a way around those of the default one.
    cli(cluster, "keyspace create open")
    refused = cli(cluster, "cluster health --keyspace open", login=False, code=1)
    assert "omit the keyspace" in refused.stderr


@pytest.mark.long
def test_keyspace_placement(cluster):
    def listed():
        return by_name(as_json(cluster, "keyspace list"))

    cli(cluster, "keyspace create orders --replicas 3 --regions eu --leader-region eu")
    assert listed()["orders"]["policy"] == {"replicas": 3, "regions": ["eu"], "leader_region": "eu"}
    assert sorted(listed()["orders"]["replicas"]) == ["n1", "n2", "n3"]
    assert listed()["default"]["replicas"] is None
    assert "3 replicas; regions eu; leader in eu" in cli(cluster, "keyspace list").stdout
    wait_until(lambda: cluster.etcd(keyspace="orders").put(b"a", b"1"), "a put", ignore=grpc.RpcError)

    refused = cli(cluster, "keyspace create other --regions mars", code=1)
    assert "in mars, which has 0\n" in refused.stderr
    assert "fix:   start nodes with --region" in refused.stderr
    cli(cluster, "keyspace set orders --replicas 5", code=1)
    cli(cluster, "keyspace set orders --replicas 4", code=64)
    cli(cluster, "keyspace set orders --regions", "", code=64)
    cli(cluster, "keyspace set orders", code=64)
    cli(cluster, "keyspace set default --replicas 3", code=1)
    assert "no keyspace other" in cli(cluster, "keyspace set other --replicas 3", code=1).stderr

    changed = as_json(cluster, "keyspace set orders --unset regions --leader-region us")
    assert changed["policy"] == {"replicas": 3, "regions": [], "leader_region": "us"}
    cli(cluster, "cluster rebalance")
    assert listed()["orders"]["replicas"][0] == "n4"
    on_n4 = cluster.etcd(cluster.nodes[3], keyspace="orders")
    wait_until(lambda: on_n4.get(b"a") is not None, "the moved key", ignore=grpc.RpcError)
    cli(cluster, "keyspace drop orders")


@pytest.mark.long
def test_topic_placement(cluster):
    cli(cluster, "topic create pinned -p 2 -r 1 --regions eu --leader-region eu")
    assert "mars" in cli(cluster, "topic set pinned --regions mars", code=1).stderr
    cli(cluster, "topic set pinned placement.regions=us --regions eu", code=64)
    cli(cluster, "topic set pinned --replicas 3")
    cli(cluster, "cluster rebalance")
    assert holders(cluster, "pinned") == [{"n1", "n2", "n3"}] * 2
    policy = as_json(cluster, "topic describe pinned")["policy"]
    assert policy == {"replicas": 3, "regions": ["eu"], "leader_region": "eu"}
    assert "placement: 3 replicas; regions eu; leader in eu" in cli(cluster, "topic describe pinned").stdout

    cli(cluster, "cluster rebalance --pause")
    cli(cluster, "topic set pinned placement.regions= --leader-region us")
    report = wait_for_health(cluster, lambda report: report["healthy"] and report["violations"], "violations")
    problem = "no replica is in the leader region"
    assert report["violations"] == [{"name": f"pinned/{number}", "problem": problem} for number in (0, 1)]


def test_drain_pause_and_undrain(cluster):
    create_topic(cluster, "free", 4, 3)
    create_topic(cluster, "pinned", 2, 3, {"placement.regions": "eu"})
    produce(cluster, "free", [b"kept"], partition=0)
    cli(cluster, "cluster rebalance")
    cli(cluster, "cluster rebalance --pause")
    assert cli(cluster, "cluster config get auto.rebalance.enable").stdout == "false\n"
    before = holders(cluster, "free")

    assert as_json(cluster, "cluster drain n1 --no-wait")["done"] is False
    plan = as_json(cluster, "cluster rebalance --dry-run")
    leaving = {move["name"] for move in plan["moves"] if "n1" in move["from"] and "n1" not in move["to"]}
    on_n1 = {f"free/{number}" for number, nodes in enumerate(before) if "n1" in nodes}
    assert {name for name in leaving if "/" in name} == on_n1 != set()
    assert plan["paused"]
    assert all(move["reason"] for move in plan["moves"])
    assert "REASON" in cli(cluster, "cluster rebalance --dry-run").stdout
    assert "rebalancing is paused" in cli(cluster, "cluster rebalance", code=1).stderr
    assert "rebalancing is paused" in cli(cluster, "cluster drain n1", code=1).stderr
    assert holders(cluster, "free") == before

    cli(cluster, "cluster rebalance --resume")
    drained = as_json(cluster, "cluster drain n1")
    assert (drained["done"], drained["replicas_staying"]) == (True, 2)
    assert drained["staying"][0]["examples"] == ["pinned/0", "pinned/1"]
    assert "2 replicas have to stay" in cli(cluster, "cluster drain n1").stdout
    assert holders(cluster, "free") == [{"n2", "n3", "n4"}] * 4
    assert [message.value() for message in consume(cluster, "free")] == [b"kept"]
    n1 = by_name(as_json(cluster, "cluster status"))["n1"]
    assert (n1["drained"], n1["region"], n1["rack"]) == (True, "eu", "rack-n1")
    assert "up,drained" in cli(cluster, "cluster status").stdout

    cli(cluster, "cluster undrain n1")
    assert "nothing left to move" in cli(cluster, "cluster rebalance").stdout
    assert any("n1" in nodes for nodes in holders(cluster, "free"))
    assert "no member 'n9'" in cli(cluster, "cluster drain n9", code=64).stderr


@pytest.mark.long
def test_health_and_a_stalled_move_with_a_node_down(cluster):
    create_topic(cluster, "wide", 4, 3)
    create_topic(cluster, "lone", 1, 1, {"placement.regions": "us"})
    produce(cluster, "lone", [os.urandom(500_000) for _ in range(40)])
    cli(cluster, "cluster rebalance")
    at_risk = [[], [], [], ["lone/0"]]
    wait_for_health(
        cluster,
        lambda report: report["healthy"] and [node["examples"] for node in report["nodes"]] == at_risk,
        "a healthy cluster",
    )
    # A group has no leader for a moment while its leadership is transferred.
    safe = wait_until(lambda: cli(cluster, "cluster health --node n1"), "n1", ignore=AssertionError)
    assert safe.stdout == "n1 is safe to stop\n"
    assert "n4 is not safe to stop" in cli(cluster, "cluster health --node n4", code=2).stdout

    throttle(cluster, 100_000)
    cli(cluster, "topic set lone --regions eu")

    def move():
        return by_name(as_json(cluster, "cluster moves")["moves"]).get("lone/0", {})

    def reported_move():
        # The size can be known from before the move; its progress comes with the leader's next report.
        found = move()
        return found.get("percent_copied") is not None and found["bytes"] > 10_000_000 and found

    moving = wait_until(reported_move, "the move's size and progress", interval=0.5)
    assert (moving["from"], moving["stalled_by"]) == (["n4"], [])
    assert moving["percent_copied"] < 100
    cli(cluster, "cluster rebalance --wait 0", code=124)

    cluster.nodes[3].kill()
    report = wait_for_health(
        cluster, lambda report: report["complete"] and report["nodes"][3]["state"] == "down", "n4 to be down"
    )
    groups = by_name(report["unhealthy_groups"])
    assert groups["lone/0"]["problem"] == "leaderless"
    control = groups["control group"]
    assert (control["in_sync_replicas"], control["desired_replicas"], control["missing"]) == (3, 4, ["n4"])
    assert "under-replicated" in cli(cluster, "cluster health", code=2).stdout
    assert as_json(cluster, "cluster health --node n1", code=2)["safe_to_stop"] is False
    wait_until(lambda: move()["stalled_by"] == ["n4"], "the move to stall")
    assert "without n4" in by_name(as_json(cluster, "cluster health", code=2)["problems"])["moves"]["finding"]
    assert "stalled by a node that is down" in cli(cluster, "cluster moves").stdout
    cli(cluster, "cluster rebalance --dry-run")
    cli(cluster, "keyspace create degraded --replicas 3")
    cli(cluster, "cluster drain n4 --no-wait")
    cli(cluster, "cluster undrain n4")

    cluster.start()
    throttle(cluster, 100_000_000)
    cli(cluster, "cluster rebalance")
    wait_for_health(cluster, lambda report: report["healthy"], "the cluster to recover")


@pytest.mark.long
def test_health_without_a_quorum_for_a_password_user(cluster):
    for node in cluster.nodes[1:3]:
        node.kill()
    wait_until(lambda: cluster.nodes[0].get("/readyz")[0] != 200, "the quorum to be lost")
    report = as_json(cluster, "cluster health --timeout 3", code=2)
    assert (report["complete"], report["unhealthy_groups"][0]["problem"]) == (True, "leaderless")
    assert sorted(report["unhealthy_groups"][0]["missing"]) == ["n2", "n3"]
    assert not any(node["safe_to_stop"] for node in report["nodes"])


@pytest.mark.long
def test_health_without_a_quorum_for_a_certificate(make_cluster):
    cluster = make_cluster(3, secured=True, client_certs=True, flags=["--rack", "only"])
    create_topic(cluster, "events", 1, 3)
    for node in cluster.nodes[1:]:
        node.kill()
    report = wait_for_health(cluster, lambda report: report["leaderless"] == report["groups"], "no leaders")
    assert report["complete"]
    assert {"control group", "keyspace default", "events/0"} <= set(by_name(report["unhealthy_groups"]))


def test_a_server_without_the_calls_is_named_as_the_cause(tmp_path):
    client, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
    command = [etcd_program("etcd"), "--data-dir", tmp_path / "data", "--initial-cluster", f"default={peer}"]
    command += ["--listen-client-urls", client, "--advertise-client-urls", client]
    command += ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]
    with Process(command, tmp_path / "log"):
        wait_until(
            lambda: run(MARTLET, "kv", "get", "a", "--endpoints", client), "etcd", ignore=AssertionError
        )
        for line in [*ADMIN_COMMANDS, "cluster upgrade status"]:
            done = run(MARTLET, *line.replace("n1", "default").split(), "--endpoints", client, check=False)
            assert (done.returncode, "does not support this command" in done.stderr) == (1, True), done


@pytest.mark.timeout(600)
def test_an_upgrade_is_held_and_finalized(make_cluster):
    cluster = stored_cluster(make_cluster, LAST, flags=["--hold-feature-level"])
    cluster.start()
    wait_until(lambda: as_json(cluster, "cluster upgrade status")["can_finalize"], "the nodes' versions")
    status = as_json(cluster, "cluster upgrade status")
    held, newest = FEATURE_LEVELS[LAST], status["newest_level"]
    assert status["level"] == held < newest
    assert "upgrade finalize --endpoints" in cli(cluster, "cluster upgrade status").stdout
    # The stored keyspaces have the NOSPACE alarm.
    for keyspace in "journal", "snapshot":
        cli(cluster, f"alarm clear --keyspace {keyspace}")
    wait_for_health(cluster, lambda report: report["healthy"], "a healthy cluster")
    assert as_json(cluster, "cluster upgrade finalize --dry-run")["changed"] is False

    cluster.nodes[2].kill()
    wait_for_health(
        cluster, lambda report: report["complete"] and report["nodes"][2]["state"] == "down", "n3 to be down"
    )
    assert "n3" in cli(cluster, "cluster upgrade finalize", code=1).stderr
    assert f"feature level {held}; " in cli(cluster, "cluster upgrade status").stdout

    cluster.start()
    wait_until(lambda: as_json(cluster, "cluster upgrade status")["can_finalize"], "n3 to be back")
    result = as_json(cluster, "cluster upgrade finalize")
    assert result == {"level": newest, "previous_level": held, "changed": True}
    assert f"already {newest}" in cli(cluster, "cluster upgrade finalize").stdout
