"""`topic accept-loss` replaces a damaged tiered object, and gives up only what is nowhere else."""

import os

import pytest
from confluent_kafka import KafkaException, Producer

from harness import create_topic, find_paths, produce, wait_until
from harness.diagnosis import wait_for_check
from harness.mistakes import MISTAKES, Mistakes, Operation, advice
from harness.tiering import TIERED, local_start
from test_damage import marker, values

FAST = ("cluster", "config", "set", "log.retention.check.interval.ms=300")


def tier(cluster, topic, records):
    """Upload the records as one segment."""
    produce(cluster, create_topic(cluster, topic), records, {"batch.num.messages": 1})
    settings = [f"{name}={value}" for name, value in TIERED.items()]
    wait_until(lambda: cluster.cli("topic", "set", topic, *settings), "tiering", ignore=AssertionError)
    wait_until(lambda: local_start(cluster, topic) == len(records), "the upload")


def part_with(store, text):
    (part,) = (path for path in find_paths(store, "*.0") if text in path.read_bytes())
    return part


def test_the_doctors_command_gives_up_only_the_damaged_block(make_cluster):
    cluster = make_cluster(1)
    cluster.cli(*FAST)
    # Each block holds two of them.
    records = [marker(number) + os.urandom(900_000) for number in range(6)]
    tier(cluster, "orders", records)
    part = part_with(cluster.nodes[0].data / "objects", marker(2))
    part.write_bytes(part.read_bytes().replace(marker(2), marker(9)))
    too_few = ["topic", "accept-loss", "orders", "-p", "0", "--offsets", "2-2", "--wait", "1"]
    assert "still unreadable" in cluster.cli(*too_few, check=False).stderr
    (command,) = advice(wait_for_check(cluster, "tiering", "critical")["tiering"]["fix"])
    cluster.cli(*command.split()[1:])
    assert values(cluster, "orders") == records[:2] + records[4:]
    assert "is not lost" in cluster.cli(*command.split()[1:], check=False).stderr


@pytest.mark.long
@pytest.mark.parametrize("suffix", [".0", ".index"])
def test_a_lost_abort_marker_is_rebuilt_but_a_missing_mount_loses_nothing(make_cluster, suffix):
    cluster = make_cluster(1)
    store = cluster.nodes[0].data / "objects"
    cluster.cli(*FAST)
    config = TIERED | {"segment.bytes": "1048576"}
    wait_until(lambda: create_topic(cluster, "orders", config=config), "tiering", ignore=KafkaException)
    producer = Producer(cluster.kafka_config({"transactional.id": "writer"}))
    producer.init_transactions()
    producer.begin_transaction()
    for number in range(3):
        producer.produce("orders", marker(number) + os.urandom(900_000))
        producer.flush()
    producer.abort_transaction()
    wait_until(lambda: local_start(cluster, "orders") == 4, "the upload")
    producer.begin_transaction()
    producer.produce("orders", b"kept")
    producer.commit_transaction()
    wait_until(lambda: local_start(cluster, "orders") == 6, "the upload")
    command = ["topic", "accept-loss", "orders", "-p", "0", "--offsets", "0-5"]
    volume = store.rename(store.with_name("volume"))
    assert cluster.cli(*command, "--wait", "3", check=False).returncode == 1
    volume.rename(store)
    part_with(store, marker(2)).with_suffix(suffix).unlink()
    cluster.cli(*command)
    assert values(cluster, "orders") == [b"kept"]


@pytest.mark.long
@pytest.mark.parametrize("mistake", MISTAKES)
def test_accept_loss_under_mistakes(make_cluster, tmp_path, mistake):
    store = tmp_path / "store"
    cluster = make_cluster(3, secured=True, start=False, flags=["--object-store", store])
    with Mistakes(cluster) as mistakes:
        cluster.cli(*FAST)
        tier(cluster, mistake, [mistake.encode()])
        part_with(store, mistake.encode()).unlink()
        words = ["topic", "accept-loss", mistake, "-p", "0", "--offsets", "0-0"]

        def is_readable():
            done = cluster.cli(*words, "--dry-run", node=cluster.nodes[1], check=False)
            return "is not lost" in done.stderr

        with mistakes.outage(mistake):
            mistakes.check(mistake, Operation(f"martlet {' '.join(words)}", is_readable, True))
