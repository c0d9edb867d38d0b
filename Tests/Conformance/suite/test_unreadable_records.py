"""Every reader stops at damaged records and says so. None waits in silence, and none skips them."""

import json
import os

import pytest

from harness import Process, create_topic, produce, run, wait_until
from harness.admin import AdminAPI, APIError
from harness.damage import flip_record, holds_record
from harness.mirror import Operator, side, wait_for_log
from harness.sdk import built_program

DAMAGED = 20
INTACT = [f"{number}" for number in range(DAMAGED)]


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    """One node with the topic `orders`, in which only the record at offset DAMAGED cannot be read."""
    cluster = make_module_cluster(1, flags=["--record-memory-bytes", "8MiB", "--admin-api", "anonymous"])
    (node,) = cluster.nodes
    records = [(b"%d" % number, b"order-%04d:" % number + os.urandom(8_000)) for number in range(2_000)]
    produce(cluster, create_topic(cluster, "orders"), records, {"batch.num.messages": 1})
    wait_until(lambda: holds_record(node, b"order-0040:"), "a flush")
    node.stop()
    flip_record(node, b"order-%04d:" % DAMAGED)
    node.start()
    return cluster


def martlet(cluster, *words, flag="--endpoints"):
    return run(cluster.binary, *words, flag, cluster.bootstrap, "--timeout", "5", check=False)


@pytest.mark.parametrize(
    "command",
    [
        "consume orders",
        "queue consume workers orders",
        pytest.param("consume orders --follow", marks=pytest.mark.long),
        pytest.param("consume orders --group billing", marks=pytest.mark.long),
        pytest.param("queue consume followers orders --follow", marks=pytest.mark.long),
    ],
)
def test_a_command_prints_the_records_before_them_and_fails(cluster, command):
    done = martlet(cluster, *command.split(), "--format", r"%k\n")
    assert (done.returncode, done.stdout.split()) == (1, INTACT), done.stderr
    assert "partition 0 of 'orders' cannot be read" in done.stderr and "martlet doctor" in done.stderr
    if command.startswith("queue"):
        described = martlet(cluster, "queue", "describe", command.split()[2], "-o", "json")
        assert json.loads(described.stdout)["lag"] == 2_000 - DAMAGED


@pytest.mark.long
def test_the_sdk_warns_and_keeps_trying(cluster):
    command = [built_program("SDKBenchmark"), "consume", cluster.bootstrap, "orders", DAMAGED + 1]
    with Process(command, cluster.folder / "sdk.log") as consumer:
        wait_for_log(consumer, f"offset {DAMAGED} of partition 0 of 'orders' cannot be read")
        assert consumer.poll() is None


@pytest.mark.long
def test_a_query_fails(cluster):
    done = martlet(cluster, "query", "SELECT count(value) FROM orders", flag="--kafka-endpoints")
    assert done.returncode and not done.stdout
    assert f"offset {DAMAGED} of partition 0" in done.stderr


@pytest.mark.parametrize(("order", "start"), [("oldest", 0), ("newest", DAMAGED + 30)])
def test_a_page_names_the_partition_and_no_cursor_passes_them(cluster, order, start):
    api = AdminAPI(f"http://{cluster.nodes[0].http}")
    pages = [api.get("topics/orders/messages", order=order, offset=start)]
    cursor = pages[0]["tail_cursor"] if order == "oldest" else pages[0].get("next_cursor")
    if cursor:
        pages.append(api.get("topics/orders/messages", order=order, cursor=cursor))
    assert all(page["unavailable_partitions"] == [0] for page in pages)
    offsets = {item["offset"] for page in pages for item in page["items"]}
    assert all((offset < DAMAGED) == (start < DAMAGED) for offset in offsets)
    with pytest.raises(APIError, match="damaged records"):
        api.get(f"topics/orders/partitions/0/messages/{DAMAGED}")


@pytest.mark.long
def test_a_mirror_reports_them_and_cannot_be_promoted(cluster, make_cluster):
    target = make_cluster(1)
    sides = (*side("source", cluster), *side("target", target), "--topics=orders")
    with Operator(target.folder) as operator:
        problem = f"offset {DAMAGED} of the source cannot be read"
        wait_for_log(operator.start(*sides), problem)
        wait_until(lambda: problem in json.dumps(operator.status(*sides)), "the problem in the status")
        assert operator.cli("mirror", "promote", *sides, "--yes", check=False).returncode == 1
    assert target.cli("consume", "orders", "--format", r"%k\n").stdout.split() == INTACT
