"""Causes the rarer conditions of the health model, and follows their fixes; see also test_health.py."""

import json
import os
import shutil
import socket
import sys
import time
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import grpc
import pytest
from confluent_kafka import Producer
from kafka.protocol.consumer import OffsetFetchRequest
from kafka.protocol.metadata import MetadataRequest

from harness import MARTLET, Process, create_topic, free_port, produce, rpc, run, wait_until
from harness.admin import with_admin_api
from harness.diagnosis import Faults
from harness.network import Network
from harness.vault import VAULT, Vault
from test_health import expect_metric, follow

pytestmark = pytest.mark.long


def problem(client, name):
    """Asks `cluster health`, which unlike `doctor` connects to no advertised address."""
    report = json.loads(client.cli("cluster", "health", "-o", "json", check=False).stdout)
    found = {check["name"]: check for check in report["problems"]}
    return found.get(name, {"status": "ok", "finding": ""})


def expect(client, name, status, text="", before=lambda: None):
    def attempt():
        before()
        check = problem(client, name)
        assert check["status"] == status and text in check["finding"], check
        return check

    return wait_until(attempt, f"{name} to be {status}", 120, (AssertionError, ValueError), interval=1)


def stall_gate(node, part):
    """From its next start, the node cannot open paths that contain `part` while the returned file exists."""
    library, gate = node.folder / "stall.so", node.folder / "gate"
    run(shutil.which("cc") or "clang", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("stall.c"))
    node.env |= {"LD_PRELOAD": str(library), "STALL_PATH": part, "STALL_GATE": str(gate)}
    return gate


def stop_and_damage(cluster, keyspace, nodes):
    value, client = b"a value that is damaged", cluster.etcd(keyspace=keyspace)
    for data in (value, *[b"later"] * 20):
        wait_until(partial(client.put, b"key", data), "a put", ignore=grpc.RpcError)
    expect(cluster, "replication", "ok")
    for node in cluster.nodes:
        node.stop()
    for node in nodes:
        for file in node.data.glob("shard-*/journal/*"):
            if value in (content := file.read_bytes()):
                file.write_bytes(content.replace(value, value.upper()))


def test_a_group_that_is_halted_until_the_other_nodes_start(make_cluster):
    cluster = make_cluster(3)
    node = cluster.nodes[0]
    stop_and_damage(cluster, None, [node])
    node.start(wait=False)
    line = 'no leader to repair from: keyspace default" fix="start '
    wait_until(lambda: line in node.log, "the log line", 120)
    done = cluster.cli("cluster", "health", check=False)
    assert done.returncode == 1 and "recovery.md#damaged-data" in done.stderr
    assert "its data is damaged" in cluster.cli("doctor", check=False).stdout
    cluster.start()
    expect(cluster, "replication", "ok")
    assert "no leader" not in expect(cluster, "integrity", "critical", "a checksum")["finding"]


def test_a_group_that_is_damaged_on_all_nodes(make_cluster):
    cluster = make_cluster(3)
    cluster.cli("keyspace", "create", "lost")
    stop_and_damage(cluster, "lost", cluster.nodes)
    cluster.start()
    check = expect(cluster, "integrity", "critical", "no leader to repair from: keyspace lost")
    assert "recovery.md#damaged-data" in check["fix"]
    expect(cluster, "replication", "critical", "n1 has 1 damaged replica")
    cluster.cli("keyspace", "drop", "lost", "--yes")
    cluster.cli("trash", "purge", "lost", "--yes")
    expect(cluster, "replication", "ok")
    assert "no leader" not in problem(cluster, "integrity")["finding"]


