"""Large batches stay in the journal's files, and segments refer to them."""

import contextlib
import os
import select
import shutil
import tarfile

import pytest
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from kafka.protocol.consumer import FetchRequest

from fixtures import references
from harness import RawKafka, consume, create_topic, find_paths, produce, run, wait_until
from harness.kafka import wait_for_leaders
from released import encrypted, unpack

RECORDS = [b"%04d" % number * 75_000 for number in range(60)]
TOPIC_BYTES = sum(map(len, RECORDS))


def values(cluster, topic):
    return [message.value() for message in consume(cluster, topic)]


def allocated(node, pattern):
    total = 0
    for path in find_paths(node.data, pattern):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_blocks * 512
    return total


def take_over(node):
    for path in node.folder.rglob("*"):
        os.chown(path, os.geteuid(), os.getegid())


def make_node(make_cluster, kind):
    cluster = make_cluster(1, start=False)
    (node,) = cluster.nodes
    (node.folder / "wrapping.key").write_text(references.WRAPPING_KEY)
    node.env["MARTLET_SHARDS"] = "1"
    node.flags = ["--record-memory-bytes", "8MiB", *references.KINDS[kind]]
    return cluster, node


def fill_shared_files(cluster, node):
    """Interleaves the topics "kept" and "deleted" in released journal files."""
    topics = ["kept", "deleted"]
    for topic in topics:
        create_topic(cluster, topic)
    producer = Producer(cluster.kafka_config({"enable.idempotence": True}))
    for record in RECORDS:
        for topic in topics:
            producer.produce(topic, record)
        assert producer.flush(120) == 0
    wait_until(lambda: allocated(node, "records-*") > TOPIC_BYTES / 2, "released files to be kept")


@pytest.mark.parametrize("kind", ["plain", pytest.param("encrypted", marks=pytest.mark.long)])
def test_batches_are_written_once_and_freed_by_topic(make_cluster, kind):
    cluster, node = make_node(make_cluster, kind)
    cluster.start()
    fill_shared_files(cluster, node)
    assert allocated(node, "segments/*") < TOPIC_BYTES / 10

    node.kill()
    node.start()
    files = [path.name for path in find_paths(node.data, "records-*")]
    before = sum(allocated(node, name) for name in files)
    cluster.cli("topic", "delete", "deleted", "--yes")
    cluster.cli("trash", "purge", "deleted", "--yes")
    wait_until(lambda: sum(allocated(node, name) for name in files) < before * 0.7, "holes")
    assert values(cluster, "kept") == RECORDS
    cluster.cli("topic", "delete", "kept", "--yes")
    cluster.cli("trash", "purge", "kept", "--yes")
    wait_until(lambda: not find_paths(node.data, "records-*"), "the files to be deleted")
    assert "corrupt" not in node.log


@pytest.mark.long
@pytest.mark.parametrize("kind", ["plain", "encrypted"])
def test_a_busy_journal_keeps_small_batches_unless_it_is_encrypted(make_cluster, kind):
    """The machine must write more than 8 MiB/s."""
    cluster, node = make_node(make_cluster, kind)
    cluster.start()
    topics = [create_topic(cluster, name) for name in ("kept", "deleted")]
    records = [b"%04d" % number * 4_000 for number in range(1_100)]
    producer = Producer(cluster.kafka_config({"batch.num.messages": 1}))
    for record in records:
        for topic in topics:
            producer.produce(topic, record)
    assert producer.flush(120) == 0
    if kind == "encrypted":
        wait_until(lambda: allocated(node, "segments/*") > TOPIC_BYTES, "copies")
        assert not find_paths(node.data, "*.refs")
        return
    wait_until(lambda: allocated(node, "records-*") > TOPIC_BYTES / 2, "released files to be kept")
    assert allocated(node, "segments/*") < TOPIC_BYTES
    files = find_paths(node.data, "records-*")
    before = sum(allocated(node, path.name) for path in files)
    cluster.cli("topic", "delete", "deleted", "--yes")
    cluster.cli("trash", "purge", "deleted", "--yes")
    wait_until(lambda: sum(allocated(node, path.name) for path in files) < before * 0.7, "holes")
    node.kill()
    node.start()
    assert values(cluster, "kept") == records


def test_holes_wait_for_the_batches_that_a_socket_holds(make_cluster):
    cluster, node = make_node(make_cluster, "plain")
    cluster.start()
    fill_shared_files(cluster, node)
    held, later = 7, 16

    def copies(offset):
        return sum(path.read_bytes().count(RECORDS[offset]) for path in find_paths(node.data, "records-*"))

    wait_until(lambda: copies(held) == copies(later) == 2, "both topics' batches to be in released files")
    topic = FetchRequest.FetchTopic
    partition = topic.FetchPartition(partition=0, fetch_offset=held, partition_max_bytes=1)
    wanted = topic(topic="deleted", partitions=[partition])
    source = next(path for path in find_paths(node.data, "records-*") if RECORDS[held] in path.read_bytes())
    with RawKafka("127.0.0.1", node.ports["kafka"]) as connection, source.open("rb") as original:
        connection.send(FetchRequest(version=11, replica_id=-1, topics=[wanted]))
        assert select.select([connection.socket], [], [], 60)[0]
        cluster.cli("topic", "delete", "deleted", "--yes")
        cluster.cli("trash", "purge", "deleted", "--yes")
        wait_until(lambda: copies(later) == 1, "holes in a later file")
        # Elsewhere the batch is copied to the socket.
        if run("stat", "--file-system", "--format=%t", node.data).stdout.strip() in ("ef53", "58465342"):
            assert original.read().count(RECORDS[held]) == 2
        assert RECORDS[held] in connection.read_frame()
    wait_until(lambda: copies(held) == 1, "the remaining space to be freed")


