"""Partitions that move between three nodes while a producer writes to them, and leaders by choice."""

import json
import subprocess

from clients import HERE, PYTHON, SECONDS
from cluster import Cluster


def read(brokers):
    """The offsets and values of the partition that has moved."""
    command = ["kcat", "-b", brokers, "-C", "-t", "moved", "-p", "0", "-e", "-q", "-f", "%o %s\n"]
    return subprocess.run(command, capture_output=True, text=True, timeout=SECONDS).stdout.splitlines()


def compare(checks, _system):
    with Cluster("martlet", 3) as cluster:
        brokers = ",".join(node.kafka for node in cluster.nodes)
        done = subprocess.run([str(PYTHON), "-B", str(HERE / "moves_client.py"), brokers],
                              capture_output=True, text=True, timeout=SECONDS)
        for line in done.stdout.splitlines():
            what, holds, detail = json.loads(line)
            checks.check(f"moves: {what}", holds, detail)
        checks.check("moves: ran to its end", done.returncode == 0, done.stderr[-3000:])
        before = read(brokers)
        # Each start reads in the control group's log of all the places where the partition has been.
        for node in cluster.nodes:
            node.end()
            node.start()
            cluster.wait_ready([node])
        checks.check("moves: every node starts again", all(node.is_running for node in cluster.nodes))
        after = read(brokers)
        checks.check("moves: and has kept what came to it", bool(before) and after == before,
                     f"{len(before)} records before, {len(after)} after")