def test_a_failed_snapshot_is_not_hidden_by_another_group(make_cluster):
    cluster = make_cluster(1, flags=["--memory", "128MiB", "--shards", "2"])
    node, client = cluster.nodes[0], cluster.etcd()

    def write():
        for _ in range(6):
            client.put(b"key", bytes(1_000_000))
        cluster.cli("keyspace", "compact", "default")

    (groups := node.data / "shard-0" / "groups").mkdir(exist_ok=True)
    (obstacle := groups / "2").touch(exist_ok=False)
    expect(cluster, "integrity", "warning", "latest snapshot failed", before=write)
    # Snapshots on its own shard make the keyspace try again, so some must be on the other.
    for topic in "abcd":
        earlier = set(node.data.rglob("*.snap"))
        produce(cluster, create_topic(cluster, topic), [b"one"])
        wait_until(lambda earlier=earlier: set(node.data.rglob("*.snap")) - earlier, "a snapshot")
        assert problem(cluster, "integrity")["status"] == "warning"
    obstacle.unlink()
    expect(cluster, "integrity", "ok", before=write)


@pytest.mark.timeout(600)
def test_a_backup_that_is_overdue_because_its_store_hangs(make_cluster, tmp_path):
    (store := tmp_path / "store").mkdir()
    cluster = make_cluster(1, start=False, flags=["--backup-store", store, "--backup-interval", "10s"])
    node = cluster.nodes[0]
    node.flags += ["--admin-api", "anonymous"]
    gate = stall_gate(node, str(store))
    cluster.start()
    wait_until(lambda: "a backup job finished" in node.log, "the first backup")
    gate.touch()
    wait_until(lambda: "check=backups" in node.log, "five minutes to pass", 450, interval=1)
    check = expect(cluster, "backups", "warning", "overdue")
    gate.unlink()
    follow(cluster, check)
    expect(cluster, "backups", "ok")


def test_full_record_memory(make_cluster):
    cluster = make_cluster(1, start=False, flags=["--record-memory-bytes", "8MiB", "--shards", "1"])
    gate = stall_gate(cluster.nodes[0], "/segments")
    create_topic(cluster.start(), "events")
    gate.touch()

    def write():
        """A node stops reading from a connection long before it rejects records."""
        for _ in range(8):
            producer = Producer(cluster.kafka_config())
            producer.produce("events", bytes(900_000))
            producer.flush(0.5)

    expect(cluster, "overload", "critical", "the memory for records is full", before=write)
    gate.unlink()
    expect(cluster, "overload", "ok")
    produce(cluster, "events", [b"accepted"])


def test_dropped_audit_events(make_cluster):
    tenants = with_admin_api(make_cluster(1, secured=True, start=False))
    admin, bob = tenants.admin, tenants.certificate("bob").etcd()

    def be_denied():
        for number in range(350):
            with suppress(grpc.RpcError):
                bob.put(b"key%d" % number, b"")

    check = expect(admin, "audit", "warning", "audit events were dropped", before=be_denied)
    assert "bob" in admin.cli(*check["fix"].split("'")[1].split()[1:]).stdout


@pytest.mark.skipif(not VAULT, reason="vault is not installed")
def test_a_vault_token_that_expires(make_cluster, tmp_path):
    with Vault(tmp_path) as vault:
        vault.wait_ready()
        vault.cli("secrets", "enable", "transit")
        token = tmp_path / "token"

        def issue(*flags):
            token.write_text(vault.cli("token", "create", "-field=token", *flags).stdout)

        issue("-explicit-max-ttl=1h")
        # Vault counts whole seconds, so it does not cap a renewal in the token's first second.
        time.sleep(1)
        settings = {"address": vault.address, "key": "transit/k", "ca-file": vault.ca, "token-file": token}
        cluster = make_cluster(1, flags=[f"--encryption-vault-{k}={v}" for k, v in settings.items()])
        assert "periodic orphan token" in expect(cluster, "key-service", "warning", "will expire")["fix"]
        issue("-orphan", "-period=90s")
        expect(cluster, "key-service", "ok")
        vault.cli("token", "revoke", token.read_text())
        expect(cluster, "key-service", "warning", "cannot renew")
        issue("-orphan", "-period=1h")
        expect(cluster, "key-service", "ok")


