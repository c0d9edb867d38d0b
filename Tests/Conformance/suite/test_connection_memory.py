"""Whatever many etcd or Kafka connections each make a node keep, it stays within --memory."""

import select
import socket
import struct
import time
from contextlib import ExitStack, closing, suppress

import grpc
import pytest

from exhaust_ports import SHARE_SESSION_LIMIT_REACHED, PausedClient, open_share_session, string
from harness import create_topic, rpc, wait_until
from harness.durable import api_of, start_open
from test_key_memory import MIB
from test_memory_pools import MARGIN, REFUSALS, peak_mib

pytestmark = pytest.mark.long
LOCK = "/v3lockpb.Lock/Lock"
FETCH, SASL_HANDSHAKE, SASL_AUTHENTICATE = 1, 17, 36
HEADERS, CONTINUATION, END_HEADERS = 1, 9, 4

# A field that no request has, with half a MiB.
PADDING = b"\x7a" + rpc.RangeRequest(key=bytes(MIB // 2)).SerializeToString()[1:]


def etcd(node, stack):
    return stack.enter_context(closing(PausedClient(node.cluster.host, node.ports["etcd"])))


def send_headers(node, stack, last_flags):
    """One field of 60 kB, framed here because `h2` takes long to compress it."""
    client, block = etcd(node, stack), b"\x00\x01x\x7f\xe1\xd3\x03" + b"v" * 60_000
    frames = [(HEADERS, 0), (CONTINUATION, 0), (CONTINUATION, 0), (CONTINUATION, last_flags)]
    for number, (kind, flags) in enumerate(frames):
        part = block[number * 16_000 :][:16_000]
        client.socket.sendall(len(part).to_bytes(3, "big") + struct.pack(">bbi", kind, flags, 1) + part)


def waiting_lock(node, stack):
    client = etcd(node, stack)
    client.call(LOCK, rpc.PutRequest(key=b"name").SerializeToString() + PADDING, end=True)
    client.sync()


def send_fetches(node, count, padding):
    """They wait for the first record of the topic."""
    body = struct.pack(">hhih", FETCH, 4, 1, 0) + struct.pack(">iiiibi", -1, 300_000, 1, 1, 0, 1)
    body += string("t") + struct.pack(">iiqi", 1, 0, 0, 1) + bytes(padding)
    connection = node.cluster.raw_kafka(node)
    connection.socket.settimeout(0.1)
    connection.socket.sendall((struct.pack(">i", len(body)) + body) * count)


def scram_challenge(node, _):
    connection, message = node.cluster.raw_kafka(node), b"n,,n=user,r=" + b"r" * (MIB // 2)
    connection.call_bytes(SASL_HANDSHAKE, 1, string("SCRAM-SHA-256"))
    connection.call_bytes(SASL_AUTHENTICATE, 0, struct.pack(">i", len(message)) + message)


# The number of clients, and what each does.
KEPT = {
    "headers": (1_900, lambda node, stack: send_headers(node, stack, END_HEADERS)),
    "incomplete headers": (1_900, lambda node, stack: send_headers(node, stack, 0)),
    "waiting locks": (400, waiting_lock),
    "waiting fetches": (400, lambda node, _: send_fetches(node, 1, MIB // 2)),
    "pipelined fetches": (400, lambda node, _: send_fetches(node, 250, 2_000)),
    "SCRAM challenges": (100, scram_challenge),
}


def start(make_cluster):
    return start_open(make_cluster(1, start=False), "--memory", "128MiB")


@pytest.mark.parametrize("name", KEPT)
def test_connections_keep_little(make_cluster, name):
    cluster, (count, connect) = start(make_cluster), KEPT[name]
    create_topic(cluster, "t")
    with ExitStack() as stack:
        for _ in range(count):
            with suppress(*REFUSALS):
                connect(cluster.nodes[0], stack)
        # Nothing tells when the node has read all that it will.
        time.sleep(2)
        cluster.etcd().put(b"key", b"value")
        assert peak_mib(cluster.nodes[0]) <= 128 * MARGIN


def test_share_sessions_count_their_partitions(make_cluster):
    cluster = start(make_cluster)
    connections = [cluster.raw_kafka() for _ in range(4)]
    codes = (open_share_session(connections[n % 4], f"group-{n}", 20_000) for n in range(4 * 64))
    assert next(filter(None, codes), None) == SHARE_SESSION_LIMIT_REACHED
    assert peak_mib(cluster.nodes[0]) <= 128 * MARGIN


def test_the_number_of_connections_follows_the_memory(make_cluster):
    cluster, closed = start(make_cluster), select.poll()
    with ExitStack() as stack:
        for _ in range(2_500):
            idle = socket.create_connection((cluster.host, cluster.nodes[0].ports["resp"]), 60)
            closed.register(stack.enter_context(idle), select.POLLIN)
        wait_until(lambda: len(closed.poll(0)) >= 2_500 - 2_048, "the rejections")
        assert len(closed.poll(0)) < 500
        assert api_of(cluster).get("topics")["items"] == []
    wait_until(lambda: cluster.etcd().put(b"key", b"value"), "room", ignore=grpc.RpcError)
