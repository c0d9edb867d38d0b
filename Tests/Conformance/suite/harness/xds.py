"""A secured cluster that serves xDS, with Envoy, gRPC and a plain ADS stream as its clients."""

import http.client
import json
import queue
import subprocess
import sys
import threading
import time
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace

import grpc

from ports import free_port

from .admin import AdminAPI, with_admin_api
from .etcd import EtcdClient
from .system import Process, run, wait_until

ENVOY = Path(sys.executable).parent / "envoy"
GRPC_PEER = Path(__file__).with_name("xds_grpc_peer.py")
ADS = "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources"
TYPES = {
    "listener": "type.googleapis.com/envoy.config.listener.v3.Listener",
    "route": "type.googleapis.com/envoy.config.route.v3.RouteConfiguration",
    "cluster": "type.googleapis.com/envoy.config.cluster.v3.Cluster",
    "endpoint": "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
    "secret": "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret",
}


def with_xds(cluster):
    """Start a stopped, secured cluster with the admin API, and the ports `xds` and `xds-mtls`."""
    for node in cluster.nodes:
        node.ports["xds"], node.ports["xds-mtls"] = free_port(), free_port()
        address = f"{cluster.host}:{node.ports['xds-mtls']}"
        node.flags += ["--xds", f"{cluster.host}:{node.ports['xds']}"]
        node.flags += [
            "--listener",
            f"protocol=xds,name=mtls,address={address},client-ca-file={cluster.ca.cert}",
        ]
    return with_admin_api(cluster)


class Mesh(ExitStack):
    """One tenant's catalogue, and the processes of a test, which end with the `with` block."""

    def __init__(self, admin, folder):
        super().__init__()
        self.admin, self.folder, self.api = admin, Path(folder), AdminAPI.of(admin)

    def register(self, service, id, port, **fields):
        body = {"address": "127.0.0.1", "port": port, "ttl_seconds": 3600} | fields
        # A tenant's first write creates its keyspace, which has to elect a leader.
        wait_until(lambda: self.api.status("PUT", f"services/{service}/instances/{id}", body) == 200, id)

    def change(self, service, id, **fields):
        self.api.patch(f"services/{service}/instances/{id}", fields)

    def policy(self, service, **fields):
        wait_until(lambda: self.api.status("PUT", f"services/{service}/policy", fields) == 200, "the policy")

    def backend(self, kind, service, id, **fields):
        """Start an `HTTPBackend` or a `GRPCBackend`, and register it."""
        server = self.enter_context(kind(id))
        self.register(service, id, server.port, **fields)
        return server

    def path(self, suffix):
        return self.folder / f"{uuid.uuid4().hex[:8]}-{suffix}"

    def bootstrap(self, account, kind, *flags, nodes=None):
        """Write a bootstrap file. By default it lists all nodes, with those that are down first."""
        nodes = nodes or sorted(account.cluster.nodes, key=lambda node: node.is_running)
        words = [
            "--xds",
            ",".join(account.address("xds", node) for node in nodes),
            "--cacert",
            account.ca.cert,
        ]
        if identity := account.client_identity:
            words += ["--cert", identity.cert, "--key", identity.key]
        elif "--token-file" not in flags:
            words += ["--user", account.login]
        path = self.path("bootstrap.json")
        command = [account.cluster.binary, "service", "bootstrap", kind, *words, *flags]
        path.write_text(run(*command, env=account.env).stdout)
        return path

    def envoy(self, account, *flags, nodes=None):
        """An Envoy that has an outbound listener."""
        port, admin = free_port(), free_port()
        addresses = ["--outbound", f"127.0.0.1:{port}", "--admin", f"127.0.0.1:{admin}"]
        file = self.bootstrap(account, "envoy", *addresses, *flags, nodes=nodes)
        return self.enter_context(Envoy(file, port, admin))

    def sidecar(self, account, service, application_port, *flags):
        """An Envoy in front of an application; its port is `inbound`."""
        port = free_port()
        addresses = ["--inbound", f"127.0.0.1:{port}", "--application", f"127.0.0.1:{application_port}"]
        envoy = self.envoy(account, "--service", service, *addresses, *flags)
        envoy.inbound = port
        return envoy

    def grpc(self, account, *flags, nodes=None, env=None):
        return self.enter_context(GRPCPeer(self.bootstrap(account, "grpc", *flags, nodes=nodes), env))

    def stream(self, account, node=None, **options):
        return self.enter_context(ADSStream(account, node, **options))


