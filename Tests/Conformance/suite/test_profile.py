"""`martlet debug profile`, whose files `go tool pprof` reads. The access matrix covers who may take one."""

import json
import re
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

from harness import MARTLET, Process, create_topic, produce, run, wait_until
from harness.admin import AdminAPI
from harness.runbook import Runbook

FLAGS = ["--admin-api", "anonymous"]


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    return make_module_cluster(1, flags=FLAGS)


@contextmanager
def load(cluster):
    """Write keys during the block; no write may fail."""
    client, done = cluster.etcd(), threading.Event()

    def write():
        while not done.is_set():
            client.put(b"load", b"v" * 100)

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            done.set()
        writer.result()


def pprof(*words):
    return run("go", "tool", "pprof", *words).stdout


def timers(node):
    return Path(f"/proc/{node.process.pid}/timers").read_text().count("ID:")


def test_pprof_shows_the_functions_and_threads_of_a_busy_node(cluster, tmp_path):
    path = tmp_path / "cpu.pprof"

    def sample_a_request():
        path.unlink(missing_ok=True)
        result = json.loads(cluster.cli("debug", "profile", path, "--duration", "2s", "-o", "json").stdout)
        assert (result["node"], result["symbols"], result["lost_samples"]) == ("n1", True, 0)
        top = pprof("-top", "-nodefraction=0", path)
        return "MartletEtcdFront." in top and (result, top)

    with load(cluster):
        result, top = wait_until(sample_a_request, "a sample of the etcd front")
    assert "Type: cpu" in top and "NIOPosix.SelectableEventLoop.run()" in top
    assert f"Total samples = {result['samples']} " in pprof("-top", "-sample_index=samples", path)
    assert re.search(r"thread:.*NIO-", pprof("-tags", path), re.S)
    assert timers(cluster.nodes[0]) == 0

    saved = path.read_bytes()
    assert "exists" in cluster.cli("debug", "profile", path, check=False).stderr
    assert path.read_bytes() == saved


def test_memory_follows_each_subsystem(make_cluster, name):
    # The shared node may hold 1 MiB of keys, from which a keyspace takes a snapshot and frees its log.
    cluster = make_cluster(1, flags=FLAGS)

    def memory():
        result = json.loads(cluster.cli("debug", "profile", "--duration", "0", "-o", "json").stdout)
        assert result["file"] is None and result["resident_bytes"] > 0
        return {row["subsystem"]: row["bytes"] for row in result["memory"]}

    before = memory()
    cluster.etcd().put(b"large", b"v" * 100_000)
    produce(cluster, create_topic(cluster, name), [b"v" * 100_000])
    after = memory()
    grown = {subsystem for subsystem in after if after[subsystem] > before.get(subsystem, 0)}
    assert {"keys", "recent records", "log entries that wait for a snapshot"} <= grown


def test_one_profile_at_a_time_and_within_a_minute(cluster):
    (node,) = cluster.nodes
    api = AdminAPI(f"http://{node.http}")
    assert [api.status("POST", "debug-profile", seconds=n) for n in (-1, 61, "x")] == [400] * 3
    with ThreadPoolExecutor(2) as pool:
        statuses = pool.map(lambda _: api.status("POST", "debug-profile", seconds=2), range(2))
        assert sorted(statuses) == [200, 409]


def test_a_profile_ends_with_its_client(cluster, tmp_path):
    (node,) = cluster.nodes
    command = cluster.cli_command("debug", "profile", tmp_path / "profile", "--duration", "60")
    with Process(command, tmp_path / "log"):
        wait_until(lambda: timers(node), "the profile to start")
    wait_until(lambda: not timers(node), "the profile to end", 40)


@pytest.mark.long
def test_a_stripped_program_needs_the_symbols_of_the_same_build(cluster, tmp_path):
    program, symbols = tmp_path / "martlet", Path(f"{MARTLET}.debug")
    run("strip", "-o", program, MARTLET)
    symbols = symbols if symbols.exists() else MARTLET

    def profile(file, *flags):
        command = cluster.cli_command("debug", "profile", tmp_path / file, "--duration", "1", *flags)
        with load(cluster):
            return run(program, *command[1:], check=False)

    run("clang", "-Wl,--build-id", "-x", "c", "-", "-o", tmp_path / "other", input="int main() {}")
    for file, flags in (("none", []), ("wrong", ["--symbols", tmp_path / "other"])):
        done = profile(file, *flags)
        assert done.returncode == 2 and "no function names" in done.stderr
        assert re.search(r" 0x\w+$", pprof("-top", tmp_path / file), re.M)
    (tmp_path / "cut").write_bytes((tmp_path / "other").read_bytes()[:100])
    for unusable in (program, tmp_path / "cut", tmp_path / "missing", tmp_path):
        done = profile("unsaved", "--symbols", unusable)
        assert done.returncode == 1 and "cannot read the symbols" in done.stderr
    (tmp_path / "martlet.debug").symlink_to(symbols)

    def names_the_event_loop():
        (tmp_path / "beside").unlink(missing_ok=True)
        assert profile("beside").returncode == 0
        return "SelectableEventLoop.run()" in pprof("-top", "-nodefraction=0", tmp_path / "beside")

    # An optimized node may yield only a few samples in a second.
    wait_until(names_the_event_loop, "a sample of the event loop")


@pytest.mark.long
def test_the_manuals_commands_and_a_stop_during_a_profile(make_cluster):
    cluster = make_cluster(1, flags=FLAGS)
    (node,) = cluster.nodes
    with load(cluster), Runbook(cluster, "docs/operations/diagnosis.md", "Profiles") as runbook:
        runbook.run("debug profile")
        assert "Martlet" in runbook.run("go tool pprof").stdout
    with ThreadPoolExecutor(1) as pool:
        pool.submit(AdminAPI(f"http://{node.http}").send, "POST", "/api/v1/debug-profile?seconds=60")
        wait_until(lambda: timers(node), "the profile to start")
        assert node.process.stop(timeout=45) == 0
