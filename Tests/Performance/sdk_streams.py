"""Compares the SDK's producer with librdkafka: throughput, CPU time, and memory while the server is frozen.

Both are idempotent and wait for all replicas. The server is one node. `make bench WHAT=sdk` runs this with
the suite's harness; $SDK_BENCHMARK is the path of the SDKBenchmark executable.
"""

import argparse
import json
import os
import re
import signal
import statistics
import subprocess
import tempfile
import time
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path

from confluent_kafka import Consumer, TopicPartition

from harness import Cluster, create_topic, run, wait_until

TOPIC_SETTINGS = {"retention.bytes": str(256 << 20)}


@dataclass(frozen=True)
class Load:
    size: int
    count: int
    partitions: int
    compression: str = "none"
    is_keyed: bool = False

    def __str__(self) -> str:
        keys = "keys" if self.is_keyed else "no keys"
        return f"{self.size} B, {keys}, partitions: {self.partitions}, compression: {self.compression}"

    def command(self, program: list[str], cluster: Cluster, topic: str) -> list[str]:
        numbers = (self.count, self.size, self.compression, int(self.is_keyed))
        return [*program, cluster.bootstrap, topic, *map(str, numbers)]


LOADS = (
    Load(size=100, count=1_500_000, partitions=1),
    Load(size=100, count=1_500_000, partitions=12, is_keyed=True),
    Load(size=1000, count=200_000, partitions=3),
    Load(size=1000, count=200_000, partitions=3, compression="lz4", is_keyed=True),
    Load(size=1000, count=50_000, partitions=3, compression="zstd"),
)


def compile_peer(source: Path, folder: Path) -> Path:
    """Compiles a C program against the system's librdkafka."""
    program = folder / source.stem
    run("cc", "-O2", "-Wall", "-Werror", source, "-lrdkafka", "-o", program)
    return program


def measure(program: list[str], cluster: Cluster, load: Load) -> tuple[float, float]:
    """Returns the records per second, and the client's CPU microseconds per record."""
    topic = create_topic(cluster, f"bench-{time.monotonic_ns()}", load.partitions, config=TOPIC_SETTINGS)
    before = os.times()
    seconds = json.loads(run(*load.command(program, cluster, topic)).stdout)["seconds"]
    after = os.times()
    cluster.cli("topic", "delete", topic, "--yes")
    cpu = after.children_user + after.children_system - before.children_user - before.children_system
    return load.count / seconds, 1e6 * cpu / load.count


def peak_mebibytes(pid: int) -> float:
    found = re.search(r"VmHWM:\s+(\d+) kB", Path(f"/proc/{pid}/status").read_text())
    assert found, "the producer exited"
    return int(found[1]) / 1024


def frozen_memory(program: list[str], cluster: Cluster, seconds: float) -> tuple[float, float]:
    """Returns an endless producer's peak memory in MiB, halfway through a server freeze and at its end."""
    topic = create_topic(cluster, f"frozen-{time.monotonic_ns()}", 3, config=TOPIC_SETTINGS)
    server = cluster.nodes[0].process
    load = Load(size=100, count=10**12, partitions=3)
    with subprocess.Popen(load.command(program, cluster, topic)) as producer:
        try:
            wait_until(lambda: has_records(cluster, topic), "the first records")
            server.send_signal(signal.SIGSTOP)
            time.sleep(seconds / 2)
            halfway = peak_mebibytes(producer.pid)
            time.sleep(seconds / 2)
            return halfway, peak_mebibytes(producer.pid)
        finally:
            producer.kill()
            server.send_signal(signal.SIGCONT)


def has_records(cluster: Cluster, topic: str) -> bool:
    with closing(Consumer(cluster.kafka_config({"group.id": "watermarks"}))) as consumer:
        ends = [consumer.get_watermark_offsets(TopicPartition(topic, index), 30)[1] for index in range(3)]
    return bool(sum(ends) > 1)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--scale", type=float, default=1, help="multiplies the number of records")
    parser.add_argument("--freeze", type=float, default=6, help="the seconds for which the server is frozen")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, 1) as cluster:
        cluster.start()
        peer = compile_peer(Path(__file__).with_name("librdkafka_produce.c"), Path(folder))
        programs = {"SDK": [os.environ["SDK_BENCHMARK"], "produce"], "librdkafka": [str(peer)]}
        print("| Load | SDK, records/s | librdkafka | Ratio | SDK, CPU µs/record | librdkafka |")
        print("|---|---|---|---|---|---|")
        for full in LOADS:
            load = replace(full, count=max(1, int(full.count * options.scale)))
            rounds = [
                [value for program in programs.values() for value in measure(program, cluster, load)]
                for _ in range(options.rounds)
            ]
            ours, our_cpu, theirs, their_cpu = map(statistics.median, zip(*rounds, strict=True))
            rates = f"{ours:,.0f} | {theirs:,.0f} | {ours / theirs:.2f}"
            print(f"| {load} | {rates} | {our_cpu:.2f} | {their_cpu:.2f} |", flush=True)
        for name, program in programs.items():
            halfway, end = frozen_memory(program, cluster, options.freeze)
            print(f"{name}, peak MiB with a frozen server: {halfway:.0f} halfway, {end:.0f} at the end")


if __name__ == "__main__":
    main()
