"""Data directories and a backup written by a release open whole. See released/generate.py."""

import json
import tarfile
import time

import grpc
import pytest

from harness import MARTLET, PASSWORD, SUITE, consume, create_topic, produce, run, wait_until
from released import state

DATA = SUITE / "released" / "5426670"
PREFIXES = ("snapshot", "journal")
DAY = 86_400_000


def manifest(size):
    return json.loads((DATA / f"nodes-{size}.json").read_text())


def values(cluster, topic):
    return [message.value() for message in consume(cluster, topic)]


@pytest.mark.timeout(600)
@pytest.mark.parametrize("size", [1, 3])
def test_data_directories_open_whole(make_cluster, size):
    expected = manifest(size)["state"]
    # The members' addresses are part of the stored state.
    cluster = make_cluster(size, secured=True, start=False, ports=manifest(size)["ports"])
    with tarfile.open(DATA / f"nodes-{size}.tar.xz") as archive:
        archive.extractall(cluster.folder)
    cluster.auth_enabled = True
    cluster.start()
    for prefix in PREFIXES:
        assert state.read(cluster, prefix) == expected[prefix]
        check_permissions(cluster, prefix)
        check_producer_sequence(cluster, prefix)
        check_open_transaction_is_aborted(cluster, prefix)
    check_retention_keeps_unset_timestamps(cluster, expected)

    # The directories now hold the writes of both versions.
    for node in cluster.nodes:
        node.kill()
    cluster.start()
    for prefix in PREFIXES:
        assert state.read_default_keyspace(cluster, prefix) == expected[prefix]["default keyspace"]
        assert values(cluster, f"{prefix}-idempotent") == [b"once", b"next"]


def check_permissions(cluster, prefix):
    reader = cluster.etcd(login=False)
    reader.login(prefix, PASSWORD)
    with pytest.raises(grpc.RpcError, match="permission denied"):
        reader.put(f"/{prefix}/versions".encode(), b"forbidden")


def check_producer_sequence(cluster, prefix):
    topic = f"{prefix}-idempotent"
    assert state.send_batch(cluster, topic, state.batch([b"once"], sequence=0)) == 0
    assert state.send_batch(cluster, topic, state.batch([b"next"], sequence=1)) == 1


def check_open_transaction_is_aborted(cluster, prefix):
    topic = f"{prefix}-transactions"
    producer = state.transactional_producer(cluster, prefix)
    producer.begin_transaction()
    producer.produce(topic, b"resumed")
    producer.commit_transaction(60)
    wait_until(lambda: values(cluster, topic) == [b"committed", b"after", b"resumed"], "the commit")
    assert state.read_offset(cluster, prefix, "transactional") == [1, ""]


def check_retention_keeps_unset_timestamps(cluster, expected):
    """Retention ends a day before the records' real time, so only reading -1 as a time deletes them."""
    retention = int(time.time() * 1000) - state.TIMESTAMP + DAY
    topics = {
        f"{prefix}-{name}": expected[prefix]["topics"][f"{prefix}-{name}"]["records"]
        for prefix in PREFIXES
        for name in ("unset-max-timestamp", "no-timestamps")
    }
    for topic in topics:
        cluster.cli("topic", "set", topic, f"retention.ms={retention}")
    # Records that really are too old show when retention has run on every node.
    create_topic(cluster, "expired", len(cluster.nodes), 1, {"retention.ms": str(retention)})
    for partition in range(len(cluster.nodes)):
        produce(cluster, "expired", [b"old"], partition=partition, timestamp=state.TIMESTAMP - 2 * DAY)
    wait_until(lambda: not values(cluster, "expired"), "retention", interval=1)
    assert {topic: state.read_records(cluster, topic) for topic in topics} == topics


@pytest.mark.parametrize("size", [1, 3])
def test_the_backup_restores(make_cluster, size):
    cluster = make_cluster(size, start=False)
    for node in cluster.nodes:
        target = ["--data-dir", node.data, "--name", node.name, *node.membership]
        run(MARTLET, "snapshot", "restore", DATA / "backup.snapshot", *target)
    cluster.auth_enabled = True
    cluster.start()
    for prefix, expected in manifest(1)["state"].items():
        assert state.read_default_keyspace(cluster, prefix) == expected["default keyspace"]
        check_permissions(cluster, prefix)
