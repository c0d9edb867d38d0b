"""The cache under faults, with quotas and limits, and in the console."""

import itertools
import json
import os
import random
import signal
import ssl
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import partial

import pytest
import redis
from playwright.sync_api import expect

from harness import wait_until
from harness.admin import AdminAPI, console_url
from harness.cache import (
    UNAVAILABLE,
    RawConnection,
    add_listeners,
    cache_cli,
    client,
    connect,
    counted_losses,
    expect_losses,
    make_volatile,
    set_each,
    settle,
    valkey,
    with_cache,
)
from harness.cache_commands import clear, compare, random_commands
from harness.console import Console, chromium
from harness.wan import Link

pytestmark = pytest.mark.faults

SEEDS = int(os.environ.get("SEEDS", "10"))


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    flags = ["--shards", "2", "--usage-interval", "500ms"]
    tenants = with_cache(make_module_cluster(3, secured=True, start=False, flags=flags), volatile=True)
    set_prefix = partial(cache_cli, tenants.root, "prefix", "set", "--clearable")
    set_prefix("through:", "--mode", "write-through")
    set_prefix("back:", "--mode", "write-back", "--delay", "30ms")
    return tenants


def volatile_tenant(tenants, name):
    account = tenants.create_tenant(name)
    make_volatile(account)
    return account


def owner(account):
    """The node with the memory partition of a tenant that has no durable keys."""
    (name,) = (row["name"] for row in AdminAPI.of(account).get("cache")["nodes"] if row["partitions"])
    return next(node for node in account.cluster.nodes if node.name == name)


def tenant_on(tenants, node, name):
    accounts = (volatile_tenant(tenants, f"{name}{number}") for number in range(20))
    return next(account for account in accounts if owner(account) is node)


@contextmanager
def frozen(*nodes):
    for node in nodes:
        node.process.freeze()
    try:
        yield
    finally:
        for node in nodes:
            node.process.send_signal(signal.SIGCONT)


@pytest.mark.parametrize("seed", range(10, 10 + SEEDS))
def test_random_commands_get_valkeys_replies(tenants, tmp_path, seed):
    with (
        valkey(tmp_path) as server,
        RawConnection("127.0.0.1", server.port) as theirs,
        RawConnection.of(tenants.root, tenants.cluster.nodes[seed % 3]) as ours,
    ):
        for prefix, count in ((None, 5000), (b"through:%d:" % seed, 500), (b"back:%d:" % seed, 500)):
            for connection in (ours, theirs):
                connection.call("HELLO", 2 + seed % 2)
                clear(connection)
            compare(ours, theirs, random_commands(seed, count, prefix), batch=1 + seed * 37 % 300)


class History:
    """Each key has one writer, whose values increase. A read must not return less than was acknowledged."""

    def __init__(self, account):
        self.account = account
        self.keys = [f"{prefix}h{number}" for prefix in ("", "through:") for number in range(12)]
        self.acknowledged = dict.fromkeys(self.keys, 0)
        self.uncertain = set()
        self.hits = 0
        self.is_over = threading.Event()

    def _connections(self):
        return [client(self.account, node, socket_timeout=8) for node in self.account.cluster.nodes[:3]]

    def write(self, keys):
        connections = self._connections()
        for value in itertools.count(1):
            if self.is_over.wait(0.002):
                return
            key = random.choice(keys)
            self.uncertain.add((key, value))
            with suppress(*UNAVAILABLE):
                random.choice(connections).set(key, value)
                self.uncertain.remove((key, value))
                self.acknowledged[key] = value

    def read(self, index):
        connection = self._connections()[index]
        while not self.is_over.wait(0.01):
            floor = dict(self.acknowledged)
            with suppress(*UNAVAILABLE):
                for key, value in zip(self.keys, connection.mget(self.keys), strict=True):
                    if value is None:
                        assert not (floor[key] and key.startswith("through:")), f"{key} was lost"
                        continue
                    self.hits += 1
                    is_current = int(value) >= floor[key] or (key, int(value)) in self.uncertain
                    assert is_current, f"{key} returned to {value} after {floor[key]}"