@pytest.mark.skipif(not VAULT, reason="vault is not installed")
def test_vault_tokens_that_cannot_be_renewed(make_cluster, tmp_path):
    with Vault(tmp_path) as vault:
        vault.wait_ready()
        vault.cli("secrets", "enable", "transit")
        token, create = tmp_path / "token", partial(vault.cli, "token", "create", "-field=token")
        settings = {"address": vault.address, "key": "transit/k", "ca-file": vault.ca, "token-file": token}
        token.write_text(create("-use-limit=50").stdout)
        cluster = make_cluster(1, flags=[f"--encryption-vault-{k}={v}" for k, v in settings.items()])
        node = cluster.nodes[0]
        assert "restart the node" in expect(cluster, "key-service", "warning", "limited uses")["fix"]

        (periodic := tmp_path / "periodic").write_text(create("-orphan", "-period=1h").stdout)
        node.stop()
        token.unlink()
        os.mkfifo(token)
        with Process(["cp", periodic, token], tmp_path / "writer.log"):
            node.start()
        assert "regular file" in expect(cluster, "key-service", "warning", "read only once")["fix"]
        periodic.replace(token)
        node.restart()
        expect_metric(node, "key-service", "ok")


def test_a_process_near_its_memory_limit(make_cluster):
    cluster = make_cluster(1, flags=["--memory", "128MiB"])
    node = cluster.nodes[0]
    with ExitStack() as stack:

        def connect():
            for _ in range(500):
                stack.enter_context(cluster.raw_kafka())

        cluster.cli("topic", "create", "wide", "--partitions", "4000")
        assert "add memory" in expect(cluster, "memory", "warning", "the process uses", before=connect)["fix"]
    cluster.cli("topic", "delete", "wide", "--yes")
    cluster.cli("trash", "purge", "wide", "--yes")
    node.flags = ["--memory", "1GiB"]
    node.restart()
    expect(cluster, "memory", "ok")


def test_a_member_that_is_up_and_does_not_report(make_cluster):
    cluster = make_cluster(3, start=False)
    gate = stall_gate(cluster.nodes[1], "/proc/self/fd")
    cluster.start()
    health = partial(cluster.cli, "cluster", "health", check=False)
    wait_until(lambda: health().returncode == 0, "a healthy cluster")
    gate.touch()
    expect(cluster, "disk", "unknown", "not checked: n2")
    assert (health().returncode, health("--replicas-only").returncode) == (2, 0)
    gate.unlink()
    wait_until(lambda: health().returncode == 0, "the report")
    cluster.nodes[2].kill()
    assert health("--node", "n2").returncode == 2


def test_a_missing_kafka_listener(make_cluster):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    create_topic(cluster, "events")
    node.stop()
    command = [MARTLET, "start", "--name", node.name, "--data-dir", node.data, *node.membership]
    command += [f"--{kind}-client-urls={node.url}" for kind in ("listen", "advertise")]
    node.process = Process(command, node.folder / "log")
    assert expect(cluster, "addresses", "warning", "no Kafka listener")["fix"] == "restart it with --kafka"
    node.stop()
    node.process = Process([*command, "--kafka", node.kafka], node.folder / "log")
    expect(cluster, "addresses", "ok")


@pytest.mark.parametrize("service", ["etcd", "kafka"])
def test_an_advertised_port_on_which_nothing_listens(make_cluster, service):
    cluster = make_cluster(1, start=False)
    node, wrong = cluster.nodes[0], f"127.0.0.1:{free_port()}"
    node.flags += [f"--{service}-advertised", wrong]
    node.start()
    assert f"n1 advertises {wrong}" in cluster.cli("doctor", check=False).stdout
    check = expect(cluster, "addresses", "warning", wrong)
    expect_metric(node, "addresses", "warning")
    wait_until(lambda: check["fix"] in node.log, "the log line")
    cluster.cli("cluster", "health")
    with socket.create_server(("127.0.0.1", int(wrong.split(":")[1]))):
        expect(cluster, "addresses", "ok")


def test_one_node_that_advertises_only_loopback(make_cluster):
    def advertise(node):
        node.flags += ["--kafka-advertised", f"{node.name}.invalid:9092"]
        node.restart()

    cluster = make_cluster(2)
    create_topic(cluster, "events")
    advertise(cluster.nodes[1])
    expect(cluster, "addresses", "warning", "n1: unlike n2, it advertises Kafka only on 127.0.0.1")
    advertise(cluster.nodes[0])
    expect(cluster, "addresses", "ok")


