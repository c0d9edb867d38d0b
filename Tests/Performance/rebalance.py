"""Measures produce and put latency before and during a rebalance at the default throttle.

Three nodes hold a topic, and a fourth joins. `make bench WHAT=placement` runs it with the suite's harness.
"""

import argparse
import os
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Producer

from harness import Cluster, Process, create_topic

RECORD_BYTES = 64 << 10
PARTITIONS = 24
INTERVAL_SECONDS = 0.005


def fill(cluster: Cluster, mebibytes: int) -> None:
    create_topic(cluster, "bulk", PARTITIONS, 3)
    producer = Producer(cluster.kafka_config({"enable.idempotence": True}))
    value = os.urandom(RECORD_BYTES)
    for number in range((mebibytes << 20) // RECORD_BYTES):
        producer.produce("bulk", value, partition=number % PARTITIONS)
        if number % 256 == 0:
            producer.flush()
    producer.flush()


def sample(request: Callable[[], object], is_done: Callable[[], bool]) -> list[float]:
    """The sorted latencies in milliseconds of one request at a time."""
    latencies = []
    while not is_done():
        start = time.monotonic()
        request()
        latencies.append((time.monotonic() - start) * 1000)
        time.sleep(INTERVAL_SECONDS)
    return sorted(latencies)


def report(phase: str, requests: dict[str, Callable[[], object]], is_done: Callable[[], bool]) -> None:
    start = time.monotonic()
    with ThreadPoolExecutor() as pool:
        results = {name: pool.submit(sample, request, is_done) for name, request in requests.items()}
    for name, result in results.items():
        found = result.result()
        print(
            f"{phase} ({time.monotonic() - start:.0f} s), {name}: p50 {found[len(found) // 2]:.1f} ms, "
            f"p99 {found[len(found) * 99 // 100]:.1f} ms, max {found[-1]:.0f} ms, {len(found)} requests"
        )


def timer(seconds: float) -> Callable[[], bool]:
    end = time.monotonic() + seconds
    return lambda: time.monotonic() > end


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mebibytes", type=int, default=2048, help="the size of the topic")
    parser.add_argument("settings", nargs="*", help="cluster settings, as NAME=VALUE")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, 3) as cluster:
        cluster.start()
        fill(cluster, options.mebibytes)
        if options.settings:
            cluster.cli("cluster", "config", "set", *options.settings)
        cluster.cli("cluster", "rebalance", "--pause")
        cluster.join()
        etcd = cluster.etcd()
        producer = Producer(cluster.kafka_config({"linger.ms": 0, "enable.idempotence": True}))

        def send() -> None:
            producer.produce("bulk", b"x" * 100, os.urandom(4))
            producer.flush()

        requests = {"put": lambda: etcd.put(b"k", b"x" * 100), "produce": send}
        for phase in ("warm-up", "before"):
            report(phase, requests, timer(10))
        cluster.cli("cluster", "rebalance", "--resume")
        with Process(cluster.cli_command("cluster", "rebalance"), cluster.folder / "log") as command:
            report("rebalance", requests, lambda: command.poll() is not None)
            command.finish()


if __name__ == "__main__":
    main()
