"""Damage to flushed data costs no vote, and only the damaged records are fetched or given up."""

import json
import os
import shutil

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

from harness import consume, create_topic, find_paths, produce, wait_until
from harness.admin import AdminAPI, with_admin_api
from harness.damage import flip_byte, flip_record, holds_record
from harness.diagnosis import doctor, wait_for_check
from harness.mounts import small_disk, use_small_disk
from harness.tiering import local_start

FLAGS = ["--record-memory-bytes", "8MiB"]

# A batch of 48 KiB or more stays in a journal file, and one below 8 KiB is copied to its segment.
REFERENCED, COPIED = 100_000, 8_000


def marker(number):
    return b"order-%04d:" % number


def fill(cluster, topic, size=REFERENCED, config=None):
    """Write 16 MB with one record per batch, and wait until the oldest are in files on every node."""
    create_topic(cluster, topic, config=config)
    records = [marker(number) + os.urandom(size) for number in range(16_000_000 // size)]
    produce(cluster, topic, records, {"batch.num.messages": 1})
    for node in cluster.running:
        root = small_disk(node) if node.wrapper else None
        wait_until(lambda node=node, root=root: holds_record(node, marker(40), root), f"{node} to flush")
    return records


def values(cluster, topic):
    return [message.value() for message in consume(cluster, topic)]


def wait_for_repair(node):
    def is_repaired():
        return node.metric("martlet_groups_repaired_total") and not node.metric("martlet_groups_damaged")

    wait_until(is_repaired, f"{node} to be repaired", 180, ignore=(OSError, KeyError))


def is_safe_to_stop(cluster, node):
    return cluster.cli("cluster", "health", "--node", node.name, check=False).returncode == 0


@pytest.mark.long
@pytest.mark.parametrize("size", [REFERENCED, COPIED])
def test_two_damaged_replicas_repair_each_other_without_the_third(make_cluster, size):
    cluster = make_cluster(3, flags=FLAGS)
    first, second, lost = cluster.nodes
    records = fill(cluster, "orders", size)
    lost.kill()
    flip_record(first, marker(20))
    flip_record(second, marker(21))
    produce(cluster, "orders", [b"new"])
    for node in (first, second):
        wait_for_repair(node)
        assert "will not lead or vote" not in node.log
    assert "topic=orders partition=0 offsets=20-20" in first.log
    assert values(cluster, "orders") == [*records, b"new"]


@pytest.mark.long
@pytest.mark.parametrize("pattern", ["*.log", "*.refs", "records-*", "*.snap"])
@pytest.mark.parametrize("damage", ["flipped", "deleted"])
@pytest.mark.parametrize("is_encrypted", [False, True])
def test_a_node_that_starts_with_damage_is_needed_for_the_quorum(make_cluster, pattern, damage, is_encrypted):
    cluster = make_cluster(3, flags=FLAGS, start=False)
    key = cluster.folder / "wrapping.key"
    key.write_text(os.urandom(32).hex())
    for node in cluster.nodes:
        node.flags += ["--encryption-key-file", key] if is_encrypted else []
    cluster.start()
    node, _, lost = cluster.nodes
    create_topic(cluster, "orders")
    records = [marker(number) + os.urandom(REFERENCED) for number in range(300)]
    produce(cluster, "orders", records, {"batch.num.messages": 1})
    wait_until(lambda: find_paths(node.data, "records-*"), "a released journal file")
    lost.kill()
    node.stop()
    (references, *_) = sorted(find_paths(node.data, "*.refs"))
    folder = node.data if pattern == "records-*" else references.parent.parent
    path = max(find_paths(folder, pattern), key=lambda path: path.stat().st_blocks)
    if damage == "deleted":
        path.unlink()
    elif pattern == "*.snap":
        # Successive snapshots share a file, and an older one may suffice.
        for position in range(100, path.stat().st_size, 4096):
            flip_byte(path, position)
    else:
        flip_byte(path, 500_000 if pattern == "records-*" else 100)
    node.start()
    produce(cluster, "orders", [b"new"])
    wait_for_repair(node)
    assert "will not lead or vote" not in node.log
    assert values(cluster, "orders") == [*records, b"new"]


@pytest.mark.long
def test_a_lost_folder_of_segments_is_fetched_again(make_cluster):
    cluster = make_cluster(3, flags=FLAGS)
    node = cluster.nodes[0]
    records = fill(cluster, "orders", COPIED)
    node.stop()
    shutil.rmtree(next(iter(find_paths(node.data, "segments/*.log"))).parent)
    node.start()
    wait_for_repair(node)
    assert holds_record(node, marker(20))
    assert values(cluster, "orders") == records


@pytest.mark.long
def test_a_replica_that_missed_a_compaction_has_the_only_copy(make_cluster):
    cluster = make_cluster(3, flags=FLAGS)
    damaged, lost, behind = cluster.nodes
    cluster.cli("cluster", "config", "set", "log.retention.check.interval.ms=1000")
    create_topic(cluster, "orders")

    def write(numbers):
        records = [(b"%d" % (number % 1000), marker(number) + os.urandom(30_000)) for number in numbers]
        produce(cluster, "orders", records, {"batch.num.messages": 1})

    write(range(450))
    wait_until(lambda: holds_record(behind, marker(40)), f"{behind} to flush")
    behind.stop()
    # Offset 21 shares a block with offset 20, and comes back with it.
    write([1001, 1021, *range(450, 1000)])
    settings = ["cleanup.policy=compact", "min.cleanable.dirty.ratio=0", "segment.ms=1000"]
    cluster.cli("topic", "set", "orders", *settings, "max.compaction.lag.ms=1000", "--accept=retention")
    wait_until(lambda: not holds_record(damaged, marker(1)), "a compaction", 120)
    lost.kill()
    damaged.stop()
    flip_record(damaged, marker(20))
    damaged.start(wait=False)
    behind.start()
    wait_for_repair(damaged)
    for node in (damaged, behind):
        wait_until(lambda node=node: not holds_record(node, marker(21)), f"{node} to compact", 120)
    kept = {marker(number) for number in [*range(1000), 1001, 1021] if number not in (1, 21)}
    assert {value[: len(marker(0))] for value in values(cluster, "orders")} == kept


def test_lost_snapshots_are_fetched_without_a_quorum(make_cluster):
    cluster = make_cluster(3, flags=FLAGS)
    node, _, lost = cluster.nodes
    cluster.etcd().put(b"key", b"value")
    records = fill(cluster, "orders")
    wait_until(lambda: find_paths(node.data, "records-*"), "a released journal file")
    lost.kill()
    node.stop()
    for path in find_paths(node.data, "*.snap"):
        path.write_bytes(b"x" * path.stat().st_size)
    node.start()
    produce(cluster, "orders", [b"new"])
    wait_for_repair(node)
    assert "fetching one from another replica" in node.log and "will not lead or vote" not in node.log
    assert cluster.etcd(node).get(b"key") == b"value"
    assert values(cluster, "orders") == [*records, b"new"]


@pytest.mark.long
def test_no_node_is_safe_to_stop_while_another_needs_its_records(make_cluster):
    cluster = make_cluster(3, flags=FLAGS)
    damaged, other, _ = cluster.nodes
    fill(cluster, "orders")
    cluster.cli("cluster", "config", "set", "leader.replication.throttled.rate=10000")

    def is_damaged():
        return damaged.metric("martlet_groups_damaged")

    def is_reported_while_repairing(number):
        flip_record(damaged, marker(number))
        wait_until(is_damaged, "the damage to be found", 120)
        # No node is safe to stop while the damaged one hands over its leadership.
        wait_until(
            lambda: (
                not is_damaged()
                or (is_safe_to_stop(cluster, damaged) and not is_safe_to_stop(cluster, other))
            ),
            "the check to fail for the other node only",
        )
        return is_damaged()

    # A repair cannot be held, and a busy machine may miss one.
    assert any(map(is_reported_while_repairing, (20, 21, 22)))
    wait_for_repair(damaged)
    wait_until(lambda: is_safe_to_stop(cluster, other), "the check to pass")


@pytest.mark.long
def test_a_repair_fits_on_a_disk_that_is_more_than_half_full(make_cluster):
    cluster = make_cluster(3, flags=FLAGS, start=False)
    node = cluster.nodes[0]
    use_small_disk(node, 80)
    cluster.start()
    records = fill(cluster, "orders", COPIED)
    for _ in range(2):
        produce(cluster, "orders", records[100:], {"batch.num.messages": 1})
    assert shutil.disk_usage(small_disk(node)).free < 40 << 20
    flip_record(node, marker(20), small_disk(node))
    wait_for_repair(node)


@pytest.mark.long
@pytest.mark.parametrize("size", [1, 3])
def test_records_without_a_good_copy_are_named_and_given_up_on_request(make_cluster, size):
    cluster = make_cluster(size, flags=FLAGS)
    records = fill(cluster, "orders", COPIED)
    for node in cluster.nodes:
        node.stop()
        flip_record(node, marker(20))
    cluster.start()
    check = wait_for_check(
        cluster, "integrity", "critical", "offsets 20-20 of partition 0 of topic orders are lost"
    )
    command = ["topic", "accept-loss", "orders", "--partition", "0", "--offsets"]
    assert f"martlet {' '.join(command)} 20-20" in check["integrity"]["fix"]
    produce(cluster, "orders", [b"new"])
    after = cluster.cli("consume", "orders", "--from", "21", "-n", "1", "-o", "json")
    assert json.loads(after.stdout)["offset"] == 21

    for wider in ["19-20", "20-21"]:
        assert "is not lost" in cluster.cli(*command, wider, check=False).stderr
    assert "would give up" in cluster.cli(*command, "20-20", "--dry-run").stdout
    if size == 3:
        # A new replica gets the rest, but one that is down may have the record.
        cluster.replace(cluster.nodes[0])
        down = cluster.running[0]
        down.kill()
        assert "is still unreadable" in cluster.cli(*command, "20-20", "--wait", "8", check=False).stderr
        down.start()
    cluster.cli(*command, "20-20")
    for node in cluster.running:
        wait_for_repair(node)
    assert values(cluster, "orders") == [*records[:20], *records[21:], b"new"]
    assert "are lost" not in doctor(cluster)["integrity"]["finding"]
    later = consume(cluster, "orders")[-2]
    consumer = Consumer(cluster.kafka_config({"group.id": "by-time"}))
    (found,) = consumer.offsets_for_times([TopicPartition("orders", 0, later.timestamp()[1])], 30)
    consumer.close()
    assert 20 < found.offset <= later.offset()


@pytest.mark.long
def test_a_lost_abort_marker_hides_no_later_transaction(make_cluster):
    cluster = make_cluster(1, flags=FLAGS)
    (node,) = cluster.nodes
    create_topic(cluster, "orders")
    producer = Producer(cluster.kafka_config({"transactional.id": "writer"}))
    producer.init_transactions()
    for value, end in [(b"aborted", producer.abort_transaction), (b"committed", producer.commit_transaction)]:
        producer.begin_transaction()
        producer.produce("orders", value)
        producer.flush()
        end()
    filler = [os.urandom(COPIED) for _ in range(2_000)]
    produce(cluster, "orders", filler, {"batch.num.messages": 1})
    wait_until(lambda: holds_record(node, filler[100]), "a flush")
    node.stop()
    path = min(find_paths(node.data, "segments/*.log"))
    flip_byte(path, path.read_bytes().index(b"aborted") + 75)
    node.start()
    wait_for_check(cluster, "integrity", "critical", "offsets 1-1 of partition 0")
    cluster.cli("topic", "accept-loss", "orders", "-p", "0", "--offsets", "1-1")
    assert values(cluster, "orders") == [b"committed", *filler]


@pytest.mark.long
def test_an_only_replica_corrects_its_references(make_cluster):
    cluster = make_cluster(1, flags=FLAGS)
    (node,) = cluster.nodes
    records = [
        marker(number) + os.urandom(REFERENCED if number < 160 and number % 2 else COPIED)
        for number in range(2_000)
    ]
    produce(cluster, create_topic(cluster, "orders"), records, {"batch.num.messages": 1})
    wait_until(lambda: holds_record(node, marker(300)), "a flush")
    node.stop()
    path = min(find_paths(node.data, "*.refs"))
    for position in (30, path.stat().st_size - 9):
        flip_byte(path, position)
    node.start()
    wait_for_repair(node)
    wait_until(lambda: not path.exists(), "the file to be replaced")
    assert values(cluster, "orders") == records


@pytest.mark.long
def test_a_loss_in_both_tiers_is_named_and_accepted(make_cluster):
    cluster = make_cluster(1, flags=FLAGS)
    (node,) = cluster.nodes
    cluster.cli("cluster", "config", "set", "log.retention.check.interval.ms=1000")
    config = {"remote.storage.enable": "true", "segment.bytes": "1048576"}
    wait_until(lambda: create_topic(cluster, "first", config=config), "tiering", ignore=KafkaException)
    records = fill(cluster, "orders", COPIED, config)
    wait_until(lambda: node.metric("martlet_tiered_bytes") > 4 << 20, "uploads", 120)
    node.stop()
    flip_record(node, marker(20))
    for path in find_paths(node.data / "objects", "*.0"):
        path.write_bytes(path.read_bytes().replace(marker(20), marker(9999)))
    node.start()
    wait_for_check(cluster, "integrity", "critical", "offsets 20-20 of partition 0 of topic orders are lost")
    wait_for_check(cluster, "tiering", "critical", "of topic orders")
    cluster.cli("topic", "accept-loss", "orders", "-p", "0", "--offsets", "20-20")
    cluster.cli("topic", "set", "orders", "local.retention.ms=1000", "--yes")
    wait_until(lambda: local_start(cluster, "orders") > 20, "local retention")
    node.restart()
    assert values(cluster, "orders") == records[:20] + records[21:]


@pytest.mark.long
def test_the_object_store_repairs_an_only_replica(make_cluster):
    cluster = make_cluster(1, flags=FLAGS)
    (node,) = cluster.nodes
    config = {"remote.storage.enable": "true", "segment.bytes": "1048576"}
    wait_until(lambda: create_topic(cluster, "first", config=config), "tiering", ignore=KafkaException)
    records = fill(cluster, "orders", COPIED, config)
    wait_until(lambda: node.metric("martlet_tiered_bytes") > 4 << 20, "uploads", 120)
    flip_record(node, marker(20))
    wait_for_repair(node)
    assert values(cluster, "orders") == records


@pytest.mark.long
@pytest.mark.parametrize("is_uploaded_first", [False, True])
def test_the_object_store_repairs_compacted_transactions(make_cluster, is_uploaded_first):
    cluster = make_cluster(1, flags=FLAGS)
    (node,) = cluster.nodes
    cluster.cli("cluster", "config", "set", "log.retention.check.interval.ms=1000")
    create_topic(cluster, "orders")
    producer = Producer(cluster.kafka_config({"transactional.id": "writer"}))
    producer.init_transactions()
    # Record 0 is superseded, and record 2 is aborted.
    for number, key in enumerate("abbcad"):
        producer.begin_transaction()
        producer.produce("orders", marker(number), key)
        producer.flush()
        (producer.abort_transaction if number == 2 else producer.commit_transaction)()

    def compact():
        settings = ["cleanup.policy=compact", "min.cleanable.dirty.ratio=0", "max.compaction.lag.ms=1000"]
        cluster.cli("topic", "set", "orders", *settings, "segment.ms=1000", "--accept=retention")
        wait_until(lambda: marker(0) not in values(cluster, "orders"), "a compaction")

    def upload():
        command = ["topic", "set", "orders", "remote.storage.enable=true", "segment.ms=1000", "--yes"]
        wait_until(lambda: cluster.cli(*command), "tiering", ignore=AssertionError)
        wait_until(lambda: node.metric("martlet_tiered_bytes"), "an upload")

    for step in (upload, compact) if is_uploaded_first else (compact, upload):
        step()
    node.stop()
    for number in (1, 3):
        flip_record(node, marker(number))
    node.start()
    kept = [marker(number) for number in (1, 3, 4, 5)]
    assert [value for value in values(cluster, "orders") if value != marker(0)] == kept
    wait_for_repair(node)
    wait_until(lambda: values(cluster, "orders") == kept, "another compaction")


@pytest.mark.long
def test_only_its_own_tenant_is_told_of_a_loss(make_cluster):
    tenants = with_admin_api(make_cluster(1, secured=True, start=False, flags=FLAGS))
    (node,) = tenants.cluster.nodes
    acme, other = tenants.create_tenant("acme"), tenants.create_tenant("other")
    records = [marker(number) + os.urandom(COPIED) for number in range(2_000)]
    produce(acme, create_topic(acme, "orders"), records, {"batch.num.messages": 1})
    wait_until(lambda: holds_record(node, marker(40)), "a flush")
    flip_record(node, marker(20))

    def integrity(account):
        return {check["name"]: check for check in AdminAPI.of(account).get("health")["checks"]}["integrity"]

    wait_until(lambda: "of topic orders are lost" in integrity(acme)["finding"], "the loss", 120)
    assert integrity(other)["status"] == "ok"
    acme.cli("topic", "accept-loss", "orders", "-p", "0", "--offsets", "20-20")
    wait_until(lambda: integrity(acme)["status"] == "ok", "the check to pass")
