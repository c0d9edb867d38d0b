"""The slow cases of queries: the route's time limit, a frozen leader and a sort that spills to disk."""

import json
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import create_topic, produce, run, wait_until
from harness.admin import AdminAPI
from test_queries import ENDLESS, cluster, started  # noqa: F401

pytestmark = pytest.mark.faults


def test_an_endless_query_takes_only_its_tenants_slot_until_the_time_limit(cluster):  # noqa: F811
    acme, root = AdminAPI.of(cluster.acme), AdminAPI.of(cluster.root)
    simple, endless = {"sql": "SELECT 1"}, {"sql": ENDLESS + "SELECT count(*) FROM n"}

    def until_admitted():
        return wait_until(lambda: (status := acme.status("POST", "query", endless)) != 429 and status)

    with ThreadPoolExecutor() as threads:
        running = threads.submit(until_admitted)
        wait_until(lambda: acme.status("POST", "query", simple) == 429, "the slot to be taken")
        assert root.status("POST", "query", simple) == 200
        assert running.result() == 504
    assert acme.status("POST", "query", simple) == 200


def test_an_admin_has_a_slot_beyond_its_tenants(cluster):  # noqa: F811
    def status(_):
        return AdminAPI.of(cluster.root).status("POST", "query", {"sql": ENDLESS + "SELECT count(*) FROM n"})

    with ThreadPoolExecutor(3) as threads:
        assert sorted(threads.map(status, range(3))) == [429, 504, 504]


def test_a_sort_spills_to_the_temporary_directory(cluster, tmp_path):  # noqa: F811
    numbers = ENDLESS.replace("FROM n)", "FROM n LIMIT 3000)")
    sql = numbers + "SELECT count(*) FROM (SELECT randomblob(100000) FROM n ORDER BY 1 LIMIT -1)"
    limited = 'ulimit -d 200000 && exec "$@"'
    command = ["bash", "-c", limited, "-", cluster.cluster.binary, "query", sql, "-o", "csv"]
    assert run(*command, env={"TMPDIR": str(tmp_path)}).stdout.split() == ["count(*)", "3000"]
    assert not list(tmp_path.iterdir())


def test_a_query_outlasts_a_frozen_leader(cluster, name):  # noqa: F811
    acme = cluster.acme
    create_topic(acme, name, partitions=6)
    produce(acme, name, [(f"{number}", "x" * 2000) for number in range(1200)])
    frozen = cluster.cluster.nodes[0].process
    with started(acme, f'SELECT key, value FROM "{name}"') as process:
        first = process.stdout.readline()
        frozen.send_signal(signal.SIGSTOP)
        try:
            lines = [first, *process.stdout]
        finally:
            frozen.send_signal(signal.SIGCONT)
        assert process.wait() == 0, process.stderr.read()
    assert sorted(int(json.loads(line)["key"]) for line in lines) == list(range(1200))