def test_no_value_comes_back_under_faults(tenants):
    history = History(tenants.root)
    with ThreadPoolExecutor(6) as pool:
        clients = [pool.submit(history.write, history.keys[start::3]) for start in range(3)]
        clients += [pool.submit(history.read, index) for index in range(3)]
        try:
            for fault in ["freeze", "kill", "stop", "blink"] * 2:
                node = owner(tenants.admin)
                if fault in ("freeze", "blink"):
                    with frozen(node):
                        time.sleep(4 if fault == "freeze" else 1.3)
                else:
                    node.kill() if fault == "kill" else node.stop()
                    time.sleep(random.choice([0, 3]))
                    node.start()
                settle(tenants)
                wanted = history.hits + 500
                wait_until(
                    lambda wanted=wanted: history.hits > wanted or any(c.done() for c in clients), "reads"
                )
        finally:
            history.is_over.set()
        for each in clients:
            each.result()


def test_a_crash_loses_only_unflushed_writes(tenants):
    victim = tenants.cluster.nodes[2]
    account = tenant_on(tenants, victim, "crash")
    cache_cli(account, "prefix", "set", "through:", "--mode", "write-through")
    cache_cli(account, "prefix", "set", "back:", "--mode", "write-back", "--delay", "1m")
    cache = client(account)
    keys = {prefix: [f"{prefix}{number}" for number in range(50)] for prefix in ("", "through:", "back:")}
    cache.mset(dict.fromkeys(keys["back:"], "flushed"))
    for own in keys.values():
        set_each(cache, own, "latest")
    victim.kill()
    found = {p: set(wait_until(lambda p=p: cache.mget(keys[p]), ignore=UNAVAILABLE)) for p in keys}
    assert found == {"": {None}, "through:": {b"latest"}, "back:": {b"flushed"}}
    victim.start()
    settle(tenants)
    assert set(cache.mget(keys["back:"])) == found["back:"]


@pytest.mark.parametrize("event", ["restart", 1.3, 2.0])
def test_keys_outlive_a_restart_or_a_short_pause_of_each_node(tenants, event):
    """Each node owns some of the tenants, and gets some back when it returns."""
    accounts = [volatile_tenant(tenants, f"warm-{event}-{number}".replace(".", "")) for number in range(5)]
    values = {f"session:{number}": b"%d" % number * 100 for number in range(5000)}
    for cache in map(client, accounts):
        assert cache.mset(values) and cache.set("lock", 1, nx=True, ex=600) and cache.xadd("log", {"a": 1})

    def shares():
        return [node.metric("martlet_cache_partitions") for node in tenants.cluster.nodes]

    for node in tenants.cluster.nodes:
        if event == "restart":
            assert node.stop() == 0
            node.start()
        else:
            with frozen(node):
                time.sleep(event)
            # Its removal may still be on the way.
            time.sleep(1)
        wait_until(lambda: sum(shares()) == 256 and min(shares()) > 0, "the handovers to end")
        for cache in map(client, accounts):
            assert wait_until(partial(cache.mget, list(values)), ignore=UNAVAILABLE) == list(values.values())
            assert not cache.set("lock", 2, nx=True) and cache.ttl("lock") > 0 and cache.xlen("log") == 1


def fill(account, count):
    """Write that many volatile keys, and return a check that all of them are still there."""
    cache = client(account)
    for start in range(0, count, 5000):
        values = {f"key:{number}": b"x" * 100 for number in range(start, start + 5000)}
        wait_until(partial(cache.mset, values), ignore=UNAVAILABLE)

    def check():
        node = account.cluster.running[0]
        assert wait_until(lambda: [client(account, node).dbsize()], ignore=UNAVAILABLE) == [count]
        client(account, node).flushall()

    return check


def serves_all(nodes):
    shares = [node.metric("martlet_cache_partitions") for node in nodes]
    return sum(shares) == 256 and min(shares) > 0


@pytest.fixture
def whole(tenants):
    """The cluster's nodes, which all serve before and after the test."""
    nodes = tenants.cluster.nodes
    wait_until(partial(serves_all, nodes), "the handovers to end")
    yield nodes
    for node in nodes:
        if node not in tenants.cluster.running:
            node.start()
    wait_until(partial(serves_all, nodes), "the handovers to end")


def test_a_node_that_stops_without_a_lease_hands_its_keys_over(tenants, whole):
    leaver, *others = whole
    check = fill(tenant_on(tenants, leaver, "unleased"), 5000)
    with frozen(*others):
        wait_until(lambda: leaver.metric("martlet_cache_partitions") == 0, "the lease to expire")
        leaver.process.send_signal(signal.SIGTERM)
        time.sleep(2)
    assert leaver.process.wait(60) == 0
    check()


