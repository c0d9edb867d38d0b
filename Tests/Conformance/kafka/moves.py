"""Partitions that move between three nodes while a producer writes to them, and leaders by choice."""

import subprocess

from programs import SECONDS, run_client
from harness.scenarios import launch


def read(brokers):
    """The offsets and values of the partition that has moved."""
    command = ["kcat", "-b", brokers, "-C", "-t", "moved", "-p", "0", "-e", "-q", "-f", "%o %s\n"]
    return subprocess.run(command, capture_output=True, text=True, timeout=SECONDS).stdout.splitlines()


def compare(checks, _system):
    with launch("martlet", 3) as cluster:
        brokers = ",".join(node.kafka for node in cluster.nodes)
        run_client(checks, "moves", "moves_client.py", brokers)
        before = read(brokers)
        # Each start reads in the control group's log of all the places where the partition has been.
        for node in cluster.nodes:
            node.stop()
            node.start(wait=False)
            cluster.wait_readable([node])
        checks.check("moves: every node starts again", all(node.is_running for node in cluster.nodes))
        after = read(brokers)
        checks.check("moves: and has kept what came to it", bool(before) and after == before,
                     f"{len(before)} records before, {len(after)} after")
