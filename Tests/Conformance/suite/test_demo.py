"""`martlet demo` and its sample load."""

import json
import random
import re
from contextlib import closing
from types import SimpleNamespace

import grpc
import pytest
from confluent_kafka import Consumer, KafkaException, TopicPartition
from playwright.sync_api import expect

from harness import MARTLET, EtcdClient, Process, consume, run, wait_until
from harness.admin import AdminAPI, APIError, basic
from harness.console import Console, chromium
from ports import FIXTURE_PORTS, PORTS, release_port, reserve_port

LISTS = ["topics", "groups", "queues", "subjects", "flag-sets", "services", "cache/keys", "users", "acls"]


def wait_until_filled(api):
    for path in [*LISTS, "mirrors", "backups"]:
        wait_until(lambda path=path: api.get(path)["items"], path, ignore=APIError, interval=0.5)


@pytest.fixture
def base_port():
    """The first of the ports of a three-node demo."""
    while True:
        base = random.SystemRandom().choice(PORTS[:-30])
        wanted = [base + 10 * node + offset for node in range(3) for offset in range(5)]
        reserved = [port for port in wanted if port not in FIXTURE_PORTS and reserve_port(port)]
        if reserved == wanted:
            yield base
        for port in reserved:
            release_port(port)
        if reserved == wanted:
            return


def test_the_demo_fills_itself(base_port, tmp_path):
    command = [MARTLET, "demo", "--load", "--base-port", base_port]
    config = {"bootstrap.servers": f"127.0.0.1:{base_port + 2}", "enable.metrics.push": False, "log_level": 2}
    demo = SimpleNamespace(kafka_config=lambda extra: config | extra)

    def committed(group):
        with closing(Consumer(config | {"group.id": group})) as consumer:
            found = consumer.committed([TopicPartition("orders", number) for number in range(6)], timeout=30)
        return sum(max(0, partition.offset) for partition in found)

    with (
        Process(command, tmp_path / "log", {"TMPDIR": str(tmp_path)}) as process,
        EtcdClient(f"127.0.0.1:{base_port}") as default,
        EtcdClient(f"127.0.0.1:{base_port}", keyspace="warehouse") as warehouse,
    ):
        wait_until(lambda: f"http://127.0.0.1:{base_port + 3}/\n" in process.log, "the console's URL")
        status = run(MARTLET, *f"cluster upgrade status -o json --endpoints 127.0.0.1:{base_port}".split())
        levels = json.loads(status.stdout)
        assert levels["level"] == levels["newest_level"]
        for client, prefix, is_live in [
            (default, b"/services/", lambda key: key.lease),
            (default, b"/flags/", lambda key: key.version > 2),
            (warehouse, b"/stock/", lambda key: key.version > 1),
        ]:
            check = lambda: any(map(is_live, client.prefix(prefix)))  # noqa: B023, E731
            wait_until(check, f"live keys under {prefix}", ignore=grpc.RpcError)
        wait_until(
            lambda: 0 < committed("analytics") < committed("fulfillment") - 300,
            "a lagging and a current group",
            ignore=KafkaException,
            interval=0.5,
        )
        order = consume(demo, "orders")[0]
        assert json.loads(order.value())["order"] == order.key().decode()
        assert dict(order.headers())["content-type"] == b"application/json"
        api = AdminAPI(f"http://127.0.0.1:{base_port + 3}")
        wait_until_filled(api)
        assert api.get("topics/shipments/messages", decode="schema", filter="express", limit=1)["items"]
        assert process.stop() == 0
    assert [path.name for path in tmp_path.iterdir()] == ["log"]


@pytest.mark.long
def test_a_secured_demo_fills_every_page_of_the_console(base_port, tmp_path):
    command = [MARTLET, "demo", "--load", "--secure", "--base-port", base_port]
    url = f"http://127.0.0.1:{base_port + 3}"
    with Process(command, tmp_path / "log", {"TMPDIR": str(tmp_path)}) as process, chromium() as browser:
        password = wait_until(lambda: re.search(r"the password (\w+)\n", process.log), "the banner")[1]
        wait_until_filled(AdminAPI(url, headers={"Authorization": basic("root", password)}))
        with Console(browser, url) as console:
            console.open("/tenants")
            console.log_in(SimpleNamespace(login="root", password=password))
            expect(console.rows("Tenants")).to_have_count(3)
            for link in console.page.get_by_role("navigation", name="Main").get_by_role("link").all():
                console.open(page := link.get_attribute("href")[1:])
                # The demo deletes nothing.
                content = ":text('The trash is empty')" if page == "/trash" else "tbody tr, .checks li"
                expect(console.main.locator(content).first).to_be_visible()
                assert console.accessibility_violations() == []