@contextmanager
def pause_in_handover(heirs, paused=None):
    """Once the block's change has brought the first keys to an heir, pause that or another node for 5 s."""
    before = {node.name: node.metric("martlet_cache_keys") for node in heirs}
    yield
    heir, *_ = wait_until(
        lambda: [node for node in heirs if node.metric("martlet_cache_keys") > before[node.name] + 500],
        "the first keys",
        interval=0.005,
    )
    # A sender may have ended, so nothing waits for the signal's effect.
    process = (paused or heir).process
    process.send_signal(signal.SIGSTOP)
    time.sleep(5)
    process.send_signal(signal.SIGCONT)


@pytest.mark.parametrize("slow", ["sender", "leader", "receiver"])
def test_a_stop_waits_for_a_node_that_pauses_in_the_handover(tenants, whole, slow):
    leaver, *others = whole
    check = fill(tenant_on(tenants, leaver, f"slow-{slow}"), 100_000)
    leader = leaver if slow == "leader" else others[0]
    tenants.root.cli("cluster", "transfer-leader", leader.name, node=leader)
    with pause_in_handover(others, None if slow == "receiver" else leaver):
        leaver.process.send_signal(signal.SIGTERM)
    assert leaver.process.wait(60) == 0
    check()


def test_a_join_waits_for_a_node_that_pauses_in_the_handover(make_cluster):
    tenants = with_cache(make_cluster(3, secured=True, start=False), volatile=True)
    joiner, *others = tenants.cluster.nodes
    assert joiner.stop() == 0
    wait_until(partial(serves_all, others), "the handovers to end")
    # These tenants are spread so evenly that some move to any node that joins.
    checks = [fill(volatile_tenant(tenants, f"joined{number}"), 15_000) for number in range(8)]
    joiner.start(wait=False)
    wait_until(
        lambda: joiner.metric("martlet_cache_keys") > 500, "keys", ignore=(OSError, KeyError), interval=0.005
    )
    with frozen(joiner):
        time.sleep(5)
    settle(tenants)
    for check in checks:
        check()


def test_a_removal_waits_for_a_node_that_pauses_in_the_handover(make_cluster):
    tenants = with_cache(make_cluster(4, secured=True, start=False), volatile=True)
    *others, leaver = tenants.cluster.nodes
    wait_until(partial(serves_all, tenants.cluster.nodes), "the handovers to end")
    check = fill(tenant_on(tenants, leaver, "removed"), 100_000)
    with ThreadPoolExecutor(1) as pool, pause_in_handover(others, leaver):
        removal = pool.submit(tenants.root.cli, "cluster", "remove", leaver.name, "--yes", node=others[0])
    removal.result()
    leaver.process.wait(60)
    check()


def test_two_nodes_that_stop_at_once_leave_their_keys_to_the_third(tenants, whole):
    leavers = whole[:2]
    checks = [fill(tenant_on(tenants, node, f"both-{node.name}-"), 20_000) for node in leavers]
    for node in leavers:
        node.process.send_signal(signal.SIGTERM)
    assert [node.process.wait(60) for node in leavers] == [0, 0]
    for node in leavers:
        node.start()
    for check in checks:
        check()


def test_a_node_without_a_majority_stops_serving(tenants):
    first, *others = tenants.cluster.nodes
    keys = [f"alone{number}" for number in range(30)]
    with RawConnection.of(tenants.root, first) as connection:
        connection.pipeline([["SET", key, 1] for key in keys])
        with frozen(*others):
            wait_until(lambda: first.metric("martlet_cache_partitions") == 0, "the lease to expire")
            replies = connection.pipeline([["GET", key] for key in keys])
            assert all(text.startswith(b"CLUSTERDOWN") for _, text in replies)
    settle(tenants)


def test_a_stall_that_suspends_the_majority_loses_no_keys(tenants):
    """With one node down, no other can take over from a frozen one, whether that leads or follows."""
    cluster, keys = tenants.cluster, [f"stall{number}" for number in range(60)]
    cluster.nodes[2].stop()
    settle(tenants)
    cache = client(tenants.root)
    cache.mset(dict.fromkeys(keys, "kept"))
    for node in cluster.running * 2:
        with frozen(node):
            time.sleep(4)
        settle(tenants)
        assert cache.mget(keys) == [b"kept"] * len(keys), node
    cluster.nodes[2].start()
    settle(tenants)


