"""Budgets follow --memory, creations stop at the smallest node's capacity, and recovery fits the budget."""

import re
from pathlib import Path

import pytest
from confluent_kafka import OFFSET_END, KafkaError, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic
from kafka.protocol.metadata import MetadataRequest

from harness import consume, create_topic, produce, wait_until

MIB = 1 << 20

# A quarter of 128 MiB, at 8 KiB per replica.
CAPACITY = 4096


def expect_rejection(future):
    with pytest.raises(KafkaException) as raised:
        future.result(90)
    error = raised.value.args[0]
    assert error.code() == KafkaError.POLICY_VIOLATION
    assert "node n2" in error.str() and f"room for {CAPACITY}" in error.str() and "--memory" in error.str()


@pytest.fixture(scope="module")
def uneven(make_module_cluster):
    """Three secured nodes, of which n2 is the smallest and n3 is down."""
    cluster = make_module_cluster(3, start=False, secured=True)
    for node, size in zip(cluster.nodes, ("1GiB", "128MiB", "1GiB"), strict=True):
        node.flags += ["--memory", size]
    cluster.start()
    cluster.nodes[2].kill()
    cluster.wait_for_brokers()
    return cluster


def test_budgets_are_logged_and_exported(uneven):
    node = uneven.nodes[1]
    assert re.search(rf"memory budget.*memory_bytes={128 * MIB} source=setting", node.log)
    assert node.metric("martlet_memory_limit_bytes") == 128 * MIB
    assert node.metric('martlet_memory_budget_bytes{use="records"}') == 16 * MIB
    assert node.metric("martlet_replica_capacity") == CAPACITY


def test_creations_beyond_the_smallest_node_are_rejected(uneven, name):
    admin = AdminClient(uneven.kafka_config())
    create_topic(uneven, name, 2, 3)
    held = uneven.nodes[1].metric("martlet_replicas")
    for validate_only in (True, False):
        large = NewTopic("large", CAPACITY, 3)
        expect_rejection(admin.create_topics([large], validate_only=validate_only)["large"])
        grown = NewPartitions(name, CAPACITY)
        expect_rejection(admin.create_partitions([grown], validate_only=validate_only)[name])

    uneven.cli("cluster", "config", "set", f"num.partitions={CAPACITY}", "default.replication.factor=3")
    topics = [MetadataRequest.MetadataRequestTopic(name="automatic")]
    request = MetadataRequest(version=4, topics=topics, allow_auto_topic_creation=True)
    connection = uneven.raw_kafka()
    assert connection.call(request).topics[0].error_code == KafkaError.POLICY_VIOLATION

    assert set(admin.list_topics(timeout=30).topics) == {name}
    assert uneven.nodes[1].metric("martlet_replicas") <= held + 16, "only coordinators may have been added"
    produce(uneven, name, [b"still writable"])
    assert [message.value() for message in consume(uneven, name)] == [b"still writable"]


@pytest.mark.long
def test_a_node_with_more_replicas_than_fit_starts_and_warns(make_cluster):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    create_topic(cluster, "wide", CAPACITY)
    node.flags += ["--memory", "128MiB"]
    node.restart()
    wait_until(lambda: "more replicas than its memory budget" in node.log, "the warning")
    wait_until(
        lambda: "--memory" in cluster.cli("keyspace", "create", f"k{len(node.log)}", check=False).stderr,
        "keyspaces to be rejected",
    )
    cluster.cli("topic", "delete", "wide", "--yes")
    cluster.cli("keyspace", "create", "fits")


@pytest.mark.long
def test_recovery_of_a_long_journal_fits_a_small_budget(make_cluster):
    """The first run has enough record memory to leave all 300 MB in the journal only."""
    cluster = make_cluster(1, flags=["--record-memory-bytes", "1GiB"])
    node = cluster.nodes[0]
    create_topic(cluster, "long", 20)
    values = [b"%06d" % number + bytes(100_000) for number in range(3000)]
    for start in range(0, len(values), 500):
        produce(cluster, "long", [(value[:6], value) for value in values[start : start + 500]])
    node.kill()
    node.flags = ["--memory", "256MiB"]
    node.start()
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    assert int(re.search(r"VmHWM:\s*(\d+) kB", status)[1]) * 1024 < 256 * MIB
    assert sorted(message.value() for message in consume(cluster, "long")) == values


def test_flushed_records_are_read_from_memory_until_they_are_deleted(make_cluster):
    """With 2 GiB, records are flushed from 64 MiB on, and their cache takes 128 MiB."""
    cluster = make_cluster(1, flags=["--memory", "2GiB"])
    node = cluster.nodes[0]
    create_topic(cluster, "recent", 2)
    values = [b"%06d" % number + bytes(100_000) for number in range(1000)]
    produce(cluster, "recent", [(value[:6], value) for value in values])

    def cached():
        return node.metric('martlet_memory_pool_bytes{pool="caches"}')

    wait_until(lambda: cached() > 16 * MIB, "a flush")
    assert sorted(message.value() for message in consume(cluster, "recent")) == values
    assert node.metric("martlet_record_reads_total") == 0

    admin = AdminClient(cluster.kafka_config())
    ends = [TopicPartition("recent", number, OFFSET_END) for number in range(2)]
    for deletion in admin.delete_records(ends).values():
        deletion.result(60)
    assert consume(cluster, "recent") == []
    assert cached() < MIB
