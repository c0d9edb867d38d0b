"""Counts instructions, allocations and system calls per operation, and compares them with costs.json.

The nodes run under Callgrind, which needs no hardware counters and counts user space only. One client
sends one request at a time to the leader, so batching does not depend on the machine's speed. What the idle
nodes count in the same time is subtracted. `make verify STEPS=costs` runs this on the release build.
"""

import argparse
import json
import platform
import re
import shutil
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

from bench import REPORTS

from harness import MARTLET, Cluster
from harness.scenarios import eventually

ALLOCATORS = {"malloc", "calloc", "realloc", "memalign", "posix_memalign", "aligned_alloc"}

# These enter the kernel only under Valgrind, which has no vDSO.
CLOCKS = {"clock_gettime", "gettimeofday", "time"}

# The allowed change, as a share of the baseline and as a count. Wake-ups of threads race with their work.
TOLERANCES = {"instructions": (0.1, 0), "allocations": (0.05, 0.5), "system_calls": (0.15, 0.5)}

# Replicas also race with each other, which changes how many messages share a turn.
REPLICATED_FACTOR = 2
ATTEMPTS = 3
OPERATIONS = {
    "put": ["kv", "--op", "put", "--key-space", 100],
    "read": ["kv", "--op", "range", "--key-space", 100],
    "produce": ["stream", "bench", "--batch-records", 1],
}


def parse(profile):
    """The counts in one Callgrind dump with uncompressed names."""
    names, totals = (re.search(rf"^{key}: (.*)", profile, re.M)[1].split() for key in ("events", "totals"))
    events = Counter(dict(zip(names, map(int, totals), strict=False)))
    counts = Counter(instructions=events["Ir"], system_calls=events["sysCount"])
    functions = {}
    for key, value in re.findall(r"^(fn|cfn|calls)=([^\s'@]*)", profile, re.M):
        if key != "calls":
            functions[key] = value
        elif functions["cfn"] in ALLOCATORS and functions["fn"] not in ALLOCATORS:
            counts["allocations"] += int(value)
        elif functions["cfn"] in CLOCKS:
            counts["system_calls"] -= int(value)
    return counts


class CountedCluster(Cluster):
    def __init__(self, count):
        flags = ["--shards", "1", "--heartbeat-interval", "500", "--election-timeout", "5000"]
        super().__init__(size=count, flags=flags)
        words = ["valgrind", "--tool=callgrind", "--collect-systime=yes", "--compress-strings=no"]
        words += ["--dump-line=no", "--fair-sched=yes", "--instr-atstart=no", "--callgrind-out-file=counts"]
        for node in self.nodes:
            node.wrapper = [*words, f"--vgdb-prefix={node.folder}/vgdb"]

    def tell(self, command):
        """Sends a monitor command to every node, and returns the mean time at which they got it."""
        times = []
        for node in self.nodes:
            words = ["vgdb", f"--vgdb-prefix={node.folder}/vgdb", f"--pid={node.process.pid}", command]
            subprocess.run(words, check=True, capture_output=True, timeout=300)
            times.append(time.monotonic())
        return sum(times) / len(times)

    def count(self, work, *arguments):
        """The sum of the nodes' counts during `work`, and the seconds that it covers."""
        began = self.tell("zero")
        work(*arguments)
        seconds, counts = self.tell("dump") - began, Counter()
        for node in self.nodes:
            [dump] = node.folder.glob("counts.*")
            counts += parse(dump.read_text(errors="replace"))
            dump.unlink()
        return counts, seconds

    def cli(self, *words, check=True):
        endpoint = self.leader(300).etcd if {"kv", "doctor"} & {*words} else self.nodes[0].kafka
        words = [MARTLET, *words, "--endpoints", endpoint, "--timeout", 120]
        return subprocess.run(list(map(str, words)), check=check, stdout=subprocess.DEVNULL, timeout=1800)


def measure(nodes, requests):
    found = {}
    with CountedCluster(nodes).boot(600) as cluster:
        create = ["topic", "create", "bench", "--partitions", 1, "--replicas", nodes]
        eventually(lambda: cluster.cli(*create, check=False).returncode == 0, 120)
        # The first health report resolves Swift's metadata, which costs as much as 300 puts.
        cluster.cli("doctor", check=False)
        cluster.tell("instrumentation on")
        for name, words in OPERATIONS.items():
            load = ["bench", *words, "--outstanding", 1, "--count"]
            # Translating new code stalls the nodes, which can cause timeouts or an election.
            eventually(lambda load=load: cluster.cli(*load, 200, check=False).returncode == 0, 600)
            busy, seconds = cluster.count(cluster.cli, *load, requests)
            idle, idle_seconds = cluster.count(time.sleep, seconds)
            for kind in TOLERANCES:
                if not busy[kind]:
                    raise RuntimeError(f"Callgrind counted no {kind}")
                net = busy[kind] - idle[kind] * seconds / idle_seconds
                found[f"{name} {kind}"] = round(net / requests, 1)
    return found


def verdict(name, count, baseline, nodes):
    if name not in baseline:
        return "new"
    share, slack = TOLERANCES[name.split()[-1]]
    allowed = max(baseline[name] * share, slack) * (REPLICATED_FACTOR if nodes > 1 else 1)
    return "ok" if abs(count - baseline[name]) <= allowed else "worse" if count > baseline[name] else "better"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--record", action="store_true", help="replace this architecture's baseline")
    parser.add_argument("--baseline", type=Path, default=Path(__file__).with_suffix(".json"))
    parser.add_argument(
        "--nodes", type=int, action="append", choices=[1, 3], help="by default as in the baseline"
    )
    parser.add_argument("--requests", type=int, default=2000, help="per operation")
    options = parser.parse_args()
    if not shutil.which("valgrind"):
        parser.error("valgrind is not installed: run `make setup`")
    stored = json.loads(options.baseline.read_text()) if options.baseline.exists() else {}
    baselines = stored.setdefault(platform.machine(), {})
    if not baselines and not options.record:
        parser.error(f"{options.baseline} has no baseline for {platform.machine()}: add one with --record")
    verdicts, results = set(), {}
    for nodes in options.nodes or [int(size.partition("-")[0]) for size in baselines] or [1]:
        size, found = f"{nodes}-node", {}
        baseline = baselines.get(size, {})
        # A stray election or snapshot adds work to one attempt, and a regression to all.
        for _ in range(ATTEMPTS):
            found = {name: min(n, found.get(name, n)) for name, n in measure(nodes, options.requests).items()}
            judged = {name: verdict(name, count, baseline, nodes) for name, count in found.items()}
            if options.record or "worse" not in judged.values():
                break
        for name, count in found.items():
            print(
                f"{judged[name]:7}{size} {name:22}{count:12,.1f}  baseline {baseline.get(name)}", flush=True
            )
        verdicts.update(judged.values())
        results[size] = found
    REPORTS.mkdir(exist_ok=True)
    (REPORTS / "costs.json").write_text(json.dumps(results, indent=2) + "\n")
    if options.record:
        baselines |= results
        options.baseline.write_text(json.dumps(stored, indent=2) + "\n")
    elif verdicts != {"ok"}:
        print(f"If the change is intended, run `{sys.executable} {sys.argv[0]} --record`.")
        sys.exit(bool(verdicts & {"worse", "new"}))


if __name__ == "__main__":
    main()
