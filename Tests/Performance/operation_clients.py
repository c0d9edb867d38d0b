"""A client for each interface of the tables that operation_rows.py reads."""

import base64
import http.client
import json
import resource
import shlex
import socket
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import grpc
import yaml
from google.protobuf import text_format
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import MessageFactory

from access.exchanges import KAFKA_FIELDS
from access.kafka_codec import APIS
from harness import MARTLET, PASSWORD, EtcdClient, RawKafka, run, wait_until
from harness.admin import basic
from harness.batches import batch, now
from harness.cache import RawConnection
from harness.discovery import answer_count, dns_query
from harness.sdk import built_program

HOST = "127.0.0.1"
TIMEOUT_SECONDS = 300

# Waits for a response, checks it, and returns the fields that later rows may refer to.
Pending = Callable[[], dict[str, Any]]


@dataclass
class Site:
    """A running system. `messages` describes its gRPC services, and clients log in as `user`."""

    folder: Path
    pid: int | None = None
    ports: dict[str, int] = field(default_factory=dict)
    messages: DescriptorPool | None = None
    user: str | None = None
    resources: ExitStack = field(default_factory=ExitStack)


class Client(ABC):
    # The requests of a `one` row, of which the first is not measured.
    repeats = 20

    def __init__(self, site: Site) -> None:
        self.site = site

    @abstractmethod
    def start(self, operation: str, body: str) -> Pending: ...

    def cpu_seconds(self) -> float:
        """The time of the client, if that is part of the product."""
        return 0


def members(text: str) -> dict[str, Any]:
    return yaml.load(f"{{{text}}}", yaml.CSafeLoader)


class GRPC(Client):
    """`Service/Method [EVENTS] | message; message`, in protobuf's text format.

    A stream gets a response for each message, and stays open. With EVENTS, the row also waits for so many
    events of the latest stream. The response's revision is $revision.
    """

    def __init__(self, site: Site) -> None:
        super().__init__(site)
        self.client = site.resources.enter_context(EtcdClient(f"{HOST}:{site.ports['etcd']}"))
        if site.user:
            self.client.login(site.user, PASSWORD)
        self.factory = MessageFactory(site.messages)
        self.streams: list[Iterator[Any]] = []

    def start(self, operation: str, body: str) -> Pending:
        path, _, events = operation.partition(" ")
        service, name = qualified(path).split("/")
        method = self.site.messages.FindServiceByName(service).methods_by_name[name]
        request, response = map(self.factory.GetPrototype, (method.input_type, method.output_type))
        messages = [text_format.Parse(text, request()) for text in body.removesuffix(";").split(";")]
        # A stream of requests costs grpcio a thread.
        channel, is_single = self.client.channel, len(messages) == 1
        stub = (channel.unary_stream if is_single else channel.stream_stream)(
            f"/{service}/{name}", request.SerializeToString, response.FromString
        )
        call = stub(messages[0] if is_single else iter(messages), TIMEOUT_SECONDS, self.client.metadata)

        def finish() -> dict[str, Any]:
            if name in ("Watch", "Observe"):
                self.streams.append(call)
            responses = [next(call) for _ in messages] if call in self.streams[-1:] else list(call)
            missing = int(events or 0) - sum(len(getattr(each, "events", ())) for each in responses)
            while missing > 0:
                missing -= len(next(self.streams[-1]).events)
            header = getattr(responses[-1], "header", None)
            return {"revision": header.revision} if hasattr(header, "revision") else {}

        return finish


def qualified(method: str) -> str:
    """A gRPC method's name with its package, which the tables omit for etcd's and Martlet's own."""
    service = method.split("/")[0]
    if "." in service:
        return method
    etcd = dict.fromkeys(("KV", "Watch", "Lease", "Cluster", "Maintenance", "Auth"), "etcdserverpb")
    packages = etcd | {"Lock": "v3lockpb", "Election": "v3electionpb"}
    return f"{packages.get(service, 'martlet.v1')}.{method}"


class HTTP(Client):
    """`METHOD TARGET [USER] | members`, a JSON object in YAML's flow style. The response's `id` is $id."""

    port = "http"

    def __init__(self, site: Site) -> None:
        super().__init__(site)
        connection = http.client.HTTPConnection(HOST, site.ports[self.port], timeout=TIMEOUT_SECONDS)
        self.connection = site.resources.enter_context(closing(connection))

    def encode(self, body: str) -> str:
        return json.dumps(members(body))

    def start(self, operation: str, body: str) -> Pending:
        method, target, user = [*operation.split(), self.site.user][:3]
        headers = {"Content-Type": "application/json"}
        headers |= {"Authorization": basic(user, PASSWORD)} if user else {}
        content = self.encode(body).encode() if body or method == "POST" else None
        self.connection.request(method, target, content, headers)
        response = self.connection.getresponse()
        data = response.read()
        assert response.status < 300, data
        found = json.loads(data) if method != "GET" and data.startswith(b"{") else {}
        return lambda: {name: found[name] for name in found.keys() & {"id"}}


