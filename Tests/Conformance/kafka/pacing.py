"""Kafka's port sends without pacing to clients of its own machine; to others as the system has chosen."""

import subprocess
from pathlib import Path

from bad_requests import API_VERSIONS, Subject, request
from cluster import Cluster

CHOSEN = Path("/proc/sys/net/ipv4/tcp_congestion_control")


def compare(checks, _system):
    with Cluster("martlet") as cluster:
        subject = Subject(checks, cluster.nodes[0])
        for source, wanted in (("127.0.0.1", "reno"), ("127.0.0.2", CHOSEN.read_text().strip())):
            with subject.connect(source) as connection:
                # Once it answers, the node has set the socket up.
                connection.sendall(request(API_VERSIONS, 0, b""))
                connection.recv(1)
                told = subprocess.run(["ss", "-Htin", "dst", "%s:%d" % connection.getsockname()],
                                      capture_output=True, text=True, timeout=60).stdout
            checks.check(f"pacing: the congestion control for a client at {source}", wanted in told.split(), told)