def with_inbound_link(cluster, node, link):
    """Start a cluster in which a node's peers reach it through a link."""
    proxy = f"{cluster.host}:{link.forward(node.ports['peer'])}"
    node.flags += ["--peer-advertised", proxy]
    for each in cluster.nodes:
        each.membership = [word.replace(node.peer, proxy) for word in each.membership]
    return with_cache(cluster, volatile=True)


def test_a_node_that_sends_but_receives_nothing_loses_its_partitions(make_cluster):
    cluster = make_cluster(3, secured=True, start=False)
    first, _, deaf = cluster.nodes
    with Link(round_trip=0) as inbound:
        tenants = with_inbound_link(cluster, deaf, inbound)
        account = tenant_on(tenants, deaf, "deaf")
        cache, keys = client(account, first), [f"key{number}" for number in range(60)]
        cache.mset(dict.fromkeys(keys, "old"))

        inbound.stall()
        wait_until(lambda: cache.mset(dict.fromkeys(keys, "new")), "a takeover", 30, UNAVAILABLE)
        assert cache.mget(keys) == [b"new"] * len(keys)
        assert deaf.metric("martlet_cache_partitions") == 0

        inbound.restore()
        settle(tenants)
        assert client(account, deaf).mget(keys) == [b"new"] * len(keys)


def test_lost_writes_are_counted_if_their_keys_change_before_the_node_learns_of_its_removal(make_cluster):
    cluster = make_cluster(3, secured=True, start=False)
    first, second, deaf = cluster.nodes
    with Link(round_trip=0) as inbound:
        tenants = with_inbound_link(cluster, deaf, inbound)
        # If the frozen node led the control group, the metadata arrives an election after the keys.
        for attempt, (leader, other) in enumerate([(first, second), (second, first)] * 2):
            account = tenant_on(tenants, deaf, f"deaf{attempt}-")
            cache_cli(account, "prefix", "set", "back:", "--mode", "write-back", "--delay", "1m")
            cache, earlier = client(account, leader), counted_losses(cluster)
            keys = [f"back:{attempt}:{number}" for number in range(60)]
            set_each(cache, keys, "acknowledged")
            inbound.stall()
            lost = wait_until(partial(cache.mget, keys), "a takeover", ignore=UNAVAILABLE).count(None)
            assert lost > 0
            wait_until(partial(cache.mset, dict.fromkeys(keys, "new")), "a write", ignore=UNAVAILABLE)
            tenants.root.cli("cluster", "transfer-leader", leader.name, node=leader)
            with frozen(other):
                inbound.restore()
                wait_until(lambda: deaf.metric("martlet_cache_unflushed_keys") == 0, "the writes to go")
            expect_losses(cluster, earlier + lost)
            settle(tenants)


def test_the_writes_of_a_deleted_tenant_are_not_counted_as_lost(tenants):
    account, cluster = tenants.create_tenant("deleted"), tenants.cluster
    cache_cli(account, "prefix", "set", "back:", "--mode", "write-back", "--delay", "1m")
    set_each(client(account), [f"back:{number}" for number in range(60)], 1)
    earlier = counted_losses(cluster)
    tenants.admin.cli("tenant", "delete", "deleted", "--yes")
    # Nothing shows when the nodes have closed the prefix.
    time.sleep(8)
    assert counted_losses(cluster) == earlier


def test_a_keyspace_that_goes_away(tenants):
    account = tenants.create_tenant("gone")
    account.cli("keyspace", "create", "extra")
    cache_cli(account, "prefix", "set", "x:", "--mode", "write-through", "--keyspace", "extra")
    for words, problem in (
        (("y:", "--keyspace", "absent"), "absent"),
        (("y:", "--keyspace", "__martlet_cache"), "can back a prefix"),
        (("_",), "__martlet_cache_fence"),
    ):
        assert (
            problem in cache_cli(account, "prefix", "set", *words, "--mode", "write-back", check=False).stderr
        )
    with RawConnection.of(account) as connection:
        replies = connection.pipeline(
            [["SET", "x:{a}big", b"x" * 2_000_000], ["SET", "x:{a}", 1], ["GET", "x:{a}"]]
        )
        assert [kind for kind, _ in replies] == ["-", "+", "$"]
        assert connection.call("MSET", *itertools.chain(*((f"x:{n}", n) for n in range(1000)))) == (
            "+",
            b"OK",
        )
        assert connection.call("SET", "x:brief", 1, "PX", 100) == ("+", b"OK")
        etcd = account.etcd(keyspace="extra")
        wait_until(lambda: etcd.get(b"x:brief") is None, "the lease to expire")
        assert "backs the cache prefix" in account.cli("keyspace", "drop", "extra", check=False).stderr
        for verb in ("create", "drop"):
            account.cli("keyspace", verb, "empty")
        account.cli(
            "trash", "restore", "empty", "--as=extra", "--rename-existing=former", "--accept=stored-revisions"
        )
        wait_until(lambda: connection.call("GET", "x:{a}") == ("$", b"-1"), "the new keyspace")


