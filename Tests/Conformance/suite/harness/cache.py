"""The cache's listeners and clients, and a real Valkey to compare it with.

tenants = with_cache(make_module_cluster(3, secured=True, start=False))
client(tenants.root).set("a", 1)
"""

import os
import random
import shutil
import socket
import sys
from contextlib import contextmanager, suppress

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from ports import free_port, release_port

from .admin import AdminAPI, with_admin_api
from .system import Process, run, wait_until

VALKEY_PATH = f"{sys.prefix}/valkey/bin:{os.environ['PATH']}"
VALKEY_SERVER, VALKEY_CLI, VALKEY_BENCHMARK = (
    shutil.which(f"valkey-{name}", path=VALKEY_PATH) for name in ("server", "cli", "benchmark")
)
UNAVAILABLE = (redis.exceptions.ClusterDownError, redis.ConnectionError, redis.TimeoutError)


def add_listeners(node):
    """Give a stopped node the port `resp`, and in a secured cluster `resp-mtls` too."""
    cluster = node.cluster
    node.ports["resp"] = free_port()
    node.flags += ["--resp", f"{cluster.host}:{node.ports['resp']}"]
    if cluster.secured:
        port = node.ports["resp-mtls"] = free_port()
        address = f"{cluster.host}:{port}"
        node.flags += [
            "--listener",
            f"protocol=resp,name=mtls,address={address},client-ca-file={cluster.ca.cert}",
        ]


def with_cache(cluster):
    """Start a stopped, secured cluster with the cache and the admin API. Returns its `Tenants`."""
    for node in cluster.nodes:
        add_listeners(node)
    tenants = with_admin_api(cluster)
    settle(tenants)
    return tenants


def settle(tenants):
    """Wait until the running nodes, and only they, serve the partitions, and each reaches the others."""
    running = tenants.cluster.running
    for node in running:
        api = AdminAPI.of(tenants.admin, node)
        wait_until(
            lambda api=api: (
                [row["name"] for row in api.get("cache")["nodes"]] == [each.name for each in running]
            ),
            f"the cache's members on {node}",
            ignore=Exception,
        )


def connect(host, port, **options):
    """A redis-py client that never repeats a command."""
    return redis.Redis(host, port, **{"socket_timeout": 60, "retry": Retry(NoBackoff(), 0)} | options)


def client(account, node=None, **options):
    """A redis-py client for one of `Tenants`' accounts."""
    defaults = {"ssl": True, "ssl_ca_certs": str(account.ca.cert)}
    if identity := account.client_identity:
        defaults |= {"ssl_certfile": str(identity.cert), "ssl_keyfile": str(identity.key)}
    else:
        defaults |= {"username": account.login, "password": account.password}
    return connect(account.cluster.host, account.port("resp", node), **defaults | options)


def valkey_cli(account, *words, node=None, **options):
    flags = ["--tls", "--cacert", account.ca.cert, "--user", account.login]
    address = ["-h", account.cluster.host, "-p", account.port("resp", node)]
    return run(
        VALKEY_CLI, *address, *flags, *words, env={"REDISCLI_AUTH": account.password}, **options
    ).stdout


def cache_cli(account, *words, **options):
    """Run `martlet cache`."""
    return account.cli("cache", *words, role="http" if account.client_identity else "http-tls", **options)


@contextmanager
def valkey(folder, *flags, wrapper=()):
    """A Valkey server on loopback. Yields its process, which has the attribute `port`."""
    port = free_port()
    command = [*wrapper, VALKEY_SERVER, "--bind", "127.0.0.1", "--port", port, "--dir", folder, "--save", ""]
    with Process([*command, *flags], folder / "valkey.log") as server:
        server.port = port
        wait_until(connect("127.0.0.1", port).ping, "Valkey", ignore=redis.ConnectionError)
        yield server
    release_port(port)


