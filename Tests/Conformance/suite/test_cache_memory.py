"""Whatever many Redis clients send or ask for at once, no node's peak exceeds --memory by more than 15 %.

The flooded node forwards to the keys' home, unless a row says otherwise. Clients that keep up must be served
without an error. Those that stall may be disconnected, and must not keep others from being served.
"""

import os
import select
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from threading import Barrier

import pytest

from harness import wait_until
from harness.admin import AdminAPI
from harness.cache import RawConnection, add_listeners
from test_key_memory import OPEN_API, status_mib

MEMORY_MIB = 128
MIB = 1 << 20
LARGE, PART = os.urandom(4 * MIB), os.urandom(MIB // 16)
LARGEST = os.urandom(5 * MIB - 100)
OK = ("+", b"OK")
RULES = {
    "v:": {"mode": "volatile"},
    "s:": {"mode": "durable", "partitions": 6},
    "b:": {"mode": "write-through", "keyspace": "default", "compact": True},
}
SPLIT_KEYS = [f"s:part{number}" for number in range(48)]
COPY_SCRIPT = "return redis.call('GET', KEYS[1])"


class Site:
    """Three small nodes with large keys of each kind."""

    def __init__(self, cluster):
        self.nodes = cluster.nodes
        api = AdminAPI(f"http://{self.nodes[0].http}")
        for prefix, rule in RULES.items():
            wait_until(
                lambda prefix=prefix, rule=rule: (
                    api.status("PUT", "cache/prefix", rule, prefix=prefix) == 200
                ),
                f"the rule {prefix}",
                ignore=OSError,
            )
        commands = [["SET", "large", LARGE], ["RPUSH", "list", *[PART] * 32]]
        commands += [["SET", key, PART] for key in SPLIT_KEYS]
        commands += [["SET", "b:large", LARGE[:MIB]]]
        commands += [["SET", f"name:{number}:" + "n" * 8_000, 1] for number in range(200)]
        with self.connect(self.nodes[0]) as connection:
            assert all(kind != "-" for kind, _ in connection.pipeline(commands))
            self.dump = connection.call("DUMP", "list")[1]

    def store_volatile_keys(self):
        """A node that a busy machine has paused loses them, which must not fail the following tests."""
        commands = [["SET", "v:large", LARGE], ["DEL", "v:list"], ["RPUSH", "v:list", *[PART] * 32]]
        with self.connect(self.nodes[0]) as connection:
            assert all(kind != "-" for kind, _ in connection.pipeline(commands))

    def connect(self, node):
        return RawConnection(node.cluster.host, node.ports["resp"])

    def pick(self, key, forwards):
        """A node that forwards commands on the key, or one that does not."""
        for node in self.nodes:
            with self.connect(node) as connection:
                before = node.metric("martlet_cache_forwarded_operations_total")
                connection.call("EXISTS", key)
                if (node.metric("martlet_cache_forwarded_operations_total") > before) == forwards:
                    return node
        raise AssertionError(f"no node for {key}")

    def check_peaks(self):
        peaks = [status_mib(node, "VmHWM") - status_mib(node, "RssFile") for node in self.nodes]
        print(f"peak memory {peaks}")
        assert max(peaks) <= 1.15 * MEMORY_MIB


@pytest.fixture(scope="module")
def nodes(make_module_cluster):
    cluster = make_module_cluster(3, start=False, flags=[*OPEN_API, "--memory", f"{MEMORY_MIB}MiB"])
    for node in cluster.nodes:
        add_listeners(node)
    cluster.start()
    return Site(cluster)


@pytest.fixture
def site(nodes):
    nodes.store_volatile_keys()
    for node in nodes.nodes:
        Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")
    yield nodes
    nodes.check_peaks()


def transaction(*commands):
    return [["MULTI"], *commands, ["EXEC"]]


# The key that selects the node, the commands of each client, and the least size of their replies.
SERVED = {
    "durable write": ("large", lambda _: [["SET", "written", LARGE[:MIB]]], 0),
    "split write": ("s:0", lambda _: [["SET", f"s:{number}", LARGE[: MIB // 4]] for number in range(4)], 0),
    "volatile write": ("v:large", lambda _: [["SET", "v:written", LARGE[: 2 * MIB]]], 0),
    "backed write": ("v:large", lambda _: [["SET", "b:written", PART * 4]], 0),
    "padding": ("s:0", lambda _: [["SETRANGE", "s:padded", MIB, "x"], ["DEL", "s:padded"]], 0),
    "transaction": ("v:large", lambda _: transaction(*[["SET", "v:written", PART]] * 32), 0),
    "restore": ("v:large", lambda site: [["RESTORE", "v:written", 0, site.dump, "REPLACE"]], 0),
    "durable read": ("large", lambda _: [["GET", "large"]], 4 * MIB),
    "volatile read": ("v:large", lambda _: [["GET", "v:large"]], 4 * MIB),
    "backed read": ("v:large", lambda _: [["GET", "b:large"]], MIB),
    "split read": ("s:0", lambda _: [["MGET", *SPLIT_KEYS]], 3 * MIB),
    "volatile write that reads": ("v:large", lambda _: [["GETEX", "v:large", "PERSIST"]], 4 * MIB),
    "receipt": ("large", lambda _: transaction(["INCR", "count"], ["GETRANGE", "large", 1, MIB]), MIB),
    "dump": ("large", lambda _: [["DUMP", "list"]], 2 * MIB),
    "sort": ("v:large", lambda _: [["SORT", "v:list", "ALPHA"]], 2 * MIB),
    "keys": ("large", lambda _: [["KEYS", "name:*"]], 1_600_000),
    "script": ("large", lambda _: [["EVAL", COPY_SCRIPT, 1, "s:part0"]] * 16, MIB),
    "echo": ("large", lambda _: [["ECHO", LARGE]], 4 * MIB),
}
SHORT = ["durable write", "durable read", "volatile read", "transaction", "split read"]


def size_of(reply):
    kind, content = reply
    assert kind != "-", content
    return sum(map(size_of, content)) if isinstance(content, list) else len(content)


def flood(site, name, forwards, clients, repeats):
    key, make_commands, least = SERVED[name]
    node, commands = site.pick(key, forwards), make_commands(site)

    def run(_):
        with site.connect(node) as connection:
            for _ in range(repeats):
                assert sum(map(size_of, connection.pipeline(commands))) >= least

    with ThreadPoolExecutor(clients) as pool:
        list(pool.map(run, range(clients)))


@pytest.mark.parametrize("name", SHORT)
def test_clients_that_keep_up_are_served(site, name):
    flood(site, name, forwards=True, clients=48, repeats=1)


@pytest.mark.long
@pytest.mark.parametrize("forwards", [True, False], ids=["forwarded", "at home"])
@pytest.mark.parametrize("name", SERVED)
def test_many_clients_that_keep_up_are_served(site, name, forwards):
    flood(site, name, forwards, clients=120, repeats=2)


@pytest.mark.long
@pytest.mark.parametrize("prefix", ["", "s:", "b:"], ids=["durable", "split", "backed"])
def test_clients_use_more_data_than_fits(site, prefix):
    def write_and_read(number):
        key = f"{prefix}own{number}"
        with site.connect(site.nodes[number % 3]) as connection:
            assert connection.call("SET", key, LARGE[:MIB]) == OK
            written.wait(60)
            assert connection.call("GET", key) == ("$", LARGE[:MIB])
            assert connection.call("DEL", key) == (":", b"1")

    written = Barrier(200)
    with ThreadPoolExecutor(written.parties) as pool:
        list(pool.map(write_and_read, range(written.parties)))


def encode(*words):
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


# The key that selects the node, and what each client sends before it stalls.
STALLED = {
    "volatile read": ("v:large", encode(b"GET", b"v:large") * 4),
    "durable read": ("large", encode(b"GET", b"large") * 4),
    "write that reads": ("v:large", encode(b"GETEX", b"v:large", b"PERSIST") * 4),
    "incomplete request": ("large", encode(b"SET", b"never", LARGE[: MIB - 100])[:-10]),
    "open transaction": ("large", encode(b"MULTI") + encode(b"SET", b"never", PART) * 15),
    "blocked with many keys": ("large", encode(b"BLPOP", *[b"q%d" % n for n in range(10_000)], b"0")),
    "incomplete with many keys": ("large", encode(b"DEL", *[b"q%d" % n for n in range(10_000)])[:-30]),
    "backlog behind a blocked command": ("large", encode(b"BLPOP", b"q", b"0") + encode(b"ECHO", PART) * 15),
    "watched keys": ("v:large", encode(b"WATCH", *[b"v:%04d" % n + b"k" * 1_000 for n in range(1_024)])),
    "subscriber": ("large", encode(b"SUBSCRIBE", b"news")),
    "subscriptions": ("large", encode(b"SUBSCRIBE", *[b"c%d" % n for n in range(2_000)])),
}


def stall(site, name, forwards, clients):
    key, data = STALLED[name]
    node = site.pick(key, forwards)
    with ExitStack() as stack:
        unsent = {stack.enter_context(site.connect(node)).socket: memoryview(data) for _ in range(clients)}
        other = stack.enter_context(site.connect(node))
        for client in unsent:
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4_096)
            client.setblocking(False)
        # Nothing tells when a node has taken in all that it will, so the flood lasts for a fixed time.
        end = time.monotonic() + clients / 80
        while time.monotonic() < end:
            for client, rest in unsent.items():
                with suppress(BlockingIOError, ConnectionError):
                    unsent[client] = rest[client.send(rest) :]
            assert other.pipeline([["SET", "small", 1], ["SET", "v:small", 1]]) == [OK, OK]
            if name == "subscriber":
                assert other.call("PUBLISH", "news", LARGE[:MIB])[0] == ":"
    with site.connect(node) as connection:
        assert connection.call("GET", key) == ("$", LARGE)


@pytest.mark.parametrize(("name", "clients"), [("volatile read", 48), ("incomplete request", 160)])
def test_stalled_clients_hold_little(site, name, clients):
    stall(site, name, forwards=True, clients=clients)


@pytest.mark.long
@pytest.mark.parametrize("forwards", [True, False], ids=["forwarded", "at home"])
@pytest.mark.parametrize("name", STALLED)
def test_many_stalled_clients_hold_little(site, name, forwards):
    stall(site, name, forwards, clients=400)


@pytest.mark.long
def test_subscriptions_count_on_every_node(site):
    with ExitStack() as stack:
        replies = set()
        for number in range(900):
            connection = stack.enter_context(site.connect(site.nodes[number % 3]))
            connection.socket.sendall(encode(b"PSUBSCRIBE", *[b"p%d-%d*" % (number, n) for n in range(40)]))
            kind, reply = connection.read()
            replies.add(reply.split()[0] if kind == "-" else reply[0][1])
        assert replies == {b"psubscribe", b"OOM"}
    for node in site.nodes:
        with site.connect(node) as connection:
            patterns = [b"again%d*" % n for n in range(1_000)]
            wait_until(lambda words=patterns, to=connection: to.call("PSUBSCRIBE", *words)[0] == "*", "room")


def assert_one_is_closed(*connections):
    closed, _, _ = select.select([each.socket for each in connections], [], [], 60)
    assert closed[0].recv(1) == b""


@pytest.mark.long
def test_a_stalled_client_makes_way_for_one_that_waits(site):
    node = site.nodes[0]
    with site.connect(node) as first, site.connect(node) as second, site.connect(node) as other:
        # The second overdraws the buffers.
        for stalled in first, second:
            stalled.socket.sendall(b"PING\r\n" + encode(b"ECHO", LARGEST)[:1_000])
            assert stalled.read() == ("+", b"PONG")
        assert other.call("ECHO", LARGEST) == ("$", LARGEST)
        assert_one_is_closed(first, second)


@pytest.mark.long
def test_slow_uploads_succeed_while_nobody_waits(site):
    request = encode(b"ECHO", LARGEST)
    with site.connect(site.nodes[0]) as first, site.connect(site.nodes[0]) as second:
        # Together they exceed the buffers, and take longer than the 6 s after which a stalled one is closed.
        for start in range(0, len(request), MIB // 4):
            time.sleep(0.4)
            for slow in first, second:
                slow.socket.sendall(request[start : start + MIB // 4])
        assert [first.read(), second.read()] == [("$", LARGEST)] * 2
        for slow in first, second:
            slow.socket.sendall(request[:1_000])
        assert_one_is_closed(first, second)


def test_idle_time_does_not_count_against_a_large_request(site):
    node, request = site.nodes[0], encode(b"ECHO", LARGE[: MIB // 2])
    with site.connect(node) as pooled, site.connect(node) as first, site.connect(node) as second:
        assert pooled.call("PING") == ("+", b"PONG")
        time.sleep(2.5)
        pooled.socket.sendall(b"PING\r\n" + request[:1_000])
        assert pooled.read() == ("+", b"PONG")
        for other in first, second:
            other.socket.sendall(b"PING\r\n" + encode(b"ECHO", LARGEST)[:1_000])
            assert other.read() == ("+", b"PONG")
        # The buffers are now used up, and the node looks for slow clients four times a second.
        time.sleep(0.5)
        pooled.socket.sendall(request[1_000:])
        assert pooled.read() == ("$", LARGE[: MIB // 2])


def test_one_command_is_limited_by_the_nodes_memory(site):
    with site.connect(site.nodes[0]) as connection:
        for key in ("large", "v:large"):
            assert b"read less at a time" in connection.call("MGET", *[key] * 15)[1]
        replies = connection.pipeline(transaction(*[["SET", "never", LARGE]] * 15))
        assert ("-", b"ERR the transaction is too large") in replies
        assert replies[-1][1].startswith(b"EXECABORT")
