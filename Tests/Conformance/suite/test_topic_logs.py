"""Batch validation, retention and topic settings, on three secured nodes of which one is down."""

import os
import struct

import lz4.frame
import pytest
from confluent_kafka import KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient, ConfigResource

from harness import consume, create_topic, find_paths, produce, wait_until
from harness.batches import CODECS, Partition, batch, now
from harness.kafka import delete_records

TEXT = b" ".join(b"%d" % (number * number % 1009) for number in range(5000))


def test_max_timestamp_is_filled_in(degraded, name):
    partition, start = Partition(degraded, name), now()
    for number, codec in enumerate(CODECS):
        first = start + 10 * number
        records = [(first + delta, None, b"v") for delta in (0, 7, 3)]
        assert partition.produce(batch(records, codec, max_timestamp=-1)).base_offset == 3 * number
        assert struct.unpack_from(">q", partition.fetch(3 * number), 35) == (first + 7,)
        assert partition.offset(first + 1) == partition.offset(-3) == 3 * number + 1
    assert len(consume(degraded, name)) == 15


def test_truncated_payloads_are_rejected(degraded, name):
    partition, records = Partition(degraded, name), [(now(), None, TEXT)]
    for codec, encode in CODECS.items():
        truncated = batch(records, codec, compress=lambda data, encode=encode: encode(data)[:-3])
        assert partition.produce(truncated).error_code == KafkaError.INVALID_RECORD, codec
        assert partition.produce(batch(records, codec)).error_code == 0
    assert [message.value() for message in consume(degraded, name)] == [TEXT] * 5


def test_unusual_framing_stays_readable(degraded, name):
    partition, records = Partition(degraded, name), [(now(), None, TEXT * 8)]
    encoders = {
        "lz4": lambda data: lz4.frame.compress(data, block_linked=True),
        "gzip": lambda data: CODECS["gzip"](data[:99]) + CODECS["gzip"](data[99:]),
        "zstd": lambda data: CODECS["zstd"](data[:99]) + CODECS["zstd"](data[99:]),
    }
    for codec, encode in encoders.items():
        assert partition.produce(batch(records, codec, compress=encode)).error_code == 0, codec
    assert not lz4.frame.get_frame_info(partition.fetch()[61:])["block_linked"]
    assert [message.value() for message in consume(degraded, name)] == [TEXT * 8] * 3


def test_every_invalid_record_is_named(degraded, name):
    config = {"cleanup.policy": "compact", "message.timestamp.difference.max.ms": "600000"}
    partition = Partition(degraded, name, config)
    good, keyless, old = (now(), b"k", b"v"), (now(), None, b"v"), (now() - 700_000, b"k", b"v")
    for codec in CODECS:
        for last, code in (keyless, KafkaError.INVALID_RECORD), (old, KafkaError.INVALID_TIMESTAMP):
            answer = partition.produce(batch([good, keyless, good, last], codec))
            assert (answer.error_code, [error.batch_index for error in answer.record_errors]) == (
                code,
                [1, 3],
            )
    assert partition.offset(-1) == 0


def test_librdkafka_tells_invalid_records_from_their_neighbours(degraded, name):
    """It needs two: given a single record error, it reports the batch's error code for every record."""
    create_topic(degraded, name, config={"cleanup.policy": "compact"})
    producer = Producer(degraded.kafka_config({"linger.ms": 60_000, "batch.num.messages": 4}))
    codes = []
    for key in b"k", None, b"k", None:
        producer.produce(name, b"v", key, on_delivery=lambda error, _: codes.append(error and error.code()))
    wait_until(lambda: producer.poll(0.1) and len(codes) == 4, "delivery reports")
    assert codes == [KafkaError._INVALID_DIFFERENT_RECORD, KafkaError.INVALID_RECORD] * 2


@pytest.mark.parametrize("codec", CODECS)
def test_batches_are_recompressed_in_order(degraded, name, codec):
    partition = Partition(degraded, name, {"compression.type": codec})
    values = [b"%d %s" % (number, TEXT[:500]) for number in range(200)]
    source = "none" if codec == "gzip" else "gzip"
    produce(degraded, name, values, {"compression.type": source, "batch.num.messages": 10})
    assert partition.fetch()[22] & 7 == list(CODECS).index(codec)
    assert [message.value() for message in consume(degraded, name)] == values


@pytest.mark.parametrize(("codec", "fast", "small"), [("gzip", 1, 9), ("lz4", 9, 17), ("zstd", -50, 19)])
def test_compression_levels_apply(degraded, name, codec, fast, small):
    def stored_size(level):
        config = {"compression.type": codec, f"compression.{codec}.level": str(level)}
        partition = Partition(degraded, f"{name}{level}", config)
        assert partition.produce(batch([(now(), None, TEXT)])).error_code == 0
        return len(partition.fetch())

    assert stored_size(small) < stored_size(fast)


