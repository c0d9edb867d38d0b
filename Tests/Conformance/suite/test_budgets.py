"""One tenant exhausts each budget in turn, while other tenants, probes and admins are still served.

Each exhaust_*.py has ROWS: context managers that take a `Site`, keep one budget exhausted, and may yield a
further check of the other tenant. Its optional `prepare(node)` adds flags before the node starts.
"""

import importlib
import itertools
import json
import os
import re
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path

import grpc
import h2.settings
import pytest

from budget_site import DESCRIPTORS, MEMORY, Site
from exhaust_counts import configure_groups
from exhaust_ports import (
    POLICY_VIOLATION,
    WATCH,
    PausedClient,
    fetch_body,
    init_producer,
    settled,
    watch_request,
)
from harness import create_topic, wait_until
from harness.admin import AdminAPI, APIError, with_admin_api
from harness.batch_admin import bulky_topic, errors, read_acl
from harness.diagnosis import wait_for_check
from harness.raw_produce import produce_once
from harness.tenants import Tenants

MODULES = [importlib.import_module(file.stem) for file in sorted(Path(__file__).parent.glob("exhaust_*.py"))]
SHORT = {"etcd-requests", "etcd-responses", "etcd-watches", "fetch-sessions"}
ROWS = [
    pytest.param(module, row, id=name, marks=() if name in SHORT else pytest.mark.long)
    for module in MODULES
    for name, row in module.ROWS.items()
]
FLAGS = ["--memory", f"{MEMORY >> 20}MiB", "--shards", "2"]
LARGE = bytes(900_000)
# What the health check names for the rows that keep their share of memory full.
FINDINGS = {
    "etcd-watches": "etcd calls and watches",
    "kafka-requests-in-progress": "Kafka requests in progress",
    "groups": "a coordinator's groups",
    "transactional-ids": "a coordinator's groups",
    "acl-bytes": "ACLs",
    "topic-setting-bytes": "topic settings",
    "http-bodies": "HTTP bodies",
}


@pytest.fixture(scope="module")
def make_site(make_module_cluster):
    """The rows of one module share a node."""
    started = {}

    def make(module):
        if module not in started:
            cluster = make_module_cluster(1, secured=True, start=False, flags=FLAGS)
            cluster.nodes[0].wrapper = ["sh", "-c", f'ulimit -n {DESCRIPTORS} && exec "$@"', "sh"]
            getattr(module, "prepare", lambda _: None)(cluster.nodes[0])
            tenants = with_admin_api(cluster)
            other = tenants.create_tenant("other")
            create_topic(other, "t")
            started[module] = tenants, other
        tenants, other = started[module]
        hog = tenants.create_tenant(f"hog-{uuid.uuid4().hex[:8]}")
        return Site(tenants, tenants.cluster, tenants.cluster.nodes[0], hog, other)

    return make


def open_watch(client, key):
    stream = client.watch.Watch(iter([watch_request(key)]))
    assert not next(stream).canceled
    return stream


def check_keys(client):
    stream = open_watch(client, b"key")
    for value in (b"small", LARGE):
        client.put(b"key", value)
        assert client.get(b"key") == value == next(stream).events[0].kv.value


def anonymous_memory(node):
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(r"RssAnon:\s*(\d+)", status)[1]) << 10


@pytest.mark.parametrize(("module", "exhaust"), ROWS)
def test_an_exhausted_share_hurts_only_its_tenant(make_site, module, exhaust, request):
    site = make_site(module)
    with exhaust(site) as check:
        if finding := FINDINGS.get(request.node.callspec.id):
            wait_until(lambda: finding in json.dumps(AdminAPI.of(site.hog).get("health")), finding)
        with site.other.etcd() as client:
            check_keys(client)
        with site.other.raw_kafka() as connection:
            assert produce_once(connection, "t", b"a record") == 0
            assert b"a record" in connection.call_bytes(1, 7, fetch_body(-1))
        if check:
            check()
        assert site.node.get("/livez")[0] == 200
        assert anonymous_memory(site.node) < getattr(module, "MEMORY", MEMORY)
        site.tenants.root.cli("tenant", "suspend", site.hog.login.split("/")[0])


@pytest.fixture(scope="module")
def sole(make_module_cluster):
    return make_module_cluster(1, flags=FLAGS)


def test_prompt_watchers_get_events_that_exceed_the_budget_together(sole):
    check_fan_out([sole.etcd() for _ in range(4)])


