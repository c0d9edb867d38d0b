"""Removing a node hands its replicas over first, or is rejected."""

import os
from contextlib import closing

import grpc
import pytest
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from harness import consume, create_topic, produce, rpc, run, wait_until


def fill(cluster, topic, replicas):
    create_topic(cluster, topic, 3, replicas)
    for partition in range(3):
        produce(cluster, topic, [b"%d" % partition], partition=partition)


def assert_whole(cluster, topic):
    assert [message.value() for message in consume(cluster, topic)] == [b"0", b"1", b"2"]


def partitions(cluster, topic):
    admin = AdminClient(cluster.kafka_config())
    return admin.list_topics(timeout=30).topics[topic].partitions.values()


def status(cluster):
    header, *rows = (
        line.split() for line in cluster.cli("cluster", "status", check=False).stdout.splitlines()
    )
    return {row[0]: dict(zip(header, row, strict=False)) for row in rows}


def group(cluster):
    return closing(Consumer(cluster.kafka_config({"group.id": "readers"})))


def throttle(cluster, rate):
    admin = AdminClient(cluster.kafka_config())
    entry = ConfigEntry(
        "leader.replication.throttled.rate", str(rate), incremental_operation=AlterConfigOpType.SET
    )
    for broker in cluster.brokers():
        resource = ConfigResource("broker", str(broker), incremental_configs=[entry])
        admin.incremental_alter_configs([resource])[resource].result(60)


def test_shrinking_to_one_node_keeps_records_and_offsets(make_cluster):
    cluster = make_cluster(3, secured=True)
    first, second, third = cluster.nodes
    fill(cluster, "single", 1)
    fill(cluster, "triple", 3)
    with group(cluster) as consumer:
        consumer.commit(offsets=[TopicPartition("triple", 0, 1)], asynchronous=False)

    cluster.etcdctl("member", "remove", status(cluster)["n3"]["ID"])
    third.kill()
    done = cluster.cli("cluster", "remove", "n2", node=second)
    assert "handing over replicas of n2" in done.stdout
    assert done.stdout.splitlines()[-1].startswith("removed n2")
    wait_until(lambda: second.process.poll() == 3, "the removed node to stop by itself")

    first.restart()
    assert_whole(cluster, "single")
    assert_whole(cluster, "triple")
    with group(cluster) as consumer:
        assert consumer.committed([TopicPartition("triple", 0)], 60)[0].offset == 1


def test_replacing_nodes_while_one_is_down(make_cluster):
    cluster = make_cluster(3, secured=True)
    first, second, third = cluster.nodes
    fill(cluster, "triple", 3)
    third.kill()
    cluster.replace(second)
    cluster.replace(third)
    first.kill()
    wait_until(lambda: len(cluster.brokers()) == 2, "the killed node to be unlisted")
    assert_whole(cluster, "triple")
    assert [len(partition.replicas) for partition in partitions(cluster, "triple")] == [3, 3, 3]


def test_losing_a_partition_needs_consent(make_cluster):
    cluster = make_cluster(3, secured=True)
    third = cluster.nodes[2]
    fill(cluster, "single", 1)
    fill(cluster, "triple", 3)
    brokers = cluster.brokers()
    (lost,) = (p.id for p in partitions(cluster, "single") if brokers[p.replicas[0]] is third)
    third.kill()
    wait_until(lambda: status(cluster)["n3"]["STATE"] == "down", "n3 to be down")

    for done in (
        cluster.cli("cluster", "remove", "n3", check=False),
        cluster.etcdctl("member", "remove", status(cluster)["n3"]["ID"], check=False),
    ):
        assert done.returncode == 1
        assert f"single/{lost}" in done.stderr
        assert "triple" not in done.stderr
    # The request's field `force` does not stand in for the risk's name.
    member = rpc.MemberRemoveRequest(ID=int(status(cluster)["n3"]["ID"], 16)).SerializeToString()
    client = cluster.etcd()
    with pytest.raises(grpc.RpcError, match=f"single/{lost}"):
        remove = client.channel.unary_unary("/martlet.v1.Nodes/RemoveNode")
        remove(member + b"\x10\x01", metadata=client.metadata, timeout=60)
    assert "n3" in status(cluster)

    removal = cluster.cli("cluster", "remove", "n3", "--accept", "offline-partitions")
    assert "partitions left offline: 1" in removal.stdout
    assert "n3" not in status(cluster)
    assert_whole(cluster, "triple")
    cluster.cli("topic", "delete", "single", "--yes")
    fill(cluster, "single", 1)
    assert_whole(cluster, "single")


def test_a_slow_handover_can_be_cancelled_and_survives_restarts(make_cluster):
    cluster = make_cluster(3, secured=True, flags=["--record-memory-bytes", str(8 << 20)])
    create_topic(cluster, "large", 1, 1)
    values = [os.urandom(500_000) for _ in range(40)]
    produce(cluster, "large", values)
    (partition,) = partitions(cluster, "large")
    holder = cluster.brokers()[partition.replicas[0]]
    throttle(cluster, 100_000)

    def begin():
        assert cluster.cli("cluster", "remove", holder.name, "--wait", "2", check=False).returncode == 124

    begin()
    cluster.cli("cluster", "remove", holder.name, "--cancel")
    assert status(cluster)[holder.name]["STATE"] == "up"
    begin()
    for node in cluster.nodes:
        node.kill()
    cluster.start()
    wait_until(lambda: status(cluster)[holder.name]["STATE"] == "up,leaving", "the removal to resume")
    throttle(cluster, 100_000_000)
    wait_until(lambda: holder.process.poll() == 3, "the removed node to stop")
    assert [message.value() for message in consume(cluster, "large")] == values


@pytest.mark.parametrize("tool", ["etcdctl", "martlet"])
def test_a_removal_waits_while_a_keyspace_needs_the_vote(make_cluster, tmp_path, tool):
    """A restored keyspace is copied as a snapshot, which the throttle holds back until the removal."""
    source = make_cluster(1)
    values = {b"key-%02d" % number: os.urandom(500_000) for number in range(20)}
    for key, value in values.items():
        source.etcd().put(key, value)
    source.cli("snapshot", "save", tmp_path / "backup")
    cluster = make_cluster(1, start=False)
    (old,) = cluster.nodes
    restore = ["snapshot", "restore", tmp_path / "backup", "--name", old.name, "--data-dir", old.data]
    run(cluster.binary, *restore, *old.membership)
    throttle(cluster.start(), 1000)
    new = cluster.new_node()
    cluster.cli("cluster", "add", new.peer)
    new.start(wait=False)
    wait_until(lambda: len(cluster.brokers()) == 2, "the new node to register")

    if tool == "etcdctl":
        cluster.etcdctl("member", "remove", status(cluster)[old.name]["ID"], node=old)
    else:
        cluster.cli("cluster", "remove", old.name, node=old)
    old.kill()
    new.wait_ready()
    assert {pair.key: pair.value for pair in cluster.etcd(new).prefix(b"key-")} == values