def test_delete_records_follows_the_cleanup_policy(degraded, name):
    partition = Partition(degraded, name, {"cleanup.policy": "compact"})
    assert partition.produce(batch([(now(), b"k", b"v")])).error_code == 0

    def delete():
        return delete_records(degraded, name, 0, 1)

    with pytest.raises(KafkaException, match="POLICY_VIOLATION"):
        delete()
    assert partition.log_start == 0
    degraded.cli("topic", "set", name, "cleanup.policy=compact,delete", "--accept=retention")
    assert wait_until(delete, "the new policy to apply", ignore=KafkaException) == 1


@pytest.mark.long
def test_retention_limits(degraded, name):
    undated = Partition(degraded, name + "-undated", {"retention.ms": "3600000"})
    brief = Partition(degraded, name + "-brief", {"retention.ms": "1000"})
    by_time = Partition(degraded, name + "-time", {"retention.ms": "3600000", "segment.ms": "60000"})
    by_size = Partition(degraded, name + "-size", {"retention.bytes": "10000", "segment.bytes": "30000"})
    for partition in undated, brief:
        assert partition.produce(batch([(-1, None, b"v")], "gzip")).error_code == 0
    for age in 7_200_000, 0, 0:
        for partition in by_time, by_size:
            assert partition.produce(batch([(now() - age, None, TEXT)])).error_code == 0
    wait_until(lambda: (brief.log_start, by_time.log_start, by_size.log_start) == (1, 1, 2), "retention")
    assert (undated.log_start, undated.offset(0), undated.offset(-3)) == (0, -1, -1)


@pytest.mark.long
def test_max_compaction_lag_counts_from_the_first_dirty_batch(degraded, name):
    partition = Partition(degraded, name, {"cleanup.policy": "compact", "max.compaction.lag.ms": "3600000"})
    old = now() - 7_200_000
    partition.produce(batch([(old, b"a", b"FIRST"), (old, b"a", b"SECOND"), (old, b"b", TEXT)]))
    wait_until(lambda: b"FIRST" not in partition.fetch(), "the first compaction")
    assert b"SECOND" in partition.fetch()
    partition.produce(batch([(old, b"a", b"THIRD")]))
    partition.produce(batch([(now(), b"c", b"recent")]))
    wait_until(lambda: b"SECOND" not in partition.fetch(), "the overdue compaction")


@pytest.mark.long
def test_records_without_timestamps_keep_their_age_over_a_restart(make_cluster, name):
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    # Compaction moves the records from memory to a segment file.
    partition = Partition(cluster, name, {"cleanup.policy": "compact,delete", "segment.ms": "100"})
    cluster.cli("cluster", "config", "set", "log.retention.check.interval.ms=500")
    partition.produce(batch([(-1, b"k", b"FIRST"), (-1, b"k", b"SECOND")]))
    wait_until(lambda: b"FIRST" not in partition.fetch(), "compaction")
    assert partition.log_start == 0
    node.stop()
    files = find_paths(node.data, "segments/*.log")
    for file in files:
        os.utime(file, (0, now() / 1000 - 8 * 86_400))
    node.start()
    wait_until(lambda: partition.log_start == 2, "the records to expire")
    wait_until(lambda: not any(file.exists() for file in files), "the files to be deleted")


def test_kafka_settings_are_accepted_and_described(degraded, name):
    config = {
        "cleanup.policy": "",
        "local.retention.bytes": "-2",
        "local.retention.ms": "60000",
        "message.downconversion.enable": "false",
        "message.format.version": "2.8-IV1",
        "min.insync.replicas": "3",
        "remote.log.copy.disable": "true",
        "remote.log.delete.on.disable": "true",
        "retention.bytes": "-5",
    }
    create_topic(degraded, name, config=config)
    admin, resource = AdminClient(degraded.kafka_config()), ConfigResource("topic", name)
    entries = wait_until(
        lambda: admin.describe_configs([resource])[resource].result(60), "the settings", ignore=KafkaException
    )
    assert {key: entries[key].value or "" for key in config} == config
    # Mirroring tools create a topic from every described value.
    create_topic(degraded, name + "-copy", config={key: entry.value or "" for key, entry in entries.items()})


@pytest.mark.parametrize(
    ("config", "message"),
    [
        ({"remote.storage.enable": "true"}, "an object store that all nodes share"),
        ({"unclean.leader.election.enable": "true"}, "unclean leader election is not supported"),
        ({"compression.gzip.level": "0"}, "expected a number from 1 to 9"),
        ({"min.compaction.lag.ms": "2", "max.compaction.lag.ms": "1"}, "must not be greater"),
    ],
)
def test_unsupported_values_are_explained(degraded, name, config, message):
    with pytest.raises(KafkaException, match=f"INVALID_CONFIG.*{message}"):
        create_topic(degraded, name, config=config)