@pytest.mark.long
def test_forwarded_watchers_get_events_that_exceed_the_budget_together(make_cluster):
    cluster = make_cluster(4, flags=FLAGS)
    create = ("keyspace", "create", "far", "--replicas", "3")
    wait_until(lambda: cluster.cli(*create), "placement", ignore=AssertionError)
    listed = json.loads(cluster.cli("keyspace", "list", "-o", "json").stdout)
    (replicas,) = (keyspace["replicas"] for keyspace in listed if keyspace["name"] == "far")
    (origin,) = (node for node in cluster.nodes if node.name not in replicas)
    client = cluster.etcd(origin, "far")
    wait_until(lambda: client.put(b"ready", b""), "a leader", ignore=grpc.RpcError)
    keyspace = [("martlet-keyspace", "far")]
    with closing(PausedClient(cluster.host, origin.ports["etcd"], metadata=keyspace)) as paused:
        paused.watch(b"wide", 60)
        check_fan_out([client] * 4)
        assert not paused.sync()
    # Their flow-control windows exceed the budget together, and the events are too small to be shared.
    with closing(PausedClient(cluster.host, origin.ports["etcd"], metadata=keyspace)) as paused:
        paused.watch(b"small", 300)
        stream = open_watch(client, b"small")
        for number in range(70):
            client.put(b"small", b"%04d" % number * 900)
            assert next(stream).events[0].kv.version == number + 1
        paused.http.update_settings({h2.settings.SettingCodes.INITIAL_WINDOW_SIZE: 1 << 20})
        paused.http.increment_flow_control_window(1 << 30)
        wait_until(lambda: paused.sync() or paused.received > 300 * 70 * 3600, "the events", timeout=120)
        assert not paused.errors


@pytest.mark.long
def test_forwarded_watchers_of_many_keyspaces_are_not_called_slow(make_cluster):
    """Each keyspace has a link of its own, and together they deliver twice what the origin may hold."""
    cluster = make_cluster(4, start=False, flags=["--region", "far", "--memory", "4GiB"])
    holder, *_, origin = cluster.nodes
    holder.flags += ["--admin-api", "anonymous"]
    origin.flags = ["--region", "near", "--memory", "128MiB"]
    cluster.start()
    names, request = [f"k{number}" for number in range(24)], watch_request(b"k")
    request.create_request.start_revision = 1
    api = AdminAPI(f"http://{holder.http}")
    for name in names:
        keyspace = {"name": name, "replicas": 3, "regions": ["far"]}
        wait_until(partial(api.post, "keyspaces", keyspace), "placement", ignore=APIError)
        cluster.etcd(holder, name).put(b"k", os.urandom(1_400_000))
    with closing(PausedClient(cluster.host, origin.ports["etcd"])) as client:
        headers = client.headers
        for name in names:
            client.headers = [*headers, ("martlet-keyspace", name)]
            client.call(WATCH, request.SerializeToString())
        # The client is late, but by less than the five seconds that make it slow.
        client.sync()
        time.sleep(2)
        client.http.update_settings({h2.settings.SettingCodes.INITIAL_WINDOW_SIZE: 1 << 24})
        client.http.increment_flow_control_window(1 << 30)
        wait_until(lambda: client.sync() or client.received > 24 * 1_400_000, "the events", interval=0)
        assert not client.errors


@pytest.mark.long
def test_one_coordinators_transactional_ids_fit_a_sixteenth_of_a_listing(make_cluster):
    """A coordinator is chosen by the low four bits of each byte, which "a" and "q" have in common."""
    names = ("".join(letters) for letters in itertools.product("aq", repeat=10))
    # With less memory, the coordinator's budget would be reached first.
    with make_cluster(1, flags=["--memory", "4GiB"]).raw_kafka() as connection:
        assert settled(lambda *_: init_producer(connection, "a" * 10, 32_000), connection, 0) == 0
        codes = [init_producer(connection, name, 32_000) for name in itertools.islice(names, 530)]
    assert codes == [0] * 521 + [POLICY_VIOLATION] * 9


@pytest.mark.long
def test_a_sole_tenants_metadata_follows_the_memory(make_cluster):
    cluster = make_cluster(1, secured=True, start=False, flags=["--memory", "128MiB"])
    root = Tenants(cluster).root
    with root.raw_kafka() as kafka:
        ways = {
            "topic settings": lambda names: errors(root, "create_topics", list(map(bulky_topic, names[:10]))),
            "group settings": lambda names: configure_groups(kafka, [n.ljust(1_000, "x") for n in names]),
            "ACLs": lambda names: errors(
                root, "create_acls", [read_acl(n.ljust(512, "x"), "GROUP", "b" * 255) for n in names]
            ),
        }
        for use, add in ways.items():
            batches = ([f"n{batch}-{index}" for index in range(400)] for batch in range(15))
            assert any(f"bytes of {use}; delete some" in str(add(names)) for names in batches)
            wait_for_check(root, "memory", "warning", use)
    create_topic(root, "plain", config={"retention.ms": "60000"})


def check_fan_out(clients):
    streams = [open_watch(client, b"wide") for client in clients * 20]
    with ThreadPoolExecutor(len(streams)) as pool:
        values = pool.map(lambda stream: [next(stream).events[0].kv.value for _ in range(2)], streams)
        clients[0].put(b"wide", LARGE)
        clients[0].put(b"wide", b"last")
        assert all(each == [LARGE, b"last"] for each in values)


@pytest.mark.parametrize("count", [1, pytest.param(50, marks=pytest.mark.long)])
def test_paused_watchers_do_not_fail_their_own_tenant(sole, count):
    """One is merely paused. Many fill the budget together, and are disconnected."""
    client, port = sole.etcd(), sole.nodes[0].ports["etcd"]
    with ExitStack() as stack:
        for _ in range(count):
            stack.enter_context(closing(PausedClient(sole.host, port))).watch(b"busy", 200 // count)
        client.put(b"busy", LARGE)
        check_keys(client)
