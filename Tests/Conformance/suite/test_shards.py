"""Nodes with several shards: mixed counts, growing a data directory, and journals that do not match."""

import json
import shutil
import socket
from contextlib import ExitStack

import pytest

from harness import consume, create_topic, produce, wait_until
from released import sharded, unpack

PARTITIONS = 8


def use_shards(node, count):
    node.env["MARTLET_SHARDS"] = str(count or "")


def per_shard(node, metric):
    lines = node.get("/metrics")[1].splitlines()
    return [float(line.split()[1]) for line in lines if line.startswith(f"martlet_per_shard_{metric}{{")]


def write(cluster, topic, round_name):
    for partition in range(PARTITIONS):
        produce(cluster, topic, [f"{partition}-{round_name}".encode()], partition=partition)


def assert_holds(cluster, topic, *rounds):
    expected = [f"{partition}-{name}".encode() for partition in range(PARTITIONS) for name in rounds]
    assert [message.value() for message in consume(cluster, topic)] == expected


def assert_refused(node, code, text):
    logged = len(node.log)
    node.start(wait=False)
    wait_until(lambda: not node.is_running, "the node to exit")
    assert text in node.log[logged:]
    assert node.process.returncode == code


def single_node(make_cluster, shards):
    cluster = make_cluster(1, start=False)
    use_shards(cluster.nodes[0], shards)
    cluster.start()
    create_topic(cluster, "old", PARTITIONS)
    write(cluster, "old", "first")
    return cluster, cluster.nodes[0]


@pytest.mark.long
def test_nodes_with_different_shard_counts_form_a_cluster(make_cluster, name):
    cluster = make_cluster(3, secured=True, start=False)
    for node, count in zip(cluster.nodes, (3, 2, 1), strict=True):
        use_shards(node, count)
    cluster.start()
    create_topic(cluster, name, PARTITIONS)
    cluster.cli("keyspace", "create", name)
    write(cluster, name, "first")
    for node, count in zip(cluster.nodes, (3, 2, 1), strict=True):
        groups = per_shard(node, "groups")
        assert len(groups) == count and min(groups) > 0

    cluster.nodes[2].kill()
    for node in cluster.running:
        node.wait_ready()
    cluster.wait_for_brokers()
    write(cluster, name, "second")
    assert_holds(cluster, name, "first", "second")
    first, second = cluster.running
    with ExitStack() as idle:
        # These fill the home shard's share, so the clients below are served by the other shards.
        for _ in range(20):
            idle.enter_context(socket.create_connection((cluster.host, first.ports["etcd"])))
        for keyspace in (None, name):
            cluster.etcd(first, keyspace).put(b"key", b"value")
            assert cluster.etcd(second, keyspace).get(b"key") == b"value"
        assert cluster.etcdctl("get", "key", node=first).stdout.split() == ["key", "value"]

    cluster.nodes[2].start()
    assert cluster.nodes[0].stop() == 0
    cluster.wait_for_brokers()
    assert_holds(cluster, name, "first", "second")


@pytest.mark.long
def test_connections_spread_over_the_shards(make_cluster):
    cluster, node = single_node(make_cluster, 3)
    with ExitStack() as stack:
        for _ in range(40):
            stack.enter_context(cluster.raw_kafka()).call_bytes(18, 0, b"")
        assert min(per_shard(node, "connections")) >= 7
    wait_until(lambda: sum(per_shard(node, "connections")) < 10, "the connections to close")
    assert min(per_shard(node, "cpu_seconds_total")) > 0


def test_a_directory_with_one_shard_grows(make_cluster):
    cluster, node = single_node(make_cluster, 1)
    use_shards(node, None)
    node.restart()
    before = wait_until(lambda: [n for n in per_shard(node, "groups") if n > PARTITIONS], "the partitions")
    assert len(before) == 1

    node.kill()
    use_shards(node, 3)
    cluster.start()
    assert json.loads((node.data / "node.json").read_text())["format"] == 4
    write(cluster, "old", "second")
    assert per_shard(node, "groups")[1:] == [0, 0]
    create_topic(cluster, "new", PARTITIONS)
    write(cluster, "new", "first")
    assert min(per_shard(node, "groups")) > 0

    node.kill()
    use_shards(node, 2)
    assert_refused(node, 1, "has 3 shards, but --shards is 2")
    use_shards(node, None)
    cluster.start()
    assert_holds(cluster, "old", "first", "second")
    assert_holds(cluster, "new", "first")


@pytest.mark.long
def test_a_damaged_directory_does_not_grow_and_is_still_repaired(make_cluster):
    cluster = make_cluster(3, start=False)
    for node in cluster.nodes:
        use_shards(node, 1)
    cluster.start()
    node = cluster.nodes[2]
    for value in ("will-be-corrupted", "second", "third"):
        cluster.cli("kv", "put", "key", value)
    journal = node.data / "shard-0" / "journal"
    wait_until(lambda: any(b"third" in path.read_bytes() for path in journal.iterdir()), "the last put")
    assert node.stop() == 0
    (damaged,) = (path for path in journal.iterdir() if b"will-be-corrupted" in path.read_bytes())
    damaged.write_bytes(damaged.read_bytes().replace(b"will-be-corrupted", b"has-now-been-lost"))

    use_shards(node, 2)
    assert_refused(node, 1, "cannot add shards")
    use_shards(node, 1)
    node.start()
    wait_until(lambda: "\nmartlet_groups_damaged 0\n" in node.get("/metrics")[1], "the repair")
    wait_until(lambda: "the group is repaired" in node.log, "the repair's log line")
    assert len(per_shard(node, "groups")) == 1


def test_a_stored_directory_with_several_shards_opens_whole(make_cluster):
    cluster = make_cluster(1, start=False)
    unpack("sharded", cluster.folder)
    use_shards(cluster.nodes[0], None)
    cluster.start()
    assert "watermarks" not in cluster.nodes[0].log
    assert len(per_shard(cluster.nodes[0], "groups")) == sharded.SHARD_COUNTS[-1]
    for name in (f"shards-{count}" for count in sharded.SHARD_COUNTS):
        assert [int(message.value()) for message in consume(cluster, name)] == list(range(sharded.PARTITIONS))
        assert cluster.etcd(keyspace=name).get(b"key") == name.encode()
        assert produce(cluster, name, [b"next"], partition=0)[0].offset() == 1


@pytest.mark.parametrize("fault", ["rolled back", "missing", "exchanged"])
@pytest.mark.long
def test_one_wrong_journal_is_detected_without_peers(make_cluster, fault):
    cluster, node = single_node(make_cluster, 3)
    first, second = node.data / "shard-1" / "journal", node.data / "shard-2" / "journal"
    older, current = node.folder / "older", node.folder / "current"
    assert node.stop() == 0
    shutil.copytree(first, older)
    cluster.start()
    write(cluster, "old", "second")
    assert node.stop() == 0

    first.rename(current)
    if fault == "rolled back":
        older.rename(first)
    elif fault == "exchanged":
        shutil.copytree(second, first)
    assert_refused(node, 3, "shard-1/journal")

    shutil.rmtree(first)
    current.rename(first)
    cluster.start()
    assert_holds(cluster, "old", "first", "second")
