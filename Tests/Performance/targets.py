"""Measures the speed targets beside etcd, Apache Kafka and Valkey: `make bench WHAT=targets`.

One system works at a time, in rotating order, and every part runs once per round. A part's rounds are saved
in PART.json as they end, and replace those of an earlier run unless `--append` is given. The table and the
chart have the medians of all parts in the output folder, so parts can be measured separately, and Ctrl-C
loses only the current one.
"""

import argparse
import json
import os
import shutil
import subprocess
import tempfile
import time
from functools import partial
from pathlib import Path

import target_keys
import target_streams
from bench import REPORTS, machine
from chart import chart
from streams import rotated
from target_rows import number, summarize, table

from harness import MARTLET, Authority, etcd_program
from harness.cache import VALKEY_SERVER

# Each part's measurement and peer.
PARTS = {
    "bulk": (target_streams.bulk, "kafka"),
    "bulk-tls": (partial(target_streams.bulk, tls=True), "kafka"),
    "groups": (target_streams.consumer_groups, "kafka"),
    "groups-tls": (partial(target_streams.consumer_groups, tls=True), "kafka"),
    "java": (target_streams.from_java, "kafka"),
    "tail": (target_streams.tail, "kafka"),
    "keys": (target_keys.saturated, "etcd"),
    "keys-tls": (partial(target_keys.saturated, tls=True), "etcd"),
    "own-client": (target_keys.from_own_client, "etcd"),
    "leases": (target_keys.leases, "etcd"),
    "paced": (target_keys.paced, "etcd"),
    "beside": (target_streams.puts_beside_producer, None),
    "shards": (target_keys.reads_on_one_node, "one-shard"),
    "failover": (target_keys.failover, "etcd"),
    "cache": (target_keys.pipelined_cache, "valkey"),
    "large": (target_keys.large_keyspace, "etcd"),
}


def parse_options():
    def pids(text):
        return [int(word) for word in text.replace(",", " ").split()]

    def add_with_variable(flag, text, default=None, **more):
        variable = flag[2:].upper().replace("-", "_")
        add(flag, default=os.environ.get(variable) or default, help=f"{text} (${variable})", **more)

    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add_with_variable("--parts", f"some of '{' '.join(PARTS)}'", type=str.split)
    add("--rounds", type=int, default=3)
    add_with_variable("--append", "add the rounds to the saved ones", action="store_true")
    add("--seconds", type=int, default=10, help="the length of one run")
    add("--no-peers", action="store_true", help="measure only Martlet")
    add("--report", action="store_true", help="measure nothing, and report the saved parts")
    add("--output", type=Path, default=REPORTS / "targets", help="the folder for the results")
    add_with_variable("--older", "another Martlet binary to measure")
    add_with_variable("--etcd", "an etcd binary other than that of the tests")
    add_with_variable("--kafka", "HOST:PORT of one of three local brokers")
    add_with_variable("--kafka-pids", "their process IDs", type=pids)
    add_with_variable("--kafka-data", "a folder that contains their log.dirs", type=Path)
    add_with_variable("--kafka-tls", "HOST:PORT of a TLS listener of theirs")
    add_with_variable("--kafka-ca", "its CA certificate")
    add_with_variable("--warm-up", "the seconds of load for Kafka's JIT compiler", default=180, type=int)
    options = parser.parse_args()
    options.parts = list(dict.fromkeys(options.parts or PARTS))
    if unknown := [part for part in options.parts if part not in PARTS]:
        parser.error(f"unknown part '{unknown[0]}': choose from {' '.join(PARTS)}")
    if min(options.rounds, options.seconds) < 1:
        parser.error("--rounds and --seconds must be at least 1")
    if not options.report:
        check_peers(parser, options)
    return options


