"""The cluster settings that close Kafka connections, on real sockets."""

import struct
import sys

from harness import MARTLET, Process, consume, create_topic, wait_until
from harness.network import Network
from harness.raw_produce import produce_frame

# The connections that stay open spread the rejected ones over the shards.
REJECTED_CLIENT = """
import socket
kept = []
for _ in range(4):
    kept.append(socket.create_connection(("10.9.0.1", 9092), 30))
    for source in ("10.9.0.2", "127.0.0.6"):  # The second is Istio's sidecar.
        assert socket.create_connection(("10.9.0.1", 9092), 30, (source, 0)).recv(1) == b""
"""


def test_a_connection_that_waits_for_the_node_is_not_idle(make_cluster):
    def config(*words):
        # On a busy machine, the command's own connection can time out.
        wait_until(lambda: cluster.cli("cluster", "config", *words), "the setting", ignore=AssertionError)

    cluster = make_cluster(1)
    for topic in ("empty", "slow"):
        create_topic(cluster, topic)
    cluster.cli("quota", "set", "--tenant", "default", "write-rate=20000")
    idle, poller, producer = (cluster.raw_kafka() for _ in range(3))
    fetch = struct.pack(">hhihiiiibih5siiqi", 1, 4, 0, -1, -1, 3000, 1, 999, 0, 1, 5, b"empty", 1, 0, 0, 999)
    poller.socket.sendall(struct.pack(">i", len(fetch)) + fetch)
    producer.socket.sendall(b"".join(produce_frame("slow", bytes(size), acks=0) for size in (80_000, 1, 1)))
    config("set", "connections.max.idle.ms=1000")
    assert b"empty" in poller.read_frame()
    assert idle.socket.recv(1) == producer.socket.recv(1) == b""
    config("unset", "connections.max.idle.ms")
    assert len(consume(cluster, "slow")) == 3


def test_a_limit_rejects_others_and_can_be_undone_on_the_node(tmp_path):
    """Nothing answers at the advertised address, as when another node has reached its limit."""
    flags = [
        f"--data-dir={tmp_path}/data",
        "--shards=2",
        "--kafka=10.9.0.1:9092",
        "--kafka-advertised=10.9.0.3:9092",
    ]
    with Network(tmp_path / "network.log") as network:

        def config(*words):
            return network.run(
                MARTLET, "cluster", "config", *words, "--endpoints=10.9.0.1:9092", "--timeout=30"
            )

        network.run("ip", "address", "add", "10.9.0.1/24", "dev", "lo")
        with Process(network.command(MARTLET, "start", "--dev", *flags), tmp_path / "node.log"):
            wait_until(lambda: config("set", "max.connections=0"), "the limit", ignore=AssertionError)
            network.run(sys.executable, "-c", REJECTED_CLIENT)
            config("unset", "max.connections")