def test_a_node_tries_no_host_but_its_own(make_cluster):
    cluster = make_cluster(1, start=False)
    with socket.create_server(("127.0.0.2", port := free_port())) as other:
        node = cluster.nodes[0]
        node.flags += [f"--kafka-advertised=127.0.0.2:{port}", f"--etcd-advertised=127.0.0.1:{free_port()}"]
        node.start()
        expect_metric(node, "addresses", "warning")
        other.setblocking(False)
        with pytest.raises(BlockingIOError):
            other.accept()


def test_the_connection_limit_of_an_address(tmp_path):
    """The node's own address has a reserve, so the node and its client get a network of their own."""
    connect = "import socket; socket.create_connection(('10.9.0.1', 9092), 30, ('10.9.0.2', 0)).recv(1)"
    with Network(tmp_path / "network.log") as network:
        client = SimpleNamespace(cli=partial(network.run, MARTLET))
        config = partial(client.cli, "cluster", "config", "set", "--endpoints=10.9.0.1:9092")
        network.run("ip", "address", "add", "10.9.0.1/24", "dev", "lo")
        start = [MARTLET, "start", "--dev", f"--data-dir={tmp_path}/data", "--kafka=10.9.0.1:9092"]
        with Process(network.command(*start), tmp_path / "node.log"):
            wait_until(lambda: config("max.connections=0"), "the limit", ignore=AssertionError)
            network.run(sys.executable, "-c", connect)
            expect(client, "connections", "warning", "max.connections")
            config("max.connections=100")
            again = partial(network.run, sys.executable, "-c", connect.removesuffix(".recv(1)"))
            expect(client, "connections", "ok", before=again)


def test_the_connection_share_of_clients_without_a_login(make_cluster):
    cluster = make_cluster(1, secured=True, start=False)
    node = cluster.nodes[0]
    node.wrapper = ["sh", "-c", 'ulimit -n 384 && exec "$@"', "sh"]
    tenants = with_admin_api(cluster)
    tenants.create_tenant("acme")
    with ExitStack() as stack:

        def is_rejected():
            for _ in range(5):
                stack.enter_context(cluster.raw_kafka(login=False))
            return node.metric('martlet_connections_rejected_total{limit="share"}')

        wait_until(is_rejected, "a rejection", ignore=OSError)
    expect(tenants.admin, "connections", "warning", "clients without a login")
    expect(tenants.admin, "connections", "ok")


def test_the_connection_share_of_a_tenant(make_cluster):
    cluster = make_cluster(1, secured=True, start=False)
    node = cluster.nodes[0]
    node.wrapper = ["prlimit", "--nofile=384"]
    tenants = with_admin_api(cluster)
    acme = tenants.create_tenant("acme")

    def connect():
        with ExitStack() as stack:
            for _ in range(80):
                stack.enter_context(acme.raw_kafka()).call(MetadataRequest(version=4, topics=None))

    with pytest.raises(OSError):
        connect()
    check = expect(tenants.admin, "connections", "warning", "the tenant's share of a port")
    assert "tenant acme" in check["finding"] and "open file limit" in check["fix"]
    node.wrapper = ["prlimit", "--nofile=1024"]
    node.restart()
    connect()
    expect(tenants.admin, "connections", "ok")


def test_a_stalled_move(make_cluster):
    """The throttle slows only records that have left the log, so the nodes have little memory for them."""
    cluster = make_cluster(3, flags=["--record-memory-bytes", "8MiB"])
    produce(cluster, create_topic(cluster, "events", 1, 1), [bytes(900_000)] * 20)
    cluster.cli("cluster", "config", "set", "leader.replication.throttled.rate=1000")
    with cluster.raw_kafka() as connection:
        topics = connection.call(MetadataRequest(version=4, topics=None)).topics
    (leader,) = [topic.partitions[0].leader_id for topic in topics if topic.name == "events"]
    holder = cluster.brokers()[leader]
    cluster.cli("cluster", "drain", holder.name, "--no-wait")
    wait_until(lambda: "events" in cluster.cli("cluster", "moves").stdout, "the move")
    holder.kill()
    follow(cluster, expect(cluster, "moves", "warning", f"cannot continue without {holder.name}"))
    holder.start()
    expect(cluster, "moves", "ok")


