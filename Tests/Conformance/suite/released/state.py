"""Writes one of every kind of replicated state under a name prefix, and reads it back as JSON values.

Nothing here expires by the calendar: topics have unlimited retention, and leases, offsets, producers and
transactions age in group time, which stands still while the cluster is down.
"""

import hashlib
import struct
from contextlib import closing

import grpc
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, ConfigSource, NewPartitions
from kafka.protocol.metadata import MetadataRequest
from kafka.protocol.producer import ProduceRequest
from kafka.record.default_records import DefaultRecordBatchBuilder
from kafka.record.util import calc_crc32c

from harness import PASSWORD, consume, create_topic, produce, rpc, wait_until
from harness.workloads import CODECS

PREFIXES = ("snapshot", "journal")
# The timestamp of hand-built records, in milliseconds: 2023-11-14.
TIMESTAMP = 1_700_000_000_000
PRODUCER_ID = 987_654_321
TOPICS = {
    "codecs": {"max.message.bytes": "500000", "min.insync.replicas": "1"},
    "compacted": {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0"},
    "trimmed": {"message.timestamp.type": "LogAppendTime"},
    "transactions": {},
    "idempotent": {},
    "unset-max-timestamp": {},
    "no-timestamps": {},
}
# A short log is stored inside its snapshot. This much moves it into a segment file.
PADDING = bytes(100_000)
GROUPS = ("classic", "consumer", "transactional")


def batch(values, codec="none", timestamp=TIMESTAMP, max_timestamp=TIMESTAMP, sequence=None):
    producer = (-1, -1, -1) if sequence is None else (PRODUCER_ID, 0, sequence)
    builder = DefaultRecordBatchBuilder(2, CODECS.index(codec), False, *producer, 1 << 20)
    for offset, value in enumerate(values):
        builder.append(offset, timestamp, None, value, [])
    data = builder.build()
    assert data[22] & 7 == CODECS.index(codec), "the values are too short to be compressed"
    struct.pack_into(">q", data, 35, max_timestamp)
    struct.pack_into(">I", data, 17, calc_crc32c(data[21:]))
    return bytes(data)


def send_batch(cluster, topic, data):
    """Append a batch to partition 0 and return its base offset."""
    request = ProduceRequest(version=7, acks=-1, timeout_ms=30_000, topic_data=[(topic, [(0, data)])])

    def attempt():
        with cluster.raw_kafka() as connection:
            metadata = connection.call(MetadataRequest(version=4, topics=[(topic,)]))
        with cluster.raw_kafka(cluster.brokers()[metadata.topics[0].partitions[0].leader_id]) as connection:
            result = connection.call(request).responses[0].partition_responses[0]
        assert result.error_code == 0, result
        return [result.base_offset]

    return wait_until(attempt, f"a batch in {topic}", ignore=(AssertionError, LookupError))[0]


def write(cluster, prefix):
    _write_keys(cluster.etcd(), prefix)
    _write_users(cluster, prefix)
    _write_keyspaces(cluster, prefix)
    _write_topics(cluster, prefix)
    _write_groups(cluster, prefix)
    _write_transactions(cluster, prefix)


def _write_keys(etcd, prefix):
    root = f"/{prefix}/".encode()
    etcd.put(root + b"versions", b"compacted")
    etcd.kv.Compact(rpc.CompactionRequest(revision=etcd.put(root + b"versions", b"old").header.revision))
    etcd.put(root + b"deleted", b"gone")
    etcd.put(root + b"versions", b"new")
    etcd.kv.DeleteRange(rpc.DeleteRangeRequest(key=root + b"deleted"))
    puts = [rpc.PutRequest(key=root + b"empty"), rpc.PutRequest(key=root + b"\xff\0", value=b"\0\x80")]
    etcd.kv.Txn(rpc.TxnRequest(success=[rpc.RequestOp(request_put=put) for put in puts]))
    for name in (b"leased", b"revoked"):
        lease = etcd.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=86_400)).ID
        etcd.put(root + name, name, lease=lease)
        next(etcd.lease.LeaseKeepAlive(iter([rpc.LeaseKeepAliveRequest(ID=lease)])))
    etcd.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease))


