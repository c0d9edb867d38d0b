"""What is sent to a loopback address has no pacing; elsewhere it is as the system has chosen."""

import subprocess
from pathlib import Path

from bad_requests import API_VERSIONS, Subject, request
from harness.scenarios import new_cluster

CHOSEN = Path("/proc/sys/net/ipv4/tcp_congestion_control")


def sockets_to(address):
    return subprocess.run(["ss", "-Htin", "dst", address], capture_output=True, text=True,
                          timeout=60).stdout.split()


def compare(checks, _system):
    cluster = new_cluster("martlet", 3)
    near, far, _ = cluster.nodes
    far.flags += ["--kafka-advertised", far.kafka]
    far.hosts["kafka"] = "0.0.0.0"
    with cluster.boot():
        far.hosts.clear()  # Clients come by loopback.
        for node, what, wanted in ((near, "a loopback address", "reno"),
                                   (far, "all addresses", CHOSEN.read_text().strip())):
            with Subject(checks, node).connect() as connection:
                # Once it answers, the node has taken the connection.
                connection.sendall(request(API_VERSIONS, 0, b""))
                connection.recv(1)
                told = sockets_to("%s:%d" % connection.getsockname())
            checks.check(f"pacing: the congestion control of Kafka's port on {what}", wanted in told, told)
        told = sockets_to(near.peer)
        checks.check("pacing: the congestion control towards a peer on this machine", "reno" in told, told)
