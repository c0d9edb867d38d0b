"""RabbitMQ's streams as a peer: a cluster of its server, and a small load tool of our own for their
protocol, as there is none to be had from others here. It publishes with confirms.

A stream is confirmed when a majority of its replicas has written a record to the system's cache:
RabbitMQ leaves it to the system when that reaches a disk.
"""

import collections
import os
import random
import socket
import struct
import subprocess
import time
from pathlib import Path

from load import ROOT
from harness import free_port
from peer import Peer, Piece, connect

INSTALLED = ROOT / ".build-venv-streams" / "rabbitmq" / "usr" / "lib"
ERLANG = INSTALLED / "erlang" / "bin"


def port_for_nodes():
    """Below those that the system gives to clients: nodes connect before the others listen."""
    first_for_clients = int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
    while True:
        port = random.randrange(first_for_clients // 2, first_for_clients)
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) != 0:
                return port


class Rabbit(Peer):
    """Erlang's nodes find each other by a daemon, which this cluster has for itself."""

    def __init__(self, count):
        self.daemon = None
        self.environment = {
            **os.environ, "PATH": f"{ERLANG}:{os.environ['PATH']}",
            "ERL_EPMD_ADDRESS": "127.0.0.1", "ERL_EPMD_PORT": str(free_port()),
            # Else the server is a child of its script, which is then what is measured and ended.
            "RUNNING_UNDER_SYSTEMD": "true",
        }
        super().__init__(size=count, system="rabbitmq")
        self.environment["HOME"] = str(self.folder)
        secret = self.folder / ".erlang.cookie"
        secret.write_text("bench")
        secret.chmod(0o400)

    def amqp_listener(self, node):
        return "listeners.tcp = none"

    def command(self, node):
        config = [self.amqp_listener(node), f"stream.listeners.tcp.1 = {node.etcd}"]
        if len(self.nodes) > 1:
            config += ["cluster_formation.peer_discovery_backend = classic_config",
                       "cluster_formation.discovery_retry_interval = 100"]
            config += [f"cluster_formation.classic_config.nodes.{place} = {other.name}@localhost"
                       for place, other in enumerate(self.nodes, 1)]
        (node.folder / "rabbitmq.conf").write_text("\n".join(config) + "\n")
        (node.folder / "plugins").write_text("[rabbitmq_stream].\n")
        settings = {
            "NODENAME": f"{node.name}@localhost", "DIST_PORT": port_for_nodes(), "LOGS": "-",
            "MNESIA_BASE": node.data, "LOG_BASE": node.folder, "CONFIG_FILE": node.folder / "rabbitmq.conf",
            "ENABLED_PLUGINS_FILE": node.folder / "plugins",
        }
        node.env = self.environment | {f"RABBITMQ_{name}": str(value)
                                       for name, value in settings.items()}
        return [str(INSTALLED / "rabbitmq" / "bin" / "rabbitmq-server")]

    def boot(self, seconds=120):
        self.daemon = subprocess.Popen([str(ERLANG / "epmd")], env=self.environment,
                                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        return super().boot(seconds)

    def client(self):
        return Client(self.nodes)

    def close(self):
        if self.daemon:
            self.daemon.kill()
            self.daemon.wait()
        super().close()

    def wait_readable(self, nodes, seconds=120):
        """Until each node takes part in a cluster of all, and lets clients in."""
        deadline = time.monotonic() + seconds
        for node in nodes:
            while True:
                try:
                    Connection(node.etcd).close()
                    break
                except OSError:
                    if not node.is_running or time.monotonic() > deadline:
                        raise RuntimeError(f"RabbitMQ is not ready: {node.log[-2000:]}") from None
                    time.sleep(0.2)


class Command:
    """As RabbitMQ's PROTOCOL.adoc numbers them. An answer has the highest bit set as well."""

    DECLARE_PUBLISHER, PUBLISH, PUBLISH_CONFIRM = 1, 2, 3
    CREATE, METADATA = 13, 15
    PEER_PROPERTIES, SASL_HANDSHAKE, SASL_AUTHENTICATE = 17, 18, 19
    TUNE, OPEN, HEARTBEAT = 20, 21, 23
    ANSWER = 0x8000


VERSION = 1
OK = 1
NOBODY = 0xffff


def frame(command, content):
    return struct.pack(">IHH", 4 + len(content), command, VERSION) + content


def text(value):
    return struct.pack(">H", len(value)) + value.encode()


class Connection:
    """One to a node, on which up to 256 streams are published to: publishers have numbers of one byte."""

    PUBLISHERS_MAX = 256

    def __init__(self, address):
        self.socket = connect(address)
        self.rest = b""
        self.arrived = collections.deque()
        self.ask(Command.PEER_PROPERTIES, bytes(4))
        self.ask(Command.SASL_HANDSHAKE, b"")
        login = b"\0guest\0guest"
        self.ask(Command.SASL_AUTHENTICATE, text("PLAIN") + struct.pack(">I", len(login)) + login)
        # What the server proposes is taken, but for heartbeats.
        proposal = self._next(Command.TUNE)
        self.socket.sendall(frame(Command.TUNE, proposal[:4] + bytes(4)))
        self.ask(Command.OPEN, text("/"))

    def close(self):
        self.socket.close()

    def _receive(self):
        """Commands and contents of what has arrived now."""
        part = self.socket.recv(1 << 20)
        if not part:
            raise ConnectionError("closed")
        read, start, frames = self.rest + part, 0, []
        while len(read) >= start + 4:
            end = start + 4 + int.from_bytes(read[start:start + 4], "big")
            if end > len(read):
                break
            frames.append((int.from_bytes(read[start + 4:start + 6], "big"), read[start + 8:end]))
            start = end
        self.rest = read[start:]
        return frames

    def _next(self, command):
        while not self.arrived:
            self.arrived.extend(self._receive())
        found, content = self.arrived.popleft()
        if found != command:
            raise RuntimeError(f"RabbitMQ sent {found} instead of {command}: {content[:200]!r}")
        return content

    def ask(self, command, content):
        """A request and its answer."""
        self.send(command, content)
        return self.answer(command)

    def send(self, command, content):
        # Answers come in order, so all may have the correlation ID 0.
        self.socket.sendall(frame(command, bytes(4) + content))

    def answer(self, command):
        answer = self._next(command | Command.ANSWER)[4:]
        if command != Command.METADATA and int.from_bytes(answer[:2], "big") != OK:
            raise RuntimeError(f"RabbitMQ refused {command}: {answer[:200]!r}")
        return answer

    def replicas(self, name):
        """How many a stream has that are up."""
        answer = self.ask(Command.METADATA, struct.pack(">I", 1) + text(name))
        code, leader, others = struct.unpack_from(">HHI", answer, answer.rindex(name.encode()) + len(name))
        return others + 1 if code == OK and leader != NOBODY else 0

    def declare_publisher(self, number, name):
        self.ask(Command.DECLARE_PUBLISHER, bytes([number]) + text("") + text(name))

    def read_acknowledged(self):
        count = 0
        for command, content in self._receive():
            if command == Command.PUBLISH_CONFIRM:
                count += int.from_bytes(content[1:5], "big")
            elif command != Command.HEARTBEAT:
                raise RuntimeError(f"RabbitMQ refused: {command} {content[:200]!r}")
        return count


class Client:
    """Streams take turns on the nodes: who makes one has its leader, and is who publishes to it."""

    def __init__(self, nodes):
        self.nodes = nodes
        self.connections = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for connection in self.connections:
            connection.close()

    def connect(self, count):
        connections = [Connection(self.nodes[place % len(self.nodes)].etcd) for place in range(count)]
        self.connections += connections
        return connections

    def make_streams(self, numbers, seconds=120):
        connections = self.connect(len(self.nodes))
        made = [(connections[number % len(connections)], f"bench{number}") for number in numbers]
        for connection, name in made:
            connection.send(Command.CREATE, text(name) + bytes(4))
        for connection, _ in made:
            connection.answer(Command.CREATE)
        # Replicas follow the leader.
        deadline = time.monotonic() + seconds
        for connection, name in made:
            while connection.replicas(name) != len(self.nodes):
                if time.monotonic() > deadline:
                    raise RuntimeError(f"{name} has no {len(self.nodes)} replicas")
                time.sleep(0.1)

    def pieces(self, streams, size, count):
        per_node = -(-streams // (len(self.nodes) * Connection.PUBLISHERS_MAX))
        connections = self.connect(per_node * len(self.nodes))
        # Records need no numbers of their own, as nobody asks which ones are confirmed.
        records = (bytes(8) + struct.pack(">I", size) + b"v" * size) * count
        pieces = []
        for number in range(streams):
            publisher, place = divmod(number, len(connections))
            connections[place].declare_publisher(publisher, f"bench{number}")
            content = struct.pack(">BI", publisher, count) + records
            pieces.append(Piece(connections[place], count, frame(Command.PUBLISH, content)))
        return pieces