class RawConnection:
    """Sends pipelines and returns each reply with its type, which a client library would hide."""

    def __init__(self, host, port, tls=None):
        self.socket = socket.create_connection((host, port), timeout=60)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self.file = self.socket.makefile("rb")

    @classmethod
    def of(cls, account, node=None):
        connection = cls(account.cluster.host, account.port("resp", node), account.ssl_context())
        assert connection.call("AUTH", account.login, account.password) == ("+", b"OK")
        return connection

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        with suppress(OSError):
            self.socket.close()

    def call(self, *words):
        return self.pipeline([words])[0]

    def send(self, commands):
        encoded = [
            [word if isinstance(word, bytes) else str(word).encode() for word in words] for words in commands
        ]
        self.socket.sendall(
            b"".join(
                b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)
                for words in encoded
            )
        )

    def pipeline(self, commands):
        self.send(commands)
        return [self.read() for _ in commands]

    def read(self):
        line = self.file.readline()
        assert line.endswith(b"\r\n"), f"the connection ended after {line!r}"
        kind, text = chr(line[0]), line[1:-2]
        if kind in "$=" and text != b"-1":
            return kind, self.file.read(int(text) + 2)[:-2]
        if kind in "*%" and text != b"-1":
            return kind, [self.read() for _ in range(int(text) * (2 if kind == "%" else 1))]
        return kind, text


# A placeholder is replaced by one of its values, a part in brackets is optional, and `...` repeats the end.
VALUES = {
    "KEY": ["a", "b", "c", "{t}1", "{t}2", "user:1", "user:22", "", b"\x00\xff\r\n"],
    "FIELD": ["f", "g", "h", ""],
    "VALUE": ["0", "1", "-7", "x", "hello world", "", "007", "2.5", str(2**63 - 1), b"\x00\r\n", "y" * 300],
    "NUMBER": [0, 1, -1, 2, 5, -3, 40, -40, 2**63 - 1, -(2**63), "x", "1.5", ""],
    "OFFSET": [0, 1, 3, 20, -1, "x"],
    "REAL": ["0.5", "-1.25", "3", "2e2", "x", ""],
    "SECONDS": [10_000, 20_000, 0, -5, "x", 2**63 - 1],
    "MILLIS": [10_000_000, 20_000_000, 0, -5, "x"],
    "AT": [4_000_000_000, 4_100_000_000, 1, 0],
    "ATMS": [4_000_000_000_000, 4_100_000_000_400, 1, -1],
    "WHEN": ["NX", "XX", "GT", "LT", "nx", "soon"],
    "IF": ["NX", "XX", "GET", "KEEPTTL", "bad"],
    "PATTERN": ["*", "user:*", "?", "[a-b]", "[^a]*", "*1", "\\a", "{t}[12]", "*e*:?2"],
}
STRING_COMMANDS = """GET KEY, GET KEY, SET KEY VALUE, SET KEY VALUE [IF] [IF], SET KEY VALUE IFEQ VALUE [GET],
SET KEY VALUE EX SECONDS [IF], SET KEY VALUE [IF] PX MILLIS, SET KEY VALUE EXAT AT, SET KEY VALUE PXAT ATMS,
SETNX KEY VALUE, SETEX KEY SECONDS VALUE, PSETEX KEY MILLIS VALUE, GETSET KEY VALUE, GETDEL KEY,
DELIFEQ KEY VALUE, GETEX KEY [PERSIST], GETEX KEY EXAT AT, GETEX KEY EX SECONDS, MGET KEY ...,
MSET KEY VALUE [KEY] [VALUE], APPEND KEY VALUE, STRLEN KEY, GETRANGE KEY NUMBER NUMBER,
SETRANGE KEY OFFSET VALUE, INCR KEY, DECR KEY, INCRBY KEY NUMBER, DECRBY KEY NUMBER, INCRBYFLOAT real REAL,
DEL KEY ..., UNLINK KEY, EXISTS KEY ..., TOUCH KEY ..., TYPE KEY, EXPIRE KEY SECONDS, PEXPIRE KEY MILLIS,
EXPIREAT KEY AT [WHEN] [WHEN], PEXPIREAT KEY ATMS, TTL KEY, PTTL KEY, EXPIRETIME KEY, PEXPIRETIME KEY,
PERSIST KEY, PING [VALUE], ECHO VALUE, GET, NOSUCH KEY"""
OTHER_COMMANDS = """HSET KEY FIELD VALUE [FIELD] [VALUE], HSET KEY FIELD VALUE, HMSET KEY FIELD VALUE,
HSETNX KEY FIELD VALUE, HGET KEY FIELD, HMGET KEY FIELD ..., HGETALL KEY, HDEL KEY FIELD ..., HLEN KEY,
HEXISTS KEY FIELD, HKEYS KEY, HVALS KEY, HSTRLEN KEY FIELD, HINCRBY KEY FIELD NUMBER,
HINCRBYFLOAT reals FIELD REAL, HSCAN KEY 0 [NOVALUES], KEYS PATTERN, DBSIZE, SCAN 0 MATCH PATTERN COUNT 1000,
PEXPIREAT KEY ATMS [WHEN]"""