def _write_users(cluster, prefix):
    cluster.etcdctl("role", "add", prefix)
    cluster.etcdctl("role", "grant-permission", prefix, "read", "--prefix", f"/{prefix}/")
    cluster.etcdctl("user", "add", f"{prefix}:{PASSWORD}")
    cluster.etcdctl("user", "grant-role", prefix, prefix)
    for user in (prefix, f"{prefix}-deleted"):
        cluster.cli("user", "create", user, "--iterations", "4096", input=PASSWORD + "\n")
    done = cluster.cli("user", "delete", f"{prefix}-deleted", check=False)
    # An upgraded node refuses until the upgrade is finalized.
    assert done.returncode == 0 or "needs feature level 16" in done.stderr, done


def _write_keyspaces(cluster, prefix):
    cluster.cli("keyspace", "create", prefix)
    cluster.cli("keyspace", "create", f"{prefix}-dropped")
    cluster.cli("keyspace", "drop", f"{prefix}-dropped")
    etcd = _keyspace(cluster, prefix)
    _write_keys(etcd, prefix)
    member = etcd.maintenance.Status(rpc.StatusRequest()).header.member_id
    etcd.maintenance.Alarm(rpc.AlarmRequest(action="ACTIVATE", memberID=member, alarm="NOSPACE"))


def _keyspace(cluster, name):
    etcd = cluster.etcd(keyspace=name)
    wait_until(lambda: etcd.get(b"absent") is None, f"keyspace {name}", ignore=grpc.RpcError)
    return etcd


def _write_topics(cluster, prefix):
    admin = AdminClient(cluster.kafka_config())
    for topic, config in (TOPICS | {"deleted": {}}).items():
        create_topic(cluster, f"{prefix}-{topic}", config=config | {"retention.ms": "-1"})
    cluster.cli("topic", "delete", f"{prefix}-deleted", "--yes")
    cluster.cli("topic", "set", f"{prefix}-codecs", "retention.bytes=1000000000")
    admin.create_partitions([NewPartitions(f"{prefix}-trimmed", 2)])[f"{prefix}-trimmed"].result(60)
    for codec in CODECS:
        values = [codec.encode() * 15] * 2
        produce(cluster, f"{prefix}-codecs", values, {"compression.type": codec}, headers={"codec": codec})
        if codec != "none":
            send_batch(cluster, f"{prefix}-unset-max-timestamp", batch(values, codec, max_timestamp=-1))
    produce(cluster, f"{prefix}-codecs", [PADDING])
    send_batch(cluster, f"{prefix}-unset-max-timestamp", batch([PADDING * 20], "snappy", max_timestamp=-1))
    send_batch(
        cluster, f"{prefix}-no-timestamps", batch([b"undated", PADDING], timestamp=-1, max_timestamp=-1)
    )
    send_batch(cluster, f"{prefix}-idempotent", batch([b"once"], sequence=0))
    produce(cluster, f"{prefix}-trimmed", [b"0", b"1", b"2", b"3"], partition=0)
    for future in admin.delete_records([TopicPartition(f"{prefix}-trimmed", 0, 2)]).values():
        future.result(60)
    produce(cluster, f"{prefix}-compacted", [(b"a", b"1"), (b"b", b"1"), (b"a", b"2"), (b"b", None)])
    wait_until(lambda: len(consume(cluster, f"{prefix}-compacted")) == 2, "compaction", interval=1)


def _consumer(cluster, group, extra=None):
    config = {"group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest"}
    return closing(Consumer(cluster.kafka_config(config | (extra or {}))))


def _write_groups(cluster, prefix):
    for offset, protocol in enumerate(("classic", "consumer"), 3):
        # A static member stays in its group after it closes.
        config = {"group.protocol": protocol, "group.instance.id": "static"}
        with _consumer(cluster, f"{prefix}-{protocol}", config) as consumer:
            consumer.subscribe([f"{prefix}-codecs"])
            wait_until(lambda: consumer.poll(0.5), "a record")
            consumer.commit(
                offsets=[TopicPartition(f"{prefix}-codecs", 0, offset, "note")], asynchronous=False
            )


def transactional_producer(cluster, prefix):
    producer = Producer(cluster.kafka_config({"transactional.id": prefix, "transaction.timeout.ms": 900_000}))
    producer.init_transactions(120)
    return producer


