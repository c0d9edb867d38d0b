"""A topic cannot fill the disk: producers are rejected while everything else keeps working."""

import shutil
import signal
from functools import partial

import grpc
import pytest
from confluent_kafka import KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from harness import consume, create_topic, produce, rpc, run, wait_until
from harness.mounts import small_disk, use_small_disk

MIB = 1 << 20
DISK_MIB = 48
VALUE = bytes(200_000)
NORMAL, LOW, EXHAUSTED = range(3)


def wait_for_pressure(node, pressure):
    wait_until(lambda: node.metric("martlet_disk_pressure") == pressure, f"pressure {pressure} on {node}")


def fill(cluster, topic):
    """Produce until ten rounds in a row are rejected, and return the number of acknowledged records."""
    producer = Producer(cluster.kafka_config({"retries": 0}))
    codes = []

    def is_full():
        for _ in range(10):
            producer.produce(topic, VALUE, on_delivery=lambda error, _: codes.append(error and error.code()))
        assert producer.flush(120) == 0
        assert codes.count(None) * len(VALUE) < DISK_MIB * MIB
        return codes[-100:] == [KafkaError.KAFKA_STORAGE_ERROR] * 100

    wait_until(is_full, "producers to be rejected", 180)
    return codes.count(None)


def assert_keys_and_leases_work(cluster):
    for node in cluster.running:
        client = cluster.etcd(node)
        retry = partial(wait_until, ignore=grpc.RpcError)
        lease = retry(partial(client.lease.LeaseGrant, rpc.LeaseGrantRequest(TTL=600))).ID
        retry(partial(client.put, b"key", node.name.encode(), lease=lease))
        assert retry(partial(client.get, b"key")) == node.name.encode()
        assert "disk full: rejecting writes" not in node.log


def delete_topic(cluster, topic):
    admin = AdminClient(cluster.kafka_config())
    admin.delete_topics([topic])[topic].result(90)


def shorten_retention(cluster, topic):
    admin = AdminClient(cluster.kafka_config())
    entry = ConfigEntry("retention.ms", "1", incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource("topic", topic, incremental_configs=[entry])
    admin.incremental_alter_configs([resource])[resource].result(90)


def assert_recovers(cluster, node):
    wait_until(lambda: shutil.disk_usage(small_disk(node)).free > DISK_MIB * MIB / 2, "space to be freed")
    produce(cluster, "other", [VALUE] * 5)
    assert len(consume(cluster, "other")) == 5


@pytest.mark.long
@pytest.mark.parametrize("free_space", [delete_topic, shorten_retention])
def test_one_small_disk_with_a_node_down(make_cluster, free_space):
    cluster = make_cluster(3, secured=True, start=False)
    small = cluster.nodes[1]
    use_small_disk(small, DISK_MIB)
    cluster.start()
    # The small node leads some partitions and follows others.
    create_topic(cluster, "big", partitions=3)
    create_topic(cluster, "other")
    cluster.nodes[2].kill()
    acknowledged = fill(cluster, "big")
    assert acknowledged * len(VALUE) > DISK_MIB * MIB / 4
    assert "disk space is low" in small.log
    assert_keys_and_leases_work(cluster)
    assert len(consume(cluster, "big")) >= acknowledged
    free_space(cluster, "big")
    assert_recovers(cluster, small)
    assert any("from the trash" in node.log for node in cluster.nodes) == (free_space is delete_topic)


@pytest.mark.long
def test_key_writes_reuse_the_reserve(make_cluster):
    cluster = make_cluster(1, start=False)
    node = cluster.nodes[0]
    use_small_disk(node, DISK_MIB)
    cluster.start()
    fill(cluster, create_topic(cluster, "big"))
    client = cluster.etcd()
    # More than the free space in total, so the journal must be released on the way.
    for _ in range(100):
        put = wait_until(lambda: client.put(b"key", VALUE), "a put", ignore=grpc.RpcError)
        client.kv.Compact(rpc.CompactionRequest(revision=put.header.revision))
        wait_until(lambda: shutil.disk_usage(small_disk(node)).free > 5 * MIB, "the journal to shrink")
    assert "disk full: rejecting writes" not in node.log


@pytest.mark.long
def test_partitions_continue_without_a_disk_that_another_program_filled(make_cluster):
    cluster = make_cluster(3, start=False)
    small = cluster.nodes[1]
    use_small_disk(small, DISK_MIB)
    cluster.start()
    create_topic(cluster, "topic", partitions=3)
    filler = small_disk(small) / "filler"
    filler.write_bytes(bytes(shutil.disk_usage(filler.parent).free - 2 * MIB))
    wait_for_pressure(small, EXHAUSTED)
    for partition in range(3):
        produce(cluster, "topic", [VALUE] * 10, partition=partition)
    assert_keys_and_leases_work(cluster)
    filler.unlink()
    wait_for_pressure(small, NORMAL)
    # These records can commit only after the small node has caught up.
    cluster.nodes[2].kill()
    for partition in range(3):
        produce(cluster, "topic", [b"last"], partition=partition)
    assert len(consume(cluster, "topic")) == 33


@pytest.mark.long
def test_retention_reaches_a_follower_that_cannot_catch_up(make_cluster):
    cluster = make_cluster(3, start=False)
    small = cluster.nodes[1]
    use_small_disk(small, DISK_MIB)
    cluster.start()
    create_topic(cluster, "big")
    create_topic(cluster, "other")
    small.process.freeze()
    settings = {"bootstrap.servers": cluster.nodes[0].kafka, "topic.metadata.refresh.interval.ms": 500}
    produce(cluster, "big", [VALUE] * (DISK_MIB * MIB // len(VALUE)), settings)
    small.process.send_signal(signal.SIGCONT)
    # The pressure comes and goes while the follower catches up. Records in its memory count as used space.
    pressures = []

    def is_stuck():
        pressures.append(small.metric("martlet_disk_pressure"))
        return len(pressures) >= 20 and NORMAL not in pressures[-20:] or "not enough disk space" in small.log

    wait_until(is_stuck, "the follower to run out of space", interval=0.1)
    assert_keys_and_leases_work(cluster)
    shorten_retention(cluster, "big")
    assert_recovers(cluster, small)
    cluster.nodes[2].kill()
    produce(cluster, "big", [b"needs the small node"])


def test_the_reserve_is_configurable(make_cluster):
    cluster = make_cluster(1, flags=["--disk-reserve-bytes", 1 << 59])
    create_topic(cluster, "topic")
    with pytest.raises(KafkaException) as rejection:
        produce(cluster, "topic", [b"value"], {"enable.idempotence": False, "retries": 0})
    assert rejection.value.args[0].code() == KafkaError.KAFKA_STORAGE_ERROR
    assert_keys_and_leases_work(cluster)
    delete_topic(cluster, "topic")
    invalid = run(*cluster.nodes[0].command[:-1], "1G", check=False)
    assert invalid.returncode != 0
    assert "invalid size '1G'" in invalid.stderr
