"""What other systems of streams share here: clusters that are thrown away, and small load tools of ours.

The tools speak the systems' protocols on plain sockets, send records made beforehand, a fixed number under
way, and only count what comes back: one process keeps up with any server on the same machine. Records
for one stream go together, then those for the next, as `martlet bench stream` sends its batches.
"""

import collections
import itertools
import select
import socket
import time

from harness import Cluster, Node

# Records arrive by then, or the run is void: 1,000 that are synced one by one took 8 s on a busy disk.
ANSWER_SECONDS = 60


class PeerNode(Node):
    @property
    def command(self):
        return self.cluster.command(self)


class Peer(Cluster):
    """It has a `command` for each node, and a `client`, which can make streams and `pieces` to publish."""

    node_class = PeerNode


def connect(address):
    host, port = address.split(":")
    connected = socket.create_connection((host, int(port)), timeout=ANSWER_SECONDS)
    connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connected


# Records of one stream. The connection has a `socket`, and `read_acknowledged` counts what it answers.
Piece = collections.namedtuple("Piece", "connection records bytes")


def publish(pieces, window, seconds):
    """Records acknowledged, seconds, and latencies in ms: for `seconds`, `window` records under way.

    A piece's latency is the time until as many records were acknowledged as had been sent with it.
    """
    connections = {piece.connection.socket: piece.connection for piece in pieces}
    turns = itertools.cycle(pieces)
    piece, sent, acknowledged = next(turns), 0, 0
    due, latencies = collections.deque(), []
    now = began = time.monotonic()
    while now - began < seconds or acknowledged < sent:
        if sent - acknowledged + piece.records <= window and now - began < seconds:
            piece.connection.socket.sendall(piece.bytes)
            sent += piece.records
            due.append((sent, now))
            piece = next(turns)
        else:
            readable = select.select(connections, [], [], ANSWER_SECONDS)[0]
            if not readable:
                raise RuntimeError(f"{sent - acknowledged} records without an answer")
            acknowledged += sum(connections[one].read_acknowledged() for one in readable)
        now = time.monotonic()
        while due and due[0][0] <= acknowledged:
            latencies.append((now - due.popleft()[1]) * 1000)
    return acknowledged, now - began, latencies
