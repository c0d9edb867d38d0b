"""The oldest versions of Kafka's requests, and what a node logs about those that it does not serve."""

import json
import socket
import struct

import pytest
from kafka.protocol.old.admin import CreateTopicsRequest, CreateTopicsResponse

from harness import wait_until

MESSAGE = "disconnected a Kafka client for an unsupported request"
TOPIC_ALREADY_EXISTS = 36


def ask(cluster, key, version, body=b"", client_id=b"test"):
    """The response's body, or None if the node closes the connection."""
    request = struct.pack(">hhih", key, version, 1, len(client_id)) + client_id + body
    with socket.create_connection((cluster.host, cluster.nodes[0].ports["kafka"]), 60) as connection:
        connection.sendall(struct.pack(">i", len(request)) + request)
        with connection.makefile("rb") as reader:
            size = reader.read(4)
            return reader.read(int.from_bytes(size))[4:] if size else None


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    return make_module_cluster(1, flags=["--log-format", "json"])


def logged(cluster):
    lines = cluster.nodes[0].log.splitlines()
    return [json.loads(line) for line in lines if MESSAGE in line]


@pytest.mark.parametrize("version", [0, 1])
def test_create_topics_as_faust_sends_it(cluster, name, version):
    def create(*validate_only):
        topics = [(name, 2, 1, [], [("cleanup.policy", "compact")])]
        request = CreateTopicsRequest[version](topics, 60_000, *validate_only[:version])
        body = ask(cluster, 19, version, request.encode())
        response = CreateTopicsResponse[version].decode(body)
        assert response.encode() == body
        return response.topics[0]

    if version == 1:
        assert create(True) == (name, 0, None) and name not in cluster.cli("topic", "list").stdout
    assert create(False)[:2] == (name, 0)
    assert "compact" in cluster.cli("topic", "describe", name).stdout
    assert create(False)[:2] == (name, TOPIC_ALREADY_EXISTS)


def test_unsupported_requests_are_logged_with_their_client_at_a_limited_rate(cluster):
    # Negotiation and a malformed request in a supported version are not about versions.
    assert ask(cluster, 18, 99, b"\0") and ask(cluster, 3, 1, b"\0") is None
    forged = 'billing\n{"level":"error"}\x1b[2J'
    for key, version, client_id in ((1, 0, forged), (3, 99, "x" * 30_000), (38, 0, "tokens")):
        assert ask(cluster, key, version, client_id=client_id.encode()) is None
    wait_until(lambda: len(logged(cluster)) == 3, "three lines")
    fields = "api", "version", "supported", "client", "client_id"
    assert [tuple(line[field] for field in fields) for line in logged(cluster)] == [
        ("Fetch", "0", "4-18", "127.0.0.1", forged),
        ("Metadata", "99", "0-13", "127.0.0.1", "x" * 128),
        ("38", "0", "none", "127.0.0.1", "tokens"),
    ]
    assert "\x1b" not in cluster.nodes[0].log

    # A new period may begin meanwhile.
    for number in range(50):
        ask(cluster, 1, 0, client_id=b"retry-%d" % number)
    assert len(logged(cluster)) <= 4
    for version in range(100, 200):
        ask(cluster, 1, version)
    assert 10 <= len(logged(cluster)) <= 20
