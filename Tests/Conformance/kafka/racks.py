"""Consumers read from the replica in their own rack (KIP-392), whoever leads."""

from programs import run_client
from harness.scenarios import new_cluster

COUNTER = "martlet_records_fetched_bytes_total"


def compare(checks, _system):
    cluster = new_cluster("martlet", 3)
    for node in cluster.nodes:
        node.flags += ["--rack", f"zone-{node.name}"]
    with cluster.boot():
        brokers = ",".join(node.kafka for node in cluster.nodes)
        for node in [None, *cluster.nodes]:
            before = {other.name: other.metric(COUNTER) for other in cluster.nodes}
            rack = f"zone-{node.name}" if node else ""
            run_client(checks, f"racks, {rack or 'no rack'}", "racks_client.py", brokers, rack)
            served = {other.name: other.metric(COUNTER) - before[other.name] for other in cluster.nodes}
            if node:
                share = served[node.name] / max(1, sum(served.values()))
                checks.check(f"racks: a consumer in {rack} reads there", share > 0.7, served)
