"""Measures the speed targets beside etcd and Apache Kafka: `make bench WHAT=targets`.

One system works at a time, in rotating order. Every round is kept in targets.json, and targets.svg shows the
medians. CPU is that of the server processes, so it leaves out the kernel's writeback of unsynced pages.
"""

import argparse
import json
import os
import shutil
import statistics
import subprocess
import time
from pathlib import Path

import target_keys
import target_streams
from bench import REPORTS, machine
from chart import chart, figure
from load import MARTLET, etcd_binary
from streams import rotated

# Each part's measurement, and the peers that it applies to.
PARTS = {
    "produce": (target_streams.produce, ["kafka", "kafka-synced"]),
    "tail": (target_streams.tail, ["kafka"]),
    "saturated": (target_keys.saturated, ["etcd"]),
    "paced": (target_keys.paced, ["etcd"]),
    "shards": (target_keys.reads_on_one_node, ["one-shard"]),
    "beside": (target_streams.puts_beside_producer, []),
    "failover": (target_keys.failover, ["etcd"]),
}

# The title, the unit and the target: a multiple of a peer's median, or a value if there is no peer.
ROWS = {
    "produce_rate": ("Produce 1 KiB to 12 partitions", "MB/s", 1, "kafka"),
    "produce_cpu": ("CPU for producing", "s/GB", 0.5, "kafka"),
    "disk_bytes": ("Disk bytes per replica and record byte", "×", 1.15, None),
    "produce_p99": ("Produce p99 at 500/s after bulk writes", "ms", 1, "kafka"),
    "put_cpu": ("CPU per put at saturation", "µs", 0.1, "etcd"),
    "read_cpu": ("CPU per linearizable read", "µs", 0.1, "etcd"),
    "paced_cpu": ("CPU per put at 2,000/s", "µs", 0.5, "etcd"),
    "paced_p50": ("Put p50 at 2,000/s", "ms", 0.5, "etcd"),
    "shard_read_cpu": ("Read CPU on one node", "µs", 1.05, "one-shard"),
    "beside_ratio": ("Put p50 beside a producer, against alone", "×", 2, None),
    "failover": ("Writes resume after the leader dies", "s", 0.2, None),
}


def summary(name, rounds):
    """One row of the results; `met` is None if the target's peer was not measured."""
    title, unit, factor, peer = ROWS[name]
    medians = {system: statistics.median(values) for system, values in rounds.items()}
    better = "higher" if name == "produce_rate" else "lower"
    target = met = None
    if peer is None or peer in medians:
        target = factor * medians.get(peer, 1)
        met = medians["martlet"] >= target if better == "higher" else medians["martlet"] <= target
        if name == "produce_p99":
            met = all(ours < theirs for ours, theirs in zip(rounds["martlet"], rounds[peer], strict=True))
    return {"title": title, "unit": unit, "better": better, "medians": medians, "target": target, "met": met}


def parse_options():
    def pids(text):
        return [int(word) for word in text.replace(",", " ").split()]

    parser = argparse.ArgumentParser(description=__doc__)
    add, variable = parser.add_argument, lambda name: os.environ.get(name) or None
    add("--only", action="append", choices=list(PARTS), help="a part; repeatable")
    add("--rounds", type=int, default=3)
    add("--seconds", type=int, default=6, help="the length of one run")
    add("--etcd", default=variable("ETCD"), help="an etcd binary; by default $ETCD, or that of the tests")
    add("--kafka", default=variable("KAFKA"), help="HOST:PORT of one of three local brokers, or $KAFKA")
    add("--kafka-pids", type=pids, default=variable("KAFKA_PIDS"), help="their process IDs, or $KAFKA_PIDS")
    add("--warm-up", type=int, default=180, help="the seconds of load for Kafka's JIT compiler")
    # Kafka works on one request of a connection at a time, so few connections would hold it back.
    add(
        "--bulk",
        type=int,
        nargs=2,
        default=[12, 256],
        metavar=("CONNECTIONS", "BATCH_RECORDS"),
        help="the producer's load",
    )
    add("--older", default=variable("OLDER"), help="another Martlet binary to measure, or $OLDER")
    add(
        "--clients",
        choices=["all", "leader", "followers"],
        default="all",
        help="the nodes that get key requests",
    )
    add("--output", type=Path, default=REPORTS, help="the folder for the results")
    options = parser.parse_args()
    if min(options.rounds, options.seconds) < 1:
        parser.error("--rounds and --seconds must be at least 1")
    if bool(options.kafka) != bool(options.kafka_pids):
        parser.error("--kafka and --kafka-pids are needed together")
    for pid in options.kafka_pids or []:
        if not os.access(f"/proc/{pid}/io", os.R_OK):
            parser.error(f"--kafka-pids: {pid} is not a process of this user")
    options.binaries = {}
    for system, name in {
        "martlet": MARTLET,
        "etcd": options.etcd or etcd_binary("etcd"),
        "older": options.older,
    }.items():
        if name:
            path = shutil.which(name) or parser.error(f"{name} is not a program")
            options.binaries[system] = os.path.abspath(path)
    return options


def main():
    options, began = parse_options(), time.monotonic()
    # Empty selects the default count; the harness would ask for two.
    os.environ.setdefault("MARTLET_SHARDS", "")
    versions = {
        system: subprocess.check_output([path, "--version"], text=True).splitlines()[0]
        for system, path in options.binaries.items()
    }
    print(machine(), *versions.values(), sep="\n", flush=True)
    rounds, rows = {}, {}
    settings = {name: getattr(options, name) for name in ("seconds", "clients", "bulk", "warm_up")}
    results = {
        "machine": machine(),
        "versions": versions,
        "settings": settings,
        "rows": rows,
        "rounds": rounds,
    }
    options.output.mkdir(parents=True, exist_ok=True)
    parts = [PARTS[name] for name in PARTS if name in (options.only or PARTS)]
    if options.kafka and any("kafka" in peers for _, peers in parts):
        target_streams.warm_kafka(options)
    for measure, peers in parts:
        systems = ["martlet", *(peer for peer in peers if options.kafka or not peer.startswith("kafka"))]
        systems += ["older"] if options.older else []
        for turn in range(options.rounds):
            for system in rotated(systems, turn):
                # Otherwise this run's syncs would wait for the previous run's pages.
                os.sync()
                found = measure(system, options)
                print(
                    f"{system:13}", *(f"{name}={figure(value)}" for name, value in found.items()), flush=True
                )
                for name, value in found.items():
                    rounds.setdefault(name, {}).setdefault(system, []).append(value)
        rows |= {name: summary(name, rounds[name]) for name in ROWS if "martlet" in rounds.get(name, {})}
        (options.output / "targets.json").write_text(json.dumps(results, indent=2) + "\n")
        (options.output / "targets.svg").write_text(chart(list(rows.values())), encoding="utf-8")
    print("\n| work | medians | target |\n|---|---|---|")
    for row in rows.values():
        medians = ", ".join(f"{system} {figure(value)}" for system, value in row["medians"].items())
        verdict = "met" if row["met"] else "**missed**"
        target = "no peer" if row["met"] is None else f"{figure(row['target'])}: {verdict}"
        print(f"| {row['title']}, {row['unit']} | {medians} | {target} |")
    print(f"\n{time.monotonic() - began:.0f} s; targets.json and targets.svg are in {options.output}")


if __name__ == "__main__":
    main()