def _write_transactions(cluster, prefix):
    """Commit one transaction, abort one, and leave one open. Each has a record and an offset."""
    producer = transactional_producer(cluster, prefix)
    ends = {"committed": producer.commit_transaction, "aborted": producer.abort_transaction, "open": None}
    with _consumer(cluster, f"{prefix}-transactional") as consumer:
        for offset, (value, end) in enumerate(ends.items(), 1):
            producer.begin_transaction()
            producer.produce(f"{prefix}-transactions", value, headers={"padding": PADDING})
            offsets = [TopicPartition(f"{prefix}-codecs", 0, offset)]
            producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), 60)
            assert producer.flush(60) == 0
            if end:
                end(60)
    produce(cluster, f"{prefix}-transactions", [b"after"])


def read(cluster, prefix):
    """What clients see of the state that `write` left."""
    other = _keyspace(cluster, prefix)
    with cluster.raw_kafka(login=False) as connection:
        connection.login(prefix, PASSWORD)
    return {
        "default keyspace": read_default_keyspace(cluster, prefix),
        "other keyspace": _read_keys(other, prefix),
        "history": _read_history(other, prefix),
        "alarms": [alarm.alarm for alarm in other.maintenance.Alarm(rpc.AlarmRequest()).alarms],
        "keyspaces": _list(cluster, "keyspace", prefix),
        "kafka users": _list(cluster, "user", prefix),
        "topics": {name: _read_topic(cluster, name) for name in _list(cluster, "topic", prefix)},
        "committed": read_records(cluster, f"{prefix}-transactions", "read_committed"),
        "offsets": {group: read_offset(cluster, prefix, group) for group in GROUPS},
    }


def _list(cluster, kind, prefix):
    lines = cluster.cli(kind, "list").stdout.splitlines()
    names = [line.split()[0] for line in lines if line.startswith(prefix)]
    # A name with a slash belongs to another tenant.
    return sorted(name for name in names if "/" not in name)


def read_default_keyspace(cluster, prefix):
    reader = cluster.etcd(login=False)
    reader.login(prefix, PASSWORD)
    return {
        "keys": _read_keys(cluster.etcd(), prefix),
        "role": cluster.etcdctl("role", "get", prefix).stdout,
        "read by user": repr(reader.get(f"/{prefix}/versions".encode())),
    }


def _read_keys(etcd, prefix):
    def ttl(lease):
        return lease and etcd.lease.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=lease)).grantedTTL

    return [
        repr((kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version, kv.lease, ttl(kv.lease)))
        for kv in etcd.prefix(f"/{prefix}/".encode())
    ]


def _read_history(etcd, prefix):
    def at(revision):
        try:
            return repr([kv.value for kv in etcd.prefix(f"/{prefix}/".encode(), revision=revision)])
        except grpc.RpcError as error:
            return error.details()

    return [at(revision) for revision in range(2, 12)]


def _read_topic(cluster, name):
    admin, resource = AdminClient(cluster.kafka_config()), ConfigResource("topic", name)
    entries = admin.describe_configs([resource])[resource].result(60).values()
    own = ConfigSource.DYNAMIC_TOPIC_CONFIG.value
    partitions = admin.list_topics(name, 60).topics[name].partitions.values()
    return {
        "settings": {entry.name: entry.value for entry in entries if entry.source == own},
        "replicas": [len(partition.replicas) for partition in partitions],
        "records": read_records(cluster, name),
    }


def _brief(*fields):
    text = repr(fields)
    return text if len(text) < 100 else f"{text[:64]}... {hashlib.sha256(text.encode()).hexdigest()[:16]}"


def read_records(cluster, topic, isolation="read_uncommitted"):
    return [
        _brief(each.partition(), each.offset(), each.timestamp(), each.key(), each.value(), each.headers())
        for each in consume(cluster, topic, {"isolation.level": isolation})
    ]


def read_offset(cluster, prefix, group):
    with _consumer(cluster, f"{prefix}-{group}", {"isolation.level": "read_uncommitted"}) as consumer:
        wanted = [TopicPartition(f"{prefix}-codecs", 0)]
        [found] = wait_until(lambda: consumer.committed(wanted, 20), "an offset", ignore=KafkaException)
    return [found.offset, found.metadata or ""]
