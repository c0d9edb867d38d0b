"""Tiered storage on three secured, encrypted nodes and SeaweedFS, driven by librdkafka.

The tests are stages in the life of one cluster, so that they share its waits for the periodic checks.
"""

import os
from contextlib import closing
from types import SimpleNamespace

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, OffsetSpec
from kafka.protocol.consumer import FetchRequest

from harness import consume, create_topic, find_paths, produce, wait_until
from harness.kafka import delete_records, list_offset
from harness.tenants import Tenants
from harness.tiering import TIERED, connect, local_start

KAFKA_STORAGE_ERROR = 56
START = 1_700_000_000_000
VALUES = [b"plaintext %06d " % number + os.urandom(30_000) for number in range(300)]
FOREIGN = "cluster/tiered/other/partitions/0000000000000020/0000000000000000-0000000000000001.0"


def total(cluster, metric):
    return sum(node.metric(f"martlet_tiered_{metric}") for node in cluster.running)


def alter(account, topic, settings):
    admin, resource = AdminClient(account.kafka_config()), ConfigResource("topic", topic)
    for name, value in settings.items():
        resource.add_incremental_config(ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET))
    admin.incremental_alter_configs([resource])[resource].result(60)


def fetch(account, node, name, start):
    """Ask one replica, leader or not, for the batch at an offset."""
    topic = FetchRequest.FetchTopic
    partitions = [topic.FetchPartition(partition=0, fetch_offset=start, partition_max_bytes=1)]
    request = FetchRequest(
        version=11,
        replica_id=-2,
        max_wait_ms=100,
        min_bytes=1,
        topics=[topic(topic=name, partitions=partitions)],
    )
    return connect(account, node).call(request).responses[0].partitions[0]


def values(account, topic, **config):
    return [message.value() for message in consume(account, topic, config)]


def disk_bytes(node):
    def size(file):
        try:
            return file.stat().st_blocks * 512
        except FileNotFoundError:
            return 0

    return sum(size(file) for name in ("segments/*.log", "records-*") for file in find_paths(node.data, name))


def objects(s3):
    """The keys of the cluster's partitions."""
    return {key for key in s3.objects("cluster/tiered/") if "/partitions/" in key and key != FOREIGN}


def write_transactions(account):
    producer = Producer(account.kafka_config({"transactional.id": "writer"}))
    producer.init_transactions(60)
    for value in (b"first", b"aborted", b"second"):
        producer.begin_transaction()
        producer.produce("transactions", value)
        assert producer.flush(60) == 0
        (producer.abort_transaction if value == b"aborted" else producer.commit_transaction)(60)


@pytest.fixture(scope="module")
def tiered(make_module_cluster, s3):
    """A tenant's topics whose records are in the store, on a cluster with its last node down."""
    s3.put(FOREIGN, b"another cluster's")
    proxy = s3.proxy()
    cluster = make_module_cluster(3, secured=True, start=False, flags=proxy.flags("cluster"))
    for node in cluster.nodes:
        # No two nodes share a wrapping key.
        key = cluster.folder / f"{node.name}.wrapping-key"
        key.write_text(os.urandom(32).hex())
        node.flags += ["--encryption-key-file", key, "--shards", "2"]
        # Raft logs keep no more records than this, so a returning replica needs a snapshot.
        node.flags += ["--record-memory-bytes", "8MiB"]
    tenants = Tenants(cluster)
    tenants.admin.cli("cluster", "config", "set", "log.retention.check.interval.ms=500")
    acme = tenants.create_tenant("acme")
    compacted = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0"}
    for name, config in {"events": {}, "transactions": {}, "state": compacted, "disabled": {}}.items():
        create_topic(acme, name, replicas=3, config=TIERED | {"segment.bytes": "1048576"} | config)
    tenants.degrade()
    for number in range(3):
        produce(acme, "events", VALUES[100 * number : 100 * (number + 1)], timestamp=START + number)
    produce(acme, "state", [(b"kept", b"1"), (b"deleted", b"1"), (b"last", b"1")])
    produce(acme, "disabled", [b"old"])
    write_transactions(acme)
    for topic, end in {"events": 300, "transactions": 6, "state": 3, "disabled": 1}.items():
        wait_until(lambda t=topic, end=end: local_start(acme, t) == end, f"{topic} to be tiered", timeout=120)
    return SimpleNamespace(cluster=cluster, tenants=tenants, acme=acme, proxy=proxy)


def test_records_leave_the_disks_and_stay_readable(tiered, s3):
    acme = tiered.acme
    wait_until(lambda: all(disk_bytes(node) < 1_000_000 for node in tiered.cluster.running), "empty disks")
    assert values(acme, "events") == VALUES
    assert total(tiered.cluster, "downloaded_bytes_total") > 9_000_000
    assert list_offset(acme, "events", OffsetSpec.earliest()) == 0
    assert list_offset(acme, "events", OffsetSpec.for_timestamp(START + 1)) == 100
    assert list_offset(acme, "events", OffsetSpec.max_timestamp()) == 200
    largest = max(s3.objects("cluster/tiered/").items(), key=lambda item: item[1])[0]
    assert b"plaintext" not in s3.get(largest)