class Envoy(Process):
    def __init__(self, bootstrap, port, admin):
        self.port, self.admin = port, admin
        flags = ["--concurrency", 1, "--disable-hot-restart", "--log-level", "warn"]
        super().__init__([ENVOY, "-c", bootstrap, *flags], Path(bootstrap).with_suffix(".log"))

    def requests(self, service, count=1, path="/", headers=None, port=None):
        """Count the outcomes: a backend's answer, another status, or None if Envoy is not listening."""
        assert self.poll() is None, self.log
        outcomes = Counter()
        with closing(http.client.HTTPConnection("127.0.0.1", port or self.port, timeout=60)) as connection:
            for _ in range(count):
                try:
                    connection.request("GET", path, headers={"Host": service} | (headers or {}))
                    response = connection.getresponse()
                    body = response.read().decode()
                    outcomes[body if response.status == 200 else response.status] += 1
                except (OSError, http.client.HTTPException):
                    connection.close()
                    outcomes[None] += 1
        return outcomes

    def report(self, path):
        with closing(http.client.HTTPConnection("127.0.0.1", self.admin, timeout=60)) as connection:
            connection.request("GET", path)
            return json.load(connection.getresponse())

    def statistic(self, pattern):
        """The sum of the counters whose names match a regular expression."""
        return sum(
            each.get("value", 0) for each in self.report(f"/stats?format=json&filter={pattern}")["stats"]
        )


class GRPCPeer(Process):
    """A process with one bootstrap file, which calls `xds:///` targets or serves."""

    def __init__(self, bootstrap, env=None):
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        env = {"GRPC_XDS_BOOTSTRAP": str(bootstrap)} | (env or {})
        super().__init__([sys.executable, "-P", GRPC_PEER], Path(bootstrap).with_suffix(".log"), env, **pipes)

    def __exit__(self, *error):
        super().__exit__(*error)
        self.stdout.close()
        with suppress(BrokenPipeError):
            self.stdin.close()

    def _ask(self, **command):
        print(json.dumps(command), file=self.stdin, flush=True)
        line = self.stdout.readline()
        assert line, self.log
        return json.loads(line)

    def requests(self, service, count=1, path="/Name", headers=None):
        """Count the outcomes: a backend's answer, or the name of a status."""
        return Counter(self._ask(service=service, count=count, path=f"/test.Backend{path}", headers=headers))

    def serve(self, name):
        """Start a server that gets its listener by xDS, and return its port."""
        port = free_port()
        self._ask(serve=name, port=port)
        return port


def wait_for(client, service, outcomes, count=20, **options):
    """Wait until `count` requests in a row have exactly these outcomes."""
    seen = []

    def matches():
        seen[:] = [client.requests(service, count, **options)]
        return set(seen[0]) == set(outcomes)

    try:
        wait_until(matches, f"{service} to answer {outcomes}", interval=0.05)
    except AssertionError as error:
        raise AssertionError(f"{error}; last outcomes: {seen}\n{client.log[-3000:]}") from None


class HTTPBackend(ThreadingHTTPServer):
    """Answers with its name, or 503 while `is_failing`. /Hang never answers; /Caller names the caller."""

    def __init__(self, name, port=0):
        super().__init__(("127.0.0.1", port), _HTTPHandler)
        self.name, self.port, self.is_failing, self.count = name, self.server_port, False, 0
        self.closed = threading.Event()

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.closed.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """Envoy resets the connections of requests that time out."""


