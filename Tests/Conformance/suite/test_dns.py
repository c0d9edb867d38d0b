"""A DNS lookup that hangs delays only the connection that needs it."""

import random
import socketserver
import struct
import threading

import pytest

from harness import run, wait_until
from harness.mounts import mount_privately


class Resolver(socketserver.BaseRequestHandler):
    """Resolves every name to 127.0.0.1, but never answers for names that start with "silent"."""

    def handle(self):
        query, connection = self.request
        if query[13:].startswith(b"silent"):
            self.server.ignored_a_query = True
            return
        end = query.index(0, 12)
        count = int(query[end + 2] == 1)
        header = query[:2] + struct.pack(">5H", 0x8180, 1, count, 0, 0)
        answer = struct.pack(">HHHIH4B", 0xC00C, 1, 1, 0, 4, 127, 0, 0, 1)
        connection.sendto(header + query[12 : end + 5] + count * answer, self.client_address)


@pytest.fixture
def resolver():
    address = f"127.53.{random.randrange(256)}.{random.randrange(1, 255)}"
    try:
        server = socketserver.UDPServer((address, 53), Resolver)
    except OSError as error:
        pytest.skip(f"cannot listen on port 53 of a loopback address: {error}")
    with server:
        server.ignored_a_query = False
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def test_a_majority_connects_while_one_lookup_hangs(make_cluster, resolver):
    cluster = make_cluster(3, secured=True, start=False)
    # A lookup hangs for 150 seconds, which is longer than any wait below.
    files = {
        "resolv.conf": f"nameserver {resolver.server_address[0]}\noptions timeout:30 attempts:5\n",
        "nsswitch.conf": "hosts: files dns\n",
    }
    for name, text in files.items():
        (cluster.folder / name).write_text(text)
    hosts = dict(zip(cluster.nodes, ("n1.test", "n2.test", "silent.test"), strict=True))
    members = ",".join(f"{node.name}={host}:{node.ports['peer']}" for node, host in hosts.items())
    cluster.host = "127.0.0.1"
    first, second, _ = cluster.nodes
    for node in first, second:
        mount_privately(node, *(["--bind", cluster.folder / name, f"/etc/{name}"] for name in files))
        node.membership = ["--cluster", members]
        node.identity = cluster.ca.issue(node.name, f"DNS:{hosts[node]}")
    first.start(wait=False)
    wait_until(lambda: resolver.ignored_a_query, "the hanging lookup to start")
    second.start()

    port = first.ports["etcd"]
    put = [*first.wrapper, first.binary, "kv", "put", "k", "v", "--cacert", cluster.ca.cert, "--timeout", 2]
    endpoints = f"silent.test:{port},silent2.test:{port},n1.test:{port}"
    wait_until(lambda: run(*put, "--endpoints", endpoints), "a write", ignore=AssertionError)
    assert first.stop() == 0