@pytest.mark.long
def test_a_corrupt_batch_is_found_and_repaired(make_cluster):
    cluster = make_cluster(3, flags=["--record-memory-bytes", "8MiB"])
    node = cluster.nodes[2]
    create_topic(cluster, "events")
    for record in RECORDS:
        produce(cluster, "events", [record])
    wait_until(lambda: find_paths(node.data, "records-*"), "released files to be kept")
    damaged = min(find_paths(node.data, "records-*"))
    with damaged.open("r+b") as file:
        file.seek(200_000)
        file.write(b"rot")
    wait_until(lambda: "damaged records are repaired" in node.log, "the repair", 180)
    wait_until(lambda: not damaged.exists(), "the file to be deleted")
    assert values(cluster, "events") == RECORDS


@pytest.mark.long
def test_a_corrupt_reference_does_not_pin_other_files(make_cluster):
    cluster, node = make_node(make_cluster, "plain")
    cluster.start()
    produce(cluster, create_topic(cluster, "deleted"), RECORDS[:30])
    oldest = wait_until(lambda: min(find_paths(node.data, "records-*"), default=None), "a kept file")
    known = set(find_paths(node.data, "*.refs"))
    produce(cluster, create_topic(cluster, "damaged"), RECORDS, {"batch.num.messages": 1})
    (table,) = wait_until(lambda: set(find_paths(node.data, "*.refs")) - known, "references")
    node.stop()
    with table.open("r+b") as file:
        file.seek(70)
        file.write(b"rot")
    node.start()
    cluster.cli("topic", "delete", "deleted", "--yes")
    cluster.cli("trash", "purge", "deleted", "--yes")
    wait_until(lambda: not oldest.exists(), "the file to be deleted")


@pytest.mark.parametrize(
    "kind, position",
    [("plain", -9), *(pytest.param("encrypted", position, marks=pytest.mark.long) for position in (-9, 90))],
)
def test_a_single_node_keeps_the_batches_after_a_corrupt_reference(make_cluster, kind, position):
    cluster, node = make_node(make_cluster, kind)
    cluster.start()
    produce(cluster, create_topic(cluster, "events"), RECORDS, {"batch.num.messages": 1})
    (table,) = wait_until(lambda: find_paths(node.data, "*.refs"), "references")
    node.stop()
    contents = bytearray(table.read_bytes())
    # One wrong byte would be corrected.
    contents[position] ^= 1
    contents[position + 1] ^= 1
    table.write_bytes(contents)
    node.start()
    wait_until(lambda: node.metric("martlet_groups_damaged"), "the loss to be reported")
    produce(cluster, "events", RECORDS[:30])
    node.restart()
    admin, first = AdminClient(cluster.kafka_config()), 60 if position < 0 else 35
    wait_for_leaders(admin, "events")
    (deletion,) = admin.delete_records([TopicPartition("events", 0, first)]).values()
    deletion.result(90)
    assert values(cluster, "events") == RECORDS[first:] + RECORDS[:30]


def test_a_single_node_can_accept_the_loss_of_a_journal(make_cluster):
    cluster, node = make_node(make_cluster, "plain")
    node.env["MARTLET_SHARDS"] = "3"
    cluster.start()
    produce(cluster, create_topic(cluster, "events"), RECORDS[:30])
    kept = wait_until(lambda: min(find_paths(node.data, "records-*"), default=None), "a kept file")
    node.stop()
    shutil.rmtree(kept.parent)
    (node.data / "watermarks").unlink()
    node.start()
    wait_until(lambda: node.metric("martlet_groups_damaged"), "the loss to be reported")
    first, *_ = produce(cluster, "events", RECORDS[30:])
    node.restart()
    admin = AdminClient(cluster.kafka_config())
    wait_for_leaders(admin, "events")
    (deletion,) = admin.delete_records([TopicPartition("events", 0, first.offset())]).values()
    deletion.result(90)
    assert values(cluster, "events") == RECORDS[30:]


def test_references_wait_for_a_new_segment(make_cluster):
    cluster, node = make_node(make_cluster, "encrypted")
    unpack("encrypted", cluster.folder)
    take_over(node)
    node.env["MARTLET_SHARDS"] = ""
    cluster.start()
    # The timestamp keeps the stored segment, which has format 1, active.
    produce(cluster, "orders", RECORDS, timestamp=2 * encrypted.MONTH)
    wait_until(lambda: allocated(node, "*.log") > TOPIC_BYTES / 2, "copies to the old segment")
    assert not find_paths(node.data, "*.refs")
    create_topic(cluster, "new")
    produce(cluster, "new", RECORDS[:30])
    wait_until(lambda: find_paths(node.data, "*.refs"), "references")
    assert values(cluster, "orders") == encrypted.RECORDS + RECORDS


@pytest.mark.parametrize("kind", references.KINDS)
def test_stored_references_open_whole(make_cluster, kind):
    cluster, node = make_node(make_cluster, kind)
    with tarfile.open(references.ARCHIVE) as archive:
        archive.extractall(node.folder)
    take_over(node)
    node.data = node.folder / kind
    cluster.start()
    assert values(cluster, "large") == references.RECORDS