def test_aborted_transactions_stay_hidden(tiered):
    assert values(tiered.acme, "transactions") == [b"first", b"second"]
    uncommitted = values(tiered.acme, "transactions", **{"isolation.level": "read_uncommitted"})
    assert uncommitted == [b"first", b"aborted", b"second"]


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"remote.storage.enable": "false"}, "remote.log.delete.on.disable=true"),
        ({"retention.bytes": "10", "local.retention.bytes": "11"}, "must not exceed"),
        ({"remote.log.copy.disable": "true"}, "local.retention.bytes must be -2"),
    ],
)
def test_dangerous_settings_are_rejected(tiered, settings, message):
    with pytest.raises(KafkaException, match=message):
        alter(tiered.acme, "events", settings)


def test_producers_and_tail_consumers_outlast_an_outage(tiered):
    acme, cluster = tiered.acme, tiered.cluster
    tiered.proxy.mode = (403, {}, b"")
    try:
        produce(acme, "events", [b"during the outage"])
        produce(acme, "state", [(b"kept", b"2"), (b"deleted", None), (b"last", b"2")])
        wait_until(lambda: total(cluster, "store_errors_total") > 0, "an upload to fail")
        # A failed sweep or probe is an error too, and may precede the check that measures the lag.
        wait_until(lambda: total(cluster, "upload_lag_bytes") > 0, "the upload lag")
        with closing(Consumer(acme.kafka_config({"group.id": "tail"}))) as consumer:
            consumer.assign([TopicPartition("events", 0, 300)])
            assert wait_until(lambda: consumer.poll(0.5), "the tail").value() == b"during the outage"
        assert wait_until(lambda: local_start(acme, "events"), "a leader") == 300
        # Nothing has read this topic, so no cache has its records.
        wait_until(
            lambda: fetch(acme, cluster.running[0], "disabled", 0).error_code == KAFKA_STORAGE_ERROR,
            "a cold read to fail",
        )
    finally:
        tiered.proxy.mode = "pass"
    alter(acme, "disabled", {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})
    wait_until(lambda: local_start(acme, "events") == 301, "uploads to resume")


def test_disabling_deletes_the_remote_records(tiered):
    wait_until(
        lambda: list_offset(tiered.acme, "disabled", OffsetSpec.earliest()) == 1, "the log start to move"
    )


def test_compaction_removes_values_and_then_tombstones(tiered):
    def expect(what, *records):
        def check():
            seen = [(each.offset(), each.key(), each.value()) for each in consume(tiered.acme, "state")]
            assert seen == list(records), f"{seen}, local from {local_start(tiered.acme, 'state')}"
            return True

        wait_until(check, what, ignore=AssertionError, interval=0.5)

    expect("the old values to go", (3, b"kept", b"2"), (4, b"deleted", None), (5, b"last", b"2"))
    # Set earlier, this would remove the tombstone a moment after the old values.
    alter(tiered.acme, "state", {"delete.retention.ms": "0"})
    produce(tiered.acme, "state", [(b"last", b"3")])
    expect("the tombstone to go", (3, b"kept", b"2"), (6, b"last", b"3"))


def test_an_empty_replica_copies_only_the_tail(tiered):
    node = tiered.cluster.nodes[2]
    node.start()
    tiered.tenants.sync()
    # It went down before the first record, and has a different key than the node that uploaded them.
    wait_until(
        lambda: VALUES[0] in bytes(fetch(tiered.acme, node, "events", 0).records or b""), "a cold read"
    )
    samples = [line.split() for line in node.get("/metrics")[1].splitlines()]
    received = [float(s[-1]) for s in samples if s and s[0].startswith("etcd_network_peer_received_bytes")]
    assert 0 < sum(received) < sum(map(len, VALUES)) / 2


def test_deletion_removes_the_objects(tiered, s3):
    acme = tiered.acme

    def stored():
        return sum(size for key, size in s3.objects("cluster/tiered/").items() if key in before)

    before = objects(s3)
    tiered.tenants.admin.cli("cluster", "config", "set", "remote.storage.delete.delay.ms=0")
    delete_records(acme, "events", 0, 250)
    wait_until(lambda: stored() < 4_500_000, "the deleted records' objects to go")
    assert values(acme, "events")[:50] == VALUES[250:]
    admin = AdminClient(acme.kafka_config())
    admin.delete_topics(["events"])["events"].result(60)
    tiered.tenants.admin.cli("tenant", "delete", "acme", "--yes")
    tiered.tenants.admin.cli("trash", "purge", "acme", "--yes")
    wait_until(lambda: not objects(s3), "all objects to go", timeout=120)
    assert s3.get(FOREIGN) == b"another cluster's"