def test_a_delayed_write_outlives_the_expiry_of_the_value_that_it_replaces(tenants):
    account = tenants.create_tenant("sliding")
    cache, etcd = client(account), account.etcd()
    cache_cli(account, "prefix", "set", "s:", "--mode", "write-through")
    cache.set("s:session", "old", ex=5)
    cache_cli(account, "prefix", "set", "s:", "--mode", "write-back", "--delay", "1m")
    cache.set("s:session", "new", ex=600)
    wait_until(lambda: etcd.get(b"s:session") is None, "the lease to expire")
    assert cache.get("s:session") == b"new"
    cache_cli(account, "prefix", "set", "s:", "--mode", "volatile")
    assert etcd.get(b"s:session") == b"new"


@pytest.mark.parametrize("mode", ["write-through", "write-back"])
def test_values_near_the_request_limit(tenants, mode):
    account, limit = tenants.create_tenant(mode), 1536 << 10
    cache, etcd, large = client(account), account.etcd(), b"x" * (limit - 500)
    cache_cli(account, "prefix", "set", "x:", "--mode", mode)
    etcd.put(b"x:large", large)
    assert cache.strlen("x:large") == len(large)
    # A flush would have this key twice.
    with pytest.raises(redis.ResponseError, match="large"):
        cache.set("x:" + "k" * 4000, b"x" * (limit - 6000), nx=True)
    assert cache.set("x:small", 1)
    cache_cli(account, "prefix", "set", "x:", "--mode", "volatile")
    assert etcd.get(b"x:large") == large and etcd.get(b"x:small") == b"1"


def test_quotas_usage_and_the_audit_log(tenants):
    account = tenants.create_tenant("limited", "--quota", "request-rate=50", "--quota", "connections=1")
    with RawConnection.of(account) as connection:
        assert connection.pipeline([["SET", "a", b"x" * 1000]] * 150) == [("+", b"OK")] * 150
        with pytest.raises(redis.ConnectionError, match="max number of clients"):
            client(account).ping()

    def usage(column):
        rows = json.loads(tenants.admin.cli("tenant", "usage", "limited", "-o", "json", role="kafka").stdout)
        return sum(row[column] for row in rows)

    wait_until(lambda: usage("bytes_in") >= 150_000 and usage("throttled_requests") > 0, "the usage")
    with pytest.raises(redis.exceptions.NoPermissionError):
        client(tenants.create_user("mallory")).get("secret-session-id")
    log = wait_until(
        lambda: (
            "cache key" in (text := tenants.admin.cli("audit", "list", "-o", "json", role="kafka").stdout)
            and text
        ),
        "the audit record",
    )
    assert '"resp"' in log and "secret-session-id" not in log


def test_large_and_malformed_input(tenants):
    cache, value = client(tenants.root), os.urandom(3 << 20)
    keys = [f"big{number}" for number in range(6)]
    assert cache.mset(dict.fromkeys(keys, value)) and cache.mget(keys) == [value] * 6
    with pytest.raises(redis.ResponseError, match="read less"):
        cache.mget(keys * 6)
    # redis-py sends a whole pipeline before it reads.
    pipeline = cache.pipeline(transaction=False)
    for _ in range(400):
        pipeline.echo(value[:60_000])
    assert pipeline.execute() == [value[:60_000]] * 400
    for sent, reply in (
        (b"PING\r\n*1\r\n:1\r\n", b"+PONG\r\n-ERR Protocol error"),
        (b"POST / HTTP/1.1\r\nPING\r\n", b"-ERR Protocol error"),
    ):
        with RawConnection.of(tenants.root) as connection:
            connection.socket.sendall(sent)
            assert connection.file.read().partition(b":")[0] == reply
    cache.flushdb()


