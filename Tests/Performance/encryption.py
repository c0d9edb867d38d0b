"""Measure the CPU time that encryption at rest costs one replica, per GB produced and per GB consumed.

    PYTHONPATH=Tests/Conformance/suite .build-venv/bin/python Tests/Performance/encryption.py

$MARTLET names a release build; the default is bin/martlet. Each round starts a new single node without and
with a key. Its record memory is small, so that nearly every record reaches a segment and is read from there.
"""

import argparse
import os
import statistics
import tempfile
from pathlib import Path

from harness import Cluster, create_topic
from harness.footprint import process_cpu_seconds

RECORD_BYTES = 1_000


def measure(is_encrypted: bool, megabytes: int) -> dict[str, float]:
    """Return the node's CPU-seconds per GB, by operation."""
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, 1) as cluster:
        node = cluster.nodes[0]
        node.flags = ["--shards", "1", "--record-memory-bytes", "16MiB"]
        if is_encrypted:
            key = Path(folder) / "wrapping.key"
            key.write_text(os.urandom(32).hex())
            node.flags += ["--encryption-key-file", key]
        create_topic(cluster.start(), "bench")
        count = str(megabytes * 1_000_000 // RECORD_BYTES)
        loads = {"produce": ["--count", count, "--record-bytes", str(RECORD_BYTES)], "consume": []}
        costs = {}
        for operation, flags in loads.items():
            start = process_cpu_seconds(node.process.pid)
            cluster.cli("bench", "stream", "bench", "--op", operation, *flags, timeout=1800)
            costs[operation] = (process_cpu_seconds(node.process.pid) - start) / (megabytes / 1_000)
        return costs


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--megabytes", type=int, default=1_000, help="data per run")
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    rounds = [
        [measure(is_encrypted, arguments.megabytes) for is_encrypted in (False, True)]
        for _ in range(arguments.rounds)
    ]
    print(f"Node CPU-seconds per GB, median of {arguments.rounds} rounds\n")
    print("| operation | unencrypted | encrypted | cost |\n|---|---|---|---|")
    for operation in ("produce", "consume"):
        plain, encrypted = (statistics.median(runs[side][operation] for runs in rounds) for side in (0, 1))
        print(f"| {operation} | {plain:.2f} | {encrypted:.2f} | {encrypted - plain:.2f} |")


if __name__ == "__main__":
    main()
