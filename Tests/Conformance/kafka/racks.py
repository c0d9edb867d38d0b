"""Consumers read from the replica in their own rack (KIP-392), whoever leads."""

import json
import subprocess
from pathlib import Path

from clients import PYTHON
from cluster import Cluster

PROGRAM = Path(__file__).resolve().with_name("racks_client.py")
COUNTER = "martlet_records_fetched_bytes_total"


def compare(checks, _system):
    cluster = Cluster("martlet", 3)
    for node in cluster.nodes:
        node.command += ["--rack", f"zone-{node.name}"]
    with cluster:
        brokers = ",".join(node.kafka for node in cluster.nodes)
        for node in [None, *cluster.nodes]:
            before = {other.name: other.metric(COUNTER, seconds=10) for other in cluster.nodes}
            rack = f"zone-{node.name}" if node else ""
            done = subprocess.run([str(PYTHON), "-B", str(PROGRAM), brokers, rack],
                                  capture_output=True, text=True, timeout=120)
            for line in done.stdout.splitlines():
                what, holds, detail = json.loads(line)
                checks.check(f"racks: {what}", holds, detail)
            checks.check(f"racks: the client ran to its end ({rack or 'no rack'})",
                         done.returncode == 0, done.stderr[-2000:])
            served = {other.name: other.metric(COUNTER, seconds=10) - before[other.name] for other in cluster.nodes}
            if node:
                share = served[node.name] / max(1, sum(served.values()))
                checks.check(f"racks: a consumer in {rack} reads there", share > 0.7, served)
