"""Shared fixtures. $MARTLET names the binary under test; the default is bin/martlet."""

import os
import re
import shutil
import signal
import uuid
from collections import Counter
from contextlib import ExitStack

import pytest

from harness import Cluster
from harness.java import Java
from harness.s3 import S3, WEED
from harness.tenants import Tenants

CRASH_SIGNALS = {signal.SIGABRT, signal.SIGBUS, signal.SIGILL, signal.SIGSEGV, signal.SIGTRAP}
# The modules that take long for their number of tests. Those that mostly wait alternate with the others.
SLOW_MODULES = """
    operator helm released_data kafka_clients backup tiered_storage terraform etcd_clients java_client
    cluster_size job_queues securing mirror etcd_upkeep cluster_commands mirror_store share_groups recover
    sdk_coordination demo encryption trash sdk_consumer
""".split()
_live_clusters = []


def _cluster_factory(request, folders):
    failures = request.session.testsfailed

    def clean_up(cluster):
        _live_clusters.remove(cluster)
        for node in cluster.nodes:
            crashed = node.process and -node.process.returncode in CRASH_SIGNALS
            assert not crashed, f"{node.name} crashed:\n{node.log[-6000:]}"
        if request.session.testsfailed == failures:
            shutil.rmtree(cluster.folder, ignore_errors=True)

    with ExitStack() as stack:

        def make(size=3, start=True, **options):
            cluster = Cluster(folders.mktemp("cluster"), size, **options)
            _live_clusters.append(cluster)
            stack.callback(clean_up, cluster)
            stack.enter_context(cluster)
            return cluster.start() if start else cluster

        yield make


@pytest.fixture
def make_cluster(request, tmp_path_factory):
    """A factory of clusters that last for one test. It takes `start` and the options of `Cluster`."""
    yield from _cluster_factory(request, tmp_path_factory)


@pytest.fixture(scope="module")
def make_module_cluster(request, tmp_path_factory):
    """Like `make_cluster`, for module-scoped fixtures."""
    yield from _cluster_factory(request, tmp_path_factory)


@pytest.fixture(scope="module")
def single(make_module_cluster):
    """One plaintext node, shared by the tests of a module."""
    return make_module_cluster(1)


@pytest.fixture(scope="module")
def secured(make_module_cluster):
    """Three nodes with TLS and authentication, shared by the tests of a module."""
    return make_module_cluster(3, secured=True)


@pytest.fixture(scope="module")
def degraded(make_module_cluster):
    """Like `secured`, with n3 killed and no longer listed as a broker."""
    cluster = make_module_cluster(3, secured=True)
    cluster.nodes[2].kill()
    for node in cluster.running:
        node.wait_ready()
    cluster.wait_for_brokers()
    return cluster


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    """Like `degraded`, with authentication required and helpers for tenants and their users."""
    return Tenants(make_module_cluster(3, secured=True, start=False)).degrade()


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    """An S3 server with TLS and authentication, shared by the tests of a module."""
    if not WEED:
        pytest.skip("SeaweedFS is not installed")
    folder = tmp_path_factory.mktemp("s3")
    with S3(folder) as server:
        yield server.wait_ready()
    shutil.rmtree(folder / "data", ignore_errors=True)


@pytest.fixture(scope="session")
def java(tmp_path_factory):
    return Java(tmp_path_factory.mktemp("classes"))


@pytest.fixture
def name(request):
    """A unique name that is valid for a topic, a group or a keyspace."""
    return re.sub("[^a-z0-9]+", "-", request.node.name.lower())[5:40] + "-" + uuid.uuid4().hex[:6]


def long_modules(folder):
    lines = (folder / "long-modules.txt").read_text().splitlines()
    names = [name for line in lines if not line.startswith("#") for name in line.split()[1:]]
    return {f"test_{name}.py" for name in names}


def start_slow_modules_first(items):
    """A slow module that started last would keep one worker busy while the others are idle."""
    counts = Counter(item.path for item in items)
    ranks = {f"test_{name}.py": rank for rank, name in enumerate(SLOW_MODULES)}
    items.sort(key=lambda item: (ranks.get(item.path.name, len(ranks)), -counts[item.path], item.path))


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    """Without -m, leave out the tests that carry one of the markers in pytest.ini."""
    modules = long_modules(config.rootpath)
    for item in items:
        if item.path.name in modules:
            item.add_marker("long")
    if not config.option.markexpr:
        slow = {"faults", "lifecycle", "released", "sanitized"}
        if os.environ.get("FULL_TESTS") != "1":
            slow.add("long")
        deselected = [item for item in items if any(mark.name in slow for mark in item.iter_markers())]
        config.hook.pytest_deselected(items=deselected)
        items[:] = [item for item in items if item not in deselected]
    start_slow_modules_first(items)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
    report = yield
    if report.failed:
        for cluster in _live_clusters:
            for node in cluster.nodes:
                report.sections.append((f"{node.folder}/log", "\n".join(node.log.splitlines()[-15:])))
    return report


def pytest_unconfigure(config):
    """End with the summary line that every check step prints."""
    if reporter := config.pluginmanager.get_plugin("terminalreporter"):

        def count(*outcomes):
            return sum(len(reporter.stats.get(outcome, [])) for outcome in outcomes)

        skipped = count("skipped", "xfailed")
        summary = f"{count('passed')} passed, {count('failed', 'error')} failed"
        reporter.write_line(summary + (f", {skipped} skipped" if skipped else ""))