def check_peers(parser, options):
    """Also sets `binaries`, the programs by system."""
    if not bool(options.kafka) == bool(options.kafka_pids) == bool(options.kafka_data):
        parser.error("--kafka, --kafka-pids and --kafka-data are needed together")
    if bool(options.kafka_tls) != bool(options.kafka_ca) or (options.kafka_tls and not options.kafka):
        parser.error("--kafka-tls and --kafka-ca are needed together, and with --kafka")
    for pid in options.kafka_pids or []:
        if not os.access(f"/proc/{pid}/io", os.R_OK):
            parser.error(f"--kafka-pids: {pid} is not a process of this user")
    if "cache" in options.parts and not VALKEY_SERVER:
        parser.error("the part 'cache' needs Valkey: run `make setup`, or choose other --parts")
    programs = {"martlet": MARTLET, "etcd": options.etcd or etcd_program("etcd")}
    programs |= {"older": options.older, "valkey": VALKEY_SERVER}
    options.binaries = {
        system: os.path.abspath(shutil.which(name) or parser.error(f"{name} is not a program"))
        for system, name in programs.items()
        if name
    }


def systems_of(part, options):
    peer = PARTS[part][1]
    lacks_kafka = peer == "kafka" and not (options.kafka_tls if part.endswith("-tls") else options.kafka)
    peers = [] if options.no_peers or lacks_kafka or not peer else [peer]
    return ["martlet", *peers, *(["older"] if options.older else [])]


def earlier_result(part, setup, options):
    """The result to which this run adds its rounds."""
    path = options.output / f"{part}.json"
    if not options.append or not path.exists():
        return {"rounds": 0, "setup": setup, "figures": {}}
    result = json.loads(path.read_text())
    if result["setup"] != setup:
        raise SystemExit(f"cannot append to {path}: it has '{result['setup']}', and this run has '{setup}'")
    return result


def measure(options):
    hardware = machine()
    versions = {
        system: subprocess.check_output([path, "--version"], text=True).splitlines()[0]
        for system, path in options.binaries.items()
    }
    results = {}
    for part in options.parts:
        used = [versions.get(system, system) for system in systems_of(part, options)]
        results[part] = earlier_result(part, "; ".join([f"{options.seconds} s", *used, hardware]), options)
    if options.warm_up and any("kafka" in systems_of(part, options) for part in options.parts):
        target_streams.warm_kafka(options)
    for _ in range(options.rounds):
        for part, result in results.items():
            for system in rotated(systems_of(part, options), result["rounds"]):
                # Otherwise this run's syncs would wait for the previous run's pages.
                os.sync()
                began = time.monotonic()
                found = PARTS[part][0](system, options)
                values = (f"{name}={number(value)}" for name, value in found.items())
                print(f"{part}, {system}, {time.monotonic() - began:.0f} s:", *values, flush=True)
                for name, value in found.items():
                    result["figures"].setdefault(name, {}).setdefault(system, []).append(value)
            result["rounds"] += 1
            (options.output / f"{part}.json").write_text(json.dumps(result, indent=2) + "\n")


def report(folder):
    paths = {part: folder / f"{part}.json" for part in PARTS}
    results = {part: json.loads(path.read_text()) for part, path in paths.items() if path.exists()}
    rows, setups = summarize(results), {}
    for part, result in results.items():
        setups.setdefault(f"{result['rounds']} × {result['setup']}", []).append(part)
    lines = [table(rows), "", *(f"- {', '.join(parts)}: {setup}" for setup, parts in setups.items())]
    (folder / "targets.md").write_text("\n".join(lines) + "\n", encoding="utf-8")
    charted = [each for _, summaries in rows for each in summaries if each.target]
    (folder / "targets.svg").write_text(chart(charted), encoding="utf-8")
    print("", *lines, f"\ntargets.md and targets.svg are in {folder}", sep="\n")


def main():
    options = parse_options()
    # Empty selects the default count; the harness would ask for two.
    os.environ.setdefault("MARTLET_SHARDS", "")
    for folder in (REPORTS, options.output):
        folder.mkdir(parents=True, exist_ok=True)
    try:
        if not options.report:
            with tempfile.TemporaryDirectory() as folder:
                options.authority = Authority(folder)
                measure(options)
    finally:
        report(options.output)


if __name__ == "__main__":
    main()