def random_commands(seed, count, prefix=None):
    """Valid and invalid commands on a few keys. With a `prefix`, only those that a backed prefix serves."""
    choose = random.Random(seed)
    text = STRING_COMMANDS if prefix else f"{STRING_COMMANDS}, {OTHER_COMMANDS}"
    templates = [template.split() for template in text.split(",")]

    def fill(template):
        if template[-1] == "...":
            template = template[:-1] + template[-2:-1] * choose.randrange(3)
        words = []
        for part in template:
            name = part.strip("[]")
            if name == part or choose.random() < 0.5:
                word = choose.choice(VALUES.get(name, [name]))
                is_key = prefix and name in ("KEY", "real")
                words.append(
                    prefix + (word if isinstance(word, bytes) else word.encode()) if is_key else word
                )
        return words

    commands = []
    while len(commands) < count:
        if choose.random() < 0.03:
            body = [fill(choose.choice(templates)) for _ in range(choose.randrange(5))]
            commands += [["MULTI"], *body, [choose.choice(["EXEC", "EXEC", "EXEC", "DISCARD"])]]
        else:
            commands.append(fill(choose.choice(templates)))
    return commands


def comparable(words, reply):
    """A reply without what two servers may differ in: the order of unordered lists, and the current time."""
    name, (kind, value) = words[0], reply
    if kind == "-":
        return kind, value.decode(errors="replace").partition(", with args")[0]
    if name == "HGETALL" and kind != "+":
        return kind, sorted(zip(value[::2], value[1::2], strict=True))
    if name in ("HKEYS", "HVALS", "KEYS") and kind != "+":
        return kind, sorted(value)
    if name in ("SCAN", "HSCAN") and kind != "+":
        return kind, (value[0], sorted(value[1][1]))
    if name in ("TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME") and kind == ":" and int(value) > 0:
        return kind, Seconds(int(value) / (1000 if name[0] == "P" else 1))
    return reply


class Seconds(float):
    """A time that equals those within the duration of a test."""

    def __eq__(self, other):
        return isinstance(other, Seconds) and abs(self - other) < 300

    __hash__ = None


def compare(ours, theirs, commands, batch=50):
    """Send the same commands over two `RawConnection`s, and fail at the first different reply."""
    queued = []
    for start in range(0, len(commands), batch):
        part = commands[start : start + batch]
        for index, (words, *replies) in enumerate(
            zip(part, ours.pipeline(part), theirs.pipeline(part), strict=True)
        ):
            if words == ["EXEC"] and all(kind == "*" for kind, _ in replies):
                mine, wanted = (
                    [comparable(*pair) for pair in zip(queued, each, strict=True)] for _, each in replies
                )
            else:
                mine, wanted = (comparable(words, reply) for reply in replies)
            queued = [] if words == ["MULTI"] else [*queued, words]
            earlier = commands[max(0, start + index - 6) : start + index]
            assert mine == wanted, f"{words} got {mine}, and from Valkey {wanted}; after {earlier}"