class Gateway(HTTP):
    """Like `HTTP`, on the etcd port. Keys and values are written as text."""

    port = "etcd"

    def encode(self, body: str) -> str:
        def encoded(value: Any, name: str = "") -> Any:
            if isinstance(value, dict):
                return {key: encoded(each, key) for key, each in value.items()}
            if isinstance(value, list):
                return list(map(encoded, value))
            is_bytes = name in ("key", "range_end", "value")
            return base64.b64encode(value.encode()).decode() if is_bytes else value

        return json.dumps(encoded(members(body)))


class Kafka(Client):
    """`API | fields` of the oldest version, as in access/kafka.txt. `records` is one record's value."""

    def __init__(self, site: Site) -> None:
        super().__init__(site)
        self.connection = site.resources.enter_context(RawKafka(HOST, site.ports["kafka"]))
        self.connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if site.user:
            self.connection.login(site.user, PASSWORD)

    def start(self, operation: str, body: str) -> Pending:
        api, fields = APIS[operation], KAFKA_FIELDS | members(body)
        if "records" in fields:
            fields["records"] = batch([(now(), None, fields["records"].encode())])
        self.connection.socket.sendall(api.frame(fields))

        def finish() -> dict[str, Any]:
            found = api.fields(self.connection.read_frame())
            errors = [value for _, kind, value in found if kind == "error" and value]
            assert not errors, f"error {errors[0]}"
            return {name: value for name, _, value in found}

        return finish


class RESP(Client):
    """A command's words, quoted as in a shell. Commands that `;` separates are one request."""

    def __init__(self, site: Site) -> None:
        super().__init__(site)
        self.connection = site.resources.enter_context(RawConnection(HOST, site.ports["resp"]))
        self.connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def start(self, operation: str, body: str) -> Pending:
        commands = [shlex.split(text) if "'" in text else text.split() for text in operation.split(";")]
        self.connection.send(commands)

        def finish() -> dict[str, Any]:
            replies = [self.connection.read() for _ in commands]
            assert all(kind != "-" for kind, _ in replies), replies
            return {"reply": replies[-1][1].decode("latin-1")} if replies[-1][0] == "$" else {}

        return finish


class DNS(Client):
    """`A NAME`, over UDP."""

    def __init__(self, site: Site) -> None:
        super().__init__(site)
        self.socket = site.resources.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        self.socket.settimeout(TIMEOUT_SECONDS)
        self.socket.connect((HOST, site.ports["dns"]))

    def start(self, operation: str, body: str) -> Pending:
        kind, name = operation.split()
        code = {"A": 1, "SRV": 33}[kind]

        def is_answered() -> bool:
            self.socket.send(dns_query(name)[:-4] + bytes([0, code, 0, 1]))
            return answer_count(self.socket.recv(65_535)) > 0

        # The first question makes the node load the catalogue.
        wait_until(is_answered, "an answer", 10)
        return dict


class Program(Client):
    r"""`ARGUMENTS | standard input`, in which `\n` ends a line."""

    repeats = 3

    @abstractmethod
    def command(self, operation: str) -> list[object]: ...

    def start(self, operation: str, body: str) -> Pending:
        settings = {
            "MARTLET_ENDPOINTS": f"{HOST}:{self.site.ports.get('etcd')}",
            "MARTLET_PASSWORD": PASSWORD,
        }
        run(
            *self.command(operation),
            input=body.replace(r"\n", "\n"),
            env=settings,
            cwd=self.site.folder,
            timeout=TIMEOUT_SECONDS,
        )
        return dict

    def cpu_seconds(self) -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime


class CLI(Program):
    def command(self, operation: str) -> list[object]:
        return [MARTLET, *shlex.split(operation), *(["--user", self.site.user] if self.site.user else [])]


class SDK(Program):
    """A subcommand of SDKBenchmark. ETCD, KAFKA and HTTP stand for the node's addresses."""

    def command(self, operation: str) -> list[object]:
        addresses = {role.upper(): f"{HOST}:{port}" for role, port in self.site.ports.items()}
        return [built_program("SDKBenchmark"), *(addresses.get(word, word) for word in operation.split())]


class SQL(Program):
    """A query, or `LOAD TOPIC | lines`."""

    def command(self, operation: str) -> list[object]:
        if operation.startswith("LOAD "):
            return [MARTLET, "produce", operation.removeprefix("LOAD ")]
        return [MARTLET, "query", "-o", "csv", operation]


class SQLite(Program):
    """The rows of `SQL` in the sqlite3 shell, on tables without indexes."""

    def command(self, operation: str) -> list[object]:
        statements = [operation]
        if operation.startswith("LOAD "):
            table = operation.removeprefix("LOAD ")
            statements = [
                "CREATE TEMP TABLE lines(value)",
                ".mode tabs",
                ".import /dev/stdin lines",
                f"CREATE TABLE {table} AS SELECT rowid - 1 AS offset, value FROM lines",
            ]
        return ["sqlite3", "-bail", "-csv", "peer.db", *statements]


CLIENTS: dict[str, type[Client]] = {
    "grpc": GRPC,
    "gateway": Gateway,
    "kafka": Kafka,
    "resp": RESP,
    "dns": DNS,
    "http": HTTP,
    "cli": CLI,
    "sdk": SDK,
    "sql": SQL,
}
FAILURES = (AssertionError, grpc.RpcError, text_format.ParseError)
