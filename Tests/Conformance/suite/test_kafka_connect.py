"""Kafka Connect and Debezium copy a PostgreSQL table exactly once, while nodes and the worker are killed."""

import json
import signal
from collections import defaultdict
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from confluent_kafka import Consumer, TopicPartition

from harness import Process, free_port, run, wait_until
from harness.integrations import (
    UNPRIVILEGED,
    code_block,
    fetch,
    installed,
    unprivileged_folder,
    wait_for_server,
)
from harness.java import JVM_FLAGS
from harness.tenants import Tenants

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

PAGE = "../reference/integrations.md"
TOPIC = "shop.public.orders"


class Database:
    """PostgreSQL, and the changes that each row of its table has had."""

    def __init__(self, programs, port):
        self.port = port
        self.psql = [programs / "psql", "-X", "-h", "127.0.0.1", "-p", port, "-U", "debezium", "postgres"]
        self.expected = {}

    def execute(self, statement):
        return run(*self.psql, "-v", "ON_ERROR_STOP=1", input=statement)

    def change(self, count=20):
        """Insert and update more rows, and delete some of them, in a transaction each."""
        statements = []
        for row in range(len(self.expected), len(self.expected) + count):
            statements += [
                f"insert into orders values ({row}, 1)",
                f"update orders set n = 2 where id = {row}",
            ]
            self.expected[row] = [("c", 1), ("u", 2)]
            if row % 5 == 0:
                statements.append(f"delete from orders where id = {row}")
                self.expected[row] += [("d", None), "tombstone"]
        self.execute(";\n".join(statements))


@pytest.fixture
def database(tmp_path):
    programs = installed("/usr/lib/postgresql/*/bin/postgres").parent
    with unprivileged_folder() as folder:
        create = [programs / "initdb", "--no-sync", "--auth=trust", "--username=debezium", folder]
        Process(create, tmp_path / "initdb.log", **UNPRIVILEGED).finish()
        database = Database(programs, free_port())
        command = [programs / "postgres", "-D", folder, "-h", "127.0.0.1", "-p", database.port, "-k", ""]
        with Process([*command, "--wal_level=logical"], tmp_path / "postgres.log", **UNPRIVILEGED) as server:
            try:
                wait_until(lambda: database.execute("select 1"), "PostgreSQL", ignore=AssertionError)
                yield database
            finally:
                server.stop(signal.SIGQUIT)


def worker_command(jars, account, port, folder):
    replacements = {"8083": port, "/opt/connect/plugins": jars / "plugins"}
    settings = code_block(PAGE, "properties", replacements)
    login = Path(account.java_properties()).read_text().splitlines()
    settings += "".join(
        f"{kind}{line}\n" for kind in ("", "producer.", "consumer.", "admin.") for line in login
    )
    # A restarted worker would otherwise wait five minutes for its predecessor to return.
    settings += "scheduled.rebalance.max.delay.ms=0\n"
    # The wheel's Reflections is too old for the other ways.
    settings += "plugin.discovery=service_load\n"
    (folder / "worker.properties").write_text(settings)
    flags = [*JVM_FLAGS, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", f"{jars}/libs/*"]
    return ["java", *flags, "org.apache.kafka.connect.cli.ConnectDistributed", folder / "worker.properties"]


def test_every_change_arrives_once_through_kills(make_cluster, database, tmp_path):
    jars = installed("connect")
    cluster = make_cluster(3, secured=True, start=False)
    tenants = Tenants(cluster)
    admin, account = tenants.create_tenant("acme"), tenants.create_user("acme/connect")
    for line in code_block(PAGE, "sh").splitlines():
        admin.cli(*line.split()[1:])
    tenants.sync()
    database.execute("create table orders (id int primary key, n int); insert into orders values (0, 7)")
    database.expected[0] = [("r", 7)]
    port = free_port()
    command = worker_command(jars, account, port, tmp_path)
    (tmp_path / "shop.json").write_text(code_block(PAGE, "json", {"5432": database.port}))
    seen = defaultdict(list)

    def has_caught_up():
        for message in consumer.consume(1000, 0.5):
            if not message.error():
                event = message.value() and json.loads(message.value())
                change = (event["op"], (event["after"] or {}).get("n")) if event else "tombstone"
                seen[json.loads(message.key())["id"]].append(change)
        assert worker.poll() is None, worker.log[-6000:]
        return sum(map(len, seen.values())) >= sum(map(len, database.expected.values()))

    def check():
        wait_until(has_caught_up, f"the changes; see {worker.log_path}", 240)
        assert seen == database.expected

    with ExitStack() as stack:
        worker = stack.enter_context(Process(command, tmp_path / "worker.log"))
        wait_for_server(worker, lambda: fetch(f"http://127.0.0.1:{port}/health"))
        run("bash", "-ec", code_block(PAGE, "sh", {"8083": port}, index=1), cwd=tmp_path)
        wait_until(lambda: TOPIC in admin.cli("topic", "list").stdout, "the snapshot", 240, interval=1)
        settings = {"group.id": "reader", "isolation.level": "read_committed", "enable.auto.commit": False}
        consumer = stack.enter_context(closing(Consumer(admin.kafka_config(settings))))
        consumer.assign([TopicPartition(TOPIC, partition, 0) for partition in range(3)])
        check()

        for node in cluster.nodes:
            database.change()
            node.kill()
            database.change()
            check()
            node.start()
            wait_until(lambda: tenants.admin.cli("cluster", "health"), "replicas", 120, AssertionError, 1)

        database.change()
        worker.stop(signal.SIGKILL)
        database.change()
        worker = stack.enter_context(Process(command, tmp_path / "worker.log"))
        check()
        status = json.loads(fetch(f"http://127.0.0.1:{port}/connectors/shop/status"))
        assert [task["state"] for task in status["tasks"]] == ["RUNNING"]
