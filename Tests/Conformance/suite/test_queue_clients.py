"""Queues through `martlet queue`, the SDK and the console, on three secured nodes of which one is down."""

import json
import re
import signal

import pytest
from playwright.sync_api import expect

from harness import Process, create_topic, produce, wait_until
from harness.admin import AdminAPI, console_url, with_admin_api
from harness.console import Console, chromium
from harness.runbook import Runbook
from harness.sdk import run_swift_tests
from harness.share import describe, queue


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    """The first test kills a node under a consumer; `acme` kills it if that test did not run."""
    tenants = with_admin_api(make_module_cluster(3, secured=True, start=False))
    tenants.acme = tenants.create_tenant("acme")
    return tenants


@pytest.fixture(scope="module")
def acme(cluster):
    return cluster.degrade().acme


def fill(account, name, count, partitions=1):
    """Create a topic of numbers and a queue that starts at its beginning, both called `name`."""
    create_topic(account, name, partitions)
    produce(account, name, [(f"{number}", f"{number}") for number in range(count)])
    queue(account, "reset", name, "--topic", name, "--to", "start")


def take(account, name, count, *words):
    done = queue(account, "consume", name, name, "--follow", "-n", count, "-o", "json", *words)
    return [
        (record["value"], record["delivery_count"]) for record in map(json.loads, done.stdout.splitlines())
    ]


def test_a_consumer_carries_on_when_a_node_dies(cluster, name):
    acme = cluster.acme
    fill(acme, name, 60, partitions=6)
    command = [
        acme.cluster.binary,
        "queue",
        "consume",
        name,
        name,
        "--follow",
        *acme.connection_flags("kafka"),
    ]
    with Process(command, acme.folder / "consumer.log", acme.env) as consumer:
        wait_until(lambda: describe(acme, name)["lag"] == 0, "the first records")
        assert "has 1 member" in queue(acme, "delete", name, check=False).stderr
        cluster.degrade()
        produce(acme, name, [(f"{number}", f"{number}") for number in range(60, 120)])
        wait_until(lambda: describe(acme, name)["lag"] == 0, "the other records")
        consumer.stop(signal.SIGINT)
    printed = [int(line) for line in consumer.log.splitlines() if line.isdigit()]
    assert set(printed) == set(range(120)), consumer.log
    # A leader change can fail acknowledgements. The command counts them, and only their records come again.
    unconfirmed = re.search(r"error: (\d+) acknowledgements? \w+ not confirmed", consumer.log)
    assert len(printed) <= 120 + (int(unconfirmed[1]) if unconfirmed else 0), consumer.log


def test_the_commands(acme, name):
    fill(acme, name, 4)
    assert take(acme, name, 2, "--ack", "release") == [("0", 1), ("1", 1)]
    assert take(acme, name, 1) == [("0", 2)]
    assert take(acme, name, 1, "--ack", "reject") == [("1", 2)]
    assert describe(acme, name)["partitions"] == [
        {"topic": name, "partition": 0, "start_offset": 2, "lag": 2}
    ]
    assert queue(acme, "consume", name, name).stdout.split() == ["2", "3"]

    queue(acme, "settings", name, "share.delivery.count.limit=3")
    changed = {"name": "share.delivery.count.limit", "value": "3", "source": "queue"}
    wait_until(lambda: changed in json.loads(queue(acme, "settings", name, "-o", "json").stdout))
    assert queue(acme, "settings", name, "share.delivery.count.limit=x", check=False).returncode == 1

    assert name in queue(acme, "list").stdout and name not in acme.cli("group", "list").stdout
    queue(acme, "delete", name)
    assert "there is no share group" in queue(acme, "describe", name, check=False).stderr


def test_the_command_takes_large_batches(acme, name):
    def requests():
        return sum(node.metric("martlet_kafka_requests_total") for node in acme.cluster.running)

    fill(acme, name, 20_000)
    before = requests()
    assert queue(acme, "consume", name, name, "-n", 20_000).stdout.split() == [f"{n}" for n in range(20_000)]
    # Batches of 100 records would need 400.
    assert requests() - before < 250
    assert describe(acme, name)["lag"] == 0


def test_a_consumer_group_reads_an_added_partition_from_its_start(acme, name):
    create_topic(acme, name)
    produce(acme, name, [b"before"])
    command = ("consume", name, "--group", name, "--from", "end")
    assert acme.cli(*command).stdout == ""
    acme.cli("topic", "set", name, "--partitions", "2", "--yes")
    for partition in (0, 1):
        produce(acme, name, [b"%d" % partition], partition=partition)
    assert sorted(acme.cli(*command).stdout.split()) == ["0", "1"]


def test_a_follower_reads_an_added_partition_from_its_start(acme, name):
    create_topic(acme, name)
    produce(acme, name, [b"skipped", b"last"])
    command = [acme.cluster.binary, "consume", name, "--from=-1", "--follow", *acme.connection_flags("kafka")]
    with Process(command, acme.folder / "follower.log", acme.env) as follower:
        wait_until(lambda: follower.log, "the last record")
        acme.cli("topic", "set", name, "--partitions", "2", "--yes")
        produce(acme, name, [b"a", b"b"], partition=1)
        wait_until(lambda: follower.log.split() == ["last", "a", "b"], "the new partition")


@pytest.mark.long
def test_a_consumer_group_is_not_a_queue(acme, name):
    create_topic(acme, name)
    acme.cli("group", "reset", name, "--topic", name, "--to", "start")
    for words in (["delete", name], ["consume", name, name], ["reset", name, "--topic", name, "--to", "end"]):
        assert queue(acme, *words, check=False).returncode == 1
    assert AdminAPI.of(acme).status("DELETE", f"queues/{name}") == 404
    assert name in acme.cli("group", "list").stdout


def test_the_manual(acme):
    with Runbook(acme.cluster, "docs/services/queues.md", "From the command line") as page:
        for command in ("topic create", "produce", "consume", "describe"):
            page.run(command)


@pytest.mark.long
def test_the_sdk(acme):
    run_swift_tests("ShareConsumerTests", acme)


@pytest.mark.long
def test_the_console(acme, name):
    fill(acme, name, 5)
    with chromium() as browser, Console(browser, console_url(acme.cluster.running[0])) as console:
        console.page.goto(f"{console.url}/#/queues")
        console.log_in(acme)
        console.row("Queues", name).get_by_role("link").first.click()
        expect(console.stat("Total lag")).to_have_text("5")
        console.click("Reset offsets")
        console.submit({"Reset to": "End"})
        expect(console.rows("Preview")).to_contain_text("Skips 5")
        console.confirm()
        expect(console.stat("Total lag")).to_have_text("0")
        console.follow("Settings")
        console.click("Change share.delivery.count.limit")
        console.confirm({"Value": "4"})
        expect(console.row("Settings", "share.delivery.count.limit")).to_contain_text("4Queue")
        assert not console.accessibility_violations()
        console.click("Delete queue")
        console.confirm()
    assert AdminAPI.of(acme).status("GET", f"queues/{name}") == 404