class _HTTPHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: HTTPBackend

    def do_GET(self):
        self.server.count += 1
        if self.path == "/Hang":
            self.server.closed.wait()
        caller = self.headers.get("x-forwarded-client-cert", "").rpartition("URI=")[2]
        body = (caller if self.path == "/Caller" else self.server.name).encode()
        self.send_response(503 if self.server.is_failing else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class GRPCBackend:
    """Like `HTTPBackend`, with the methods Name and Hang of test.Backend."""

    def __init__(self, name):
        self.name, self.is_failing, self.count = name, False, 0
        self.server = grpc.server(ThreadPoolExecutor(8))
        methods = {"Name": self._name, "Hang": self._hang}
        handlers = {method: grpc.unary_unary_rpc_method_handler(call) for method, call in methods.items()}
        self.server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("test.Backend", handlers)])
        self.port = self.server.add_insecure_port("127.0.0.1:0")

    def __enter__(self):
        self.server.start()
        return self

    def __exit__(self, *_):
        self.server.stop(0).wait()

    def _name(self, _, context):
        self.count += 1
        if self.is_failing:
            context.abort(grpc.StatusCode.UNAVAILABLE, "failing")
        return self.name.encode()

    def _hang(self, _, context):
        ended = threading.Event()
        if context.add_callback(ended.set):
            ended.wait()
        return b""


def encode(*fields):
    """A protobuf message from (number, text or bytes) pairs."""

    def varint(value):
        return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)

    values = [(number, value.encode() if isinstance(value, str) else value) for number, value in fields]
    return b"".join(varint(number << 3 | 2) + varint(len(value)) + value for number, value in values)


def select(message, number, *path):
    """The values at a path of field numbers, in a message of varints and delimited fields."""
    position, found = 0, []

    def varint():
        nonlocal position
        byte, position = message[position], position + 1
        return byte if byte < 128 else byte & 127 | varint() << 7

    while position < len(message):
        tag, value = varint(), varint()
        if tag & 7 == 2:
            value, position = message[position : position + value], position + value
        if tag >> 3 == number:
            found += select(value, *path) if path else [value]
    return found


def endpoint_ports(assignment):
    return sorted(select(assignment, 2, 2, 1, 1, 1, 3))


class ADSStream:
    """A stream that sends what the test tells it to. `metadata` has the node's keys without `martlet.`."""

    def __init__(self, account, node=None, metadata=None, authorization=None, path=ADS):
        self.client = EtcdClient(account.address("xds", node), account.ca.cert, account.client_identity)
        entries = [
            encode((1, f"martlet.{key}"), (2, encode((3, value)))) for key, value in (metadata or {}).items()
        ]
        self.node = encode((1, "test-client"), (3, encode(*((1, entry) for entry in entries))))
        self.names, self.outgoing = {}, queue.SimpleQueue()
        if authorization is None:
            authorization = AdminAPI.of(account).headers.get("Authorization")
        headers = [("authorization", authorization)] if authorization else []
        requests = iter(self.outgoing.get, None)
        self.call = self.client.channel.stream_stream(path)(requests, metadata=headers, timeout=240)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.outgoing.put(None)
        self.client.channel.close()

    def send(self, kind, nonce="", error=None):
        fields = [(2, self.node), *((3, name) for name in self.names[kind]), (4, TYPES[kind]), (5, nonce)]
        self.outgoing.put(encode(*fields, *([(6, encode((2, error)))] if error else [])))

    def subscribe(self, kind, *names):
        self.names[kind] = names
        self.send(kind)
        return self

    def next(self, error=None):
        """Return the next response, and accept it or reject it with `error`."""
        message = next(self.call)
        arrival = time.monotonic()
        kind = next(kind for kind, url in TYPES.items() if [url.encode()] == select(message, 4))
        self.send(kind, select(message, 5)[0], error)
        resources = {select(each, 1)[0].decode(): each for each in select(message, 2, 2)}
        return SimpleNamespace(kind=kind, resources=resources, arrival=arrival)

    def until(self, condition):
        while not condition(response := self.next()):
            pass
        return response

    def failure(self):
        """Read to the end of the stream, and return its status and message."""
        with suppress(grpc.RpcError):
            self.until(lambda _: False)
        return self.call.code().name, self.call.details()