def test_a_pipeline_beyond_the_backlog_ends_instead_of_hanging(tenants):
    with RawConnection.of(tenants.root) as connection, pytest.raises((ConnectionError, ssl.SSLError)):
        connection.send([["ECHO", bytes(1 << 20)]] * 160)


def test_members_come_and_go_in_an_open_cluster(make_cluster):
    """n1 holds no partitions, and n3 is replaced."""
    cluster = make_cluster(3, start=False, flags=["--admin-api", "anonymous"])
    for node in cluster.nodes[1:]:
        add_listeners(node)
    cluster.start()
    make_volatile(cluster.nodes[0])
    api, cache = (
        AdminAPI(f"http://{cluster.nodes[0].http}"),
        connect("127.0.0.1", cluster.nodes[1].ports["resp"]),
    )

    def wait_for(*names):
        wait_until(
            lambda: tuple(row["name"] for row in api.get("cache")["nodes"]) == names, names, ignore=Exception
        )

    wait_for("n2", "n3")
    api.put("cache/prefix", {"mode": "write-back", "keyspace": "default", "delay_ms": 60_000}, prefix="back:")
    values = {f"back:{number}": b"%d" % number for number in range(100)}
    assert all(cache.set(key, value) for key, value in values.items())
    new = cluster.new_node()
    add_listeners(new)
    cluster.replace(cluster.nodes[2], new=new)
    wait_for("n2", "n4")
    assert api.get("cache/key", key="back:7")["value"]["data"] == "7"
    assert cache.mget(list(values)) == list(values.values())

    with RawConnection("127.0.0.1", new.ports["resp"]) as connection:
        connection.send([["INCR", f"half{number}"] for number in range(20)])
        connection.socket.shutdown(1)
        assert connection.file.read() == b":1\r\n" * 20
    cluster.etcdctl("user", "add", "root:secret")
    cluster.etcdctl("user", "grant-role", "root", "root")
    cluster.etcdctl("auth", "enable")
    with RawConnection("127.0.0.1", new.ports["resp"]) as connection:
        wait_until(lambda: connection.call("GET", "back:7")[0] == "-", "the keyspace to exclude the cache")


def test_the_console(tenants):
    account = volatile_tenant(tenants, "web")
    client(account).hset("profile", mapping={"name": "Ada"})
    with chromium() as browser, Console(browser, console_url(tenants.cluster.nodes[0])) as console:
        console.open("/cache")
        console.log_in(account)
        expect(console.column("Nodes", 1)).to_have_text(["n1", "n2", "n3"])
        console.click("Set a prefix")
        console.submit({"Prefix": "user:", "Mode": "write-back", "Delay": "500"})
        console.confirm({"Accept these effects": True})
        expect(console.column("Prefixes", 2)).to_have_text(["volatile", "write-back"])
        assert not console.accessibility_violations()
        console.click("Remove user:")
        console.confirm()
        console.follow("profile")
        expect(console.column("Fields", 2)).to_have_text(["Ada"])
        console.click("Delete key")
        console.confirm()
        expect(console.stat("Keys")).to_have_text("0")


def test_memory_that_one_shard_wrote_is_returned_when_another_evicts_it(make_cluster):
    cluster = make_cluster(1, start=False, flags=["--shards", "3", "--cache-memory", "32MiB"])
    cluster.nodes[0].flags += ["--cache-eviction", "lru", "--admin-api", "anonymous"]
    node = cluster.nodes[0]
    add_listeners(node)
    cluster.start()
    make_volatile(node)
    caches = [connect("127.0.0.1", node.ports["resp"]) for _ in range(3)]
    for cache in caches:
        wait_until(cache.flushdb, "the cache", ignore=UNAVAILABLE)
    idle, numbers = node.metric("process_resident_memory_bytes"), itertools.count()

    def write(cache, batches):
        for _ in range(batches):
            cache.mset({f"k{next(numbers)}": b"x" * 8000 for _ in range(50)})
        return node.metric("process_resident_memory_bytes") - idle

    # A heap that kept its pages would add the whole limit.
    for cache in caches:
        write(cache, 250)
        wait_until(lambda cache=cache: write(cache, 10) < 1.4 * (32 << 20), "the memory to be returned", 15)
