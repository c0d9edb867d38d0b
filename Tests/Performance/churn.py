"""Checks that memory, descriptors and disk level off while clients create and delete things on three nodes.

The first third of the run fills the caches and the journal. On each node, the peaks of the last third must
not exceed those of the second by more than a margin.
"""

import argparse
import sys
import tempfile
import time

from harness import Cluster, Node, footprint
from harness.churn import ROUNDS_AT_ONCE, Churn

SAMPLES = 60
# Disk use moves in steps of a journal file.
MARGINS = {"memory, MiB": 4, "descriptors": 8, "disk, MiB": 64, "files and folders": 32}


def sample(node: Node) -> list[float]:
    """In the order of MARGINS."""
    sizes = footprint.stored_sizes(node)
    return [
        footprint.memory_bytes(node) / 2**20,
        footprint.descriptor_count(node),
        sum(sizes) / 2**20,
        len(sizes),
    ]


def run(cluster: Cluster, rounds: int, rate: float) -> dict[Node, list[list[float]]]:
    churn, began = Churn(cluster), time.monotonic()
    samples = {node: [] for node in cluster.nodes}
    for step in range(SAMPLES):
        end = rounds * (step + 1) // SAMPLES
        for start in range(rounds * step // SAMPLES, end, ROUNDS_AT_ONCE):
            numbers = range(start, min(end, start + ROUNDS_AT_ONCE))
            churn.run_rounds(numbers)
            time.sleep(max(0, began + numbers.stop / rate - time.monotonic()))
        for node, series in samples.items():
            series.append(sample(node))
            # Scrapes keep state for each name too.
            assert node.get("/metrics")[0] == 200
        latest = "  ".join(" ".join(f"{value:.0f}" for value in each[-1]) for each in samples.values())
        cpu = sum(map(footprint.cpu_seconds, cluster.nodes))
        print(f"{time.monotonic() - began:.0f} s, {cpu:.0f} CPU-s:  {latest}", file=sys.stderr)
    print(f"{rounds:,} rounds in {time.monotonic() - began:.0f} s")
    return samples


def report(samples: dict[Node, list[list[float]]]) -> bool:
    """Print the peaks, and return whether all have levelled off."""
    print("| node | peak | first third | second | last | |\n|---|---|---|---|---|---|")
    verdicts, third = [], SAMPLES // 3
    for node, series in samples.items():
        for (name, margin), values in zip(MARGINS.items(), zip(*series, strict=True), strict=True):
            first, second, last = (max(values[start : start + third]) for start in range(0, SAMPLES, third))
            verdicts.append("level" if last <= second + margin else "grows")
            print(f"| {node} | {name} | {first:.0f} | {second:.0f} | {last:.0f} | {verdicts[-1]} |")
    return "grows" not in verdicts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=3600, help="the length, if the nodes keep up")
    parser.add_argument("--rate", type=float, default=1, help="rounds per second")
    options = parser.parse_args()
    if (rounds := int(options.seconds * options.rate)) < SAMPLES or options.rate <= 0:
        parser.error(f"--seconds and --rate must give at least {SAMPLES} rounds")
    with (
        tempfile.TemporaryDirectory(prefix="martlet-churn-") as folder,
        Cluster(folder, flags=["--memory", "256MiB"]) as cluster,
    ):
        sys.exit(0 if report(run(cluster.start(), rounds, options.rate)) else 1)


if __name__ == "__main__":
    main()
