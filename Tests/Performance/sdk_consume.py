"""Compares the SDK's consumer with librdkafka: throughput, CPU time, and memory while the application stalls.

Both read committed records one at a time from one node, and verify checksums. `make bench WHAT=sdk` runs this
with the suite's harness; $SDK_BENCHMARK is the path of the SDKBenchmark executable.
"""

import argparse
import json
import os
import statistics
import subprocess
import tempfile
import time
from dataclasses import replace
from pathlib import Path

from sdk_streams import LOADS, compile_peer, peak_mebibytes

from harness import Cluster, create_topic, run


def measure(command: list[str], count: int, size: int) -> tuple[float, float]:
    """Returns the records per second, and the client's CPU microseconds per record."""
    before = os.times()
    result = json.loads(run(*command).stdout)
    after = os.times()
    assert (result["records"], result["bytes"]) == (count, count * size), result
    cpu = after.children_user + after.children_system - before.children_user - before.children_system
    return count / result["seconds"], 1e6 * cpu / count


def stalled_memory(command: list[str], seconds: float) -> tuple[float, float]:
    """Returns a consumer's peak memory in MiB, halfway through a stall and at its end."""
    with subprocess.Popen([*command, "--stall-seconds", "3600"]) as consumer:
        try:
            time.sleep(seconds / 2)
            halfway = peak_mebibytes(consumer.pid)
            time.sleep(seconds / 2)
            return halfway, peak_mebibytes(consumer.pid)
        finally:
            consumer.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--scale", type=float, default=1, help="multiplies the number of records")
    parser.add_argument("--stall", type=float, default=4, help="the seconds for which the application stalls")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, 1) as cluster:
        cluster.start()
        writer, peer = (
            str(compile_peer(Path(__file__).with_name(f"librdkafka_{role}.c"), Path(folder)))
            for role in ("produce", "consume")
        )
        programs = {"SDK": [os.environ["SDK_BENCHMARK"], "consume"], "librdkafka": [peer]}
        stalls = []
        print("| Load | SDK, records/s | librdkafka | Ratio | SDK, CPU µs/record | librdkafka |")
        print("|---|---|---|---|---|---|")
        for index, full in enumerate(LOADS):
            load = replace(full, count=max(2, int(full.count * options.scale)))
            topic = create_topic(cluster, f"bench-{index}", load.partitions)
            run(*load.command([writer], cluster, topic))
            arguments = [cluster.bootstrap, topic, str(load.count)]
            commands = {name: program + arguments for name, program in programs.items()}
            rounds = [
                [value for command in commands.values() for value in measure(command, load.count, load.size)]
                for _ in range(options.rounds)
            ]
            ours, our_cpu, theirs, their_cpu = map(statistics.median, zip(*rounds, strict=True))
            rates = f"{ours:,.0f} | {theirs:,.0f} | {ours / theirs:.2f}"
            print(f"| {load} | {rates} | {our_cpu:.2f} | {their_cpu:.2f} |", flush=True)
            if load.compression == "none" and load.partitions > 1:
                for name, command in commands.items():
                    halfway, end = stalled_memory(command, options.stall)
                    stalls.append(f"{name}, {load}: {halfway:.0f} halfway, {end:.0f} at the end")
            cluster.cli("topic", "delete", topic, "--yes")
        print("\nPeak MiB while the application stalls:", *stalls, sep="\n")


if __name__ == "__main__":
    main()