def test_the_replica_limit(make_cluster):
    cluster = make_cluster(1, flags=["--memory", "128MiB"])
    cluster.cli("topic", "create", "wide", "--partitions", "3300")
    expect(cluster, "replica-limit", "warning", "of 4096")
    cluster.cli("topic", "delete", "wide", "--yes")
    cluster.cli("trash", "purge", "wide", "--yes")
    expect(cluster, "replica-limit", "ok")


def test_a_stopped_mirror_that_translates_offsets(make_cluster, tmp_path):
    source, target = make_cluster(1), make_cluster(1)
    for name in ("early", "late", "orders"):
        produce(source, create_topic(source, name, 2), [b"one"])
    sides = [f"--target-kafka-endpoints={target.bootstrap}", f"--target-etcd-endpoints={target.endpoints}"]
    promote = partial(run, MARTLET, "mirror", "promote", "--yes", "--accept=failover", *sides, "--topics")
    sides += [f"--source-kafka-endpoints={source.bootstrap}", f"--source-etcd-endpoints={source.endpoints}"]
    command = [MARTLET, "mirror", "run", "--topics", "*", "--translate-offsets", *sides]

    def is_reported():
        request = OffsetFetchRequest(version=2, group_id="martlet-mirror-status", topics=None)
        stored = [each for topic in connection.call(request).topics for each in topic.partitions]
        return len(stored) == 6 and sum("unpromotedID" in each.metadata for each in stored) == 3

    connection = target.raw_kafka()
    with Process(command, tmp_path / "log"):
        wait_until(is_reported, "the status of each copy")
        promote("early")
        expect(target, "mirrors", "ok")
    expect_metric(target.nodes[0], "mirrors", "warning")
    for name in ("late", "orders"):
        assert "early" not in expect(target, "mirrors", "warning", f"topic {name} is stalled")["finding"]
    promote("late")
    assert "late" not in expect(target, "mirrors", "warning", "topic orders")["finding"]
    with Process(command, tmp_path / "log"):
        expect(target, "mirrors", "ok")


def test_a_keyspace_copy_with_an_unusable_checkpoint(make_cluster):
    cluster = make_cluster(1)
    checkpoints = {"unreadable checkpoint": "?", "not received all keys": '{"time":1,"phase":"copying"}'}
    for finding, checkpoint in checkpoints.items():
        cluster.cli("keyspace", "create", "copy")
        put = rpc.PutRequest(key=b"__martlet_mirror/checkpoint", value=checkpoint.encode())
        cluster.etcd(keyspace="copy").kv.Txn(rpc.TxnRequest(success=[rpc.RequestOp(request_put=put)]))
        expect(cluster, "mirrors", "warning", finding)
        cluster.cli("keyspace", "drop", "copy", "--yes")
        expect(cluster, "mirrors", "ok")


def test_certificates_outside_their_validity(make_cluster, tmp_path):
    cluster = make_cluster(1, secured=True, start=False)
    clock = Faults(tmp_path).install(cluster.nodes[0])
    cluster.start()
    for years, finding in ((-1, "is not valid yet"), (30, "expired")):
        clock.realtime_offset_ns = years * 365 * 86_400 * 10**9
        expect(cluster, "certificates", "critical", finding)
        clock.realtime_offset_ns = 0
        expect(cluster, "certificates", "ok")


def test_replicas_against_a_rack_rule(make_cluster):
    cluster = make_cluster(4)
    cluster.cli("cluster", "rebalance", "--pause")
    create_topic(cluster, "events", 4, 3)
    for node in cluster.nodes[2:]:
        node.flags += ["--rack=shared"]
        node.restart()
    wait_until(lambda: problem(cluster, "replication").get("fix") == "martlet cluster rebalance", "the fix")
    assert "--resume" in cluster.cli("cluster", "rebalance", check=False).stderr
    cluster.cli("cluster", "rebalance", "--resume")
    expect(cluster, "replication", "ok")
