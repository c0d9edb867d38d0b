"""Check `martlet plan`: predict loads from measured ones, then measure them too.

    PYTHONPATH=Tests/Conformance/suite .build-venv/bin/python Tests/Performance/capacity.py

$MARTLET names a release build; the default is bin/martlet. Every run gets three new nodes. The plans come
from Deploy/workloads/mixed.yaml, measured at its own rate, and then also at a third of it.
"""

import argparse
import json
import statistics
import tempfile
from pathlib import Path
from typing import Any

from harness import MARTLET, ROOT, Cluster, run

EXAMPLES = ROOT / "Deploy" / "workloads"
BASE = EXAMPLES / "mixed.yaml"
BASE_RATE = 1_000
# A workload and its rate: first the measured mix at another rate, then other mixes.
TARGETS = [(BASE, 2_500), (EXAMPLES / "coordination.yaml", 2_000), (EXAMPLES / "events.yaml", 300)]
RATES = ["journal", "peer_received", "client_received", "client_sent"]


def measure(workload: Path, rate: float, result: Path, arguments: argparse.Namespace) -> Any:
    """Run a workload on a new cluster, and save and return its result."""
    with (
        tempfile.TemporaryDirectory() as folder,
        Cluster(folder, 3, flags=["--shards", "1"], binary=arguments.nodes) as cluster,
    ):
        cluster.start()
        ports = ["--endpoints", cluster.endpoints, "--kafka-endpoints", cluster.bootstrap, "--timeout", 30]
        load = ["--rate", rate * arguments.scale, "--duration", arguments.seconds]
        done = run(MARTLET, "bench", "run", workload, *ports, *load, "-o", "json", timeout=1800)
    result.write_text(done.stdout)
    return json.loads(done.stdout)


def predict(workload: Path, rate: float, results: list[Path], arguments: argparse.Namespace) -> Any:
    """The mean node's usage at the mean rate, with all three nodes up."""
    flags = ["--rate", rate * arguments.scale, "--nodes", 3, "--after", f"{arguments.seconds}s", "-o", "json"]
    flags += [word for result in results for word in ("--bench", result)]
    # Exit code 1 means only that the workload would not fit.
    done = run(MARTLET, "plan", workload, *flags, check=False)
    assert done.stdout, done.stderr
    return json.loads(done.stdout)["scenarios"][0]["mean_node"]


def rows(result: Any, plans: list[Any]) -> list[tuple[str, float, list[float]]]:
    """Each quantity's name, its measured mean per node, and its predictions."""

    def mean(name: str) -> float:
        return float(statistics.mean(node["usage"][name] for node in result["nodes"]))

    seconds = result["seconds"]
    table = [
        ("CPU, cores", mean("cpu_seconds") / seconds, "cores", 1.0),
        ("memory, MiB", mean("memory_bytes"), "memory_bytes", 2.0**20),
        ("records stored, MB", (result["topic_bytes"] or 0) / 3, "record_bytes", 1e6),
    ]
    for name in RATES:
        label = f"{name.replace('_', ' ')}, MB/s"
        table.append((label, mean(f"{name}_bytes") / seconds, f"{name}_bytes_per_second", 1e6))
    return [
        (label, measured / unit, [plan[field] / unit for plan in plans])
        for label, measured, field, unit in table
        if measured
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--seconds", type=int, default=60, help="per run; 60 holds whole periods of bursts")
    parser.add_argument("--scale", type=float, default=1, help="a factor for every rate")
    parser.add_argument("--nodes", type=Path, default=MARTLET, help="another binary for the nodes")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        base, slow, target = (Path(name) / f"{run}.json" for run in ("base", "slow", "target"))
        measure(BASE, BASE_RATE, base, arguments)
        measure(BASE, BASE_RATE / 3, slow, arguments)
        print(f"Mean per node, planned from {BASE.name} at {BASE_RATE * arguments.scale:g} operations/s\n")
        print("| load | quantity | measured | from one result | from two results |\n|---|---|---|---|---|")
        for workload, rate in TARGETS:
            plans = [predict(workload, rate, results, arguments) for results in ([base], [base, slow])]
            load = f"{workload.name} at {rate * arguments.scale:g}/s"
            for label, measured, predictions in rows(measure(workload, rate, target, arguments), plans):
                cells = [f"{each:.3g} ({each / measured - 1:+.0%})" for each in predictions]
                print(f"| {load} | {label} | {measured:.3g} | {' | '.join(cells)} |", flush=True)
                load = ""


if __name__ == "__main__":
    main()
