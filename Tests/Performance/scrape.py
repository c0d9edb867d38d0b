"""Measures the time of a scrape with many partitions, and its effect on the latency and CPU cost of puts.

Every partition has a record and a committed offset, so the page is as large as the default limits allow.
The nodes share the first core, and the clients the second. `make bench WHAT=observability` runs it.
"""

import argparse
import json
import statistics
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from harness import Cluster, rpc, run, wait_until
from harness.footprint import process_cpu_seconds

PARTITIONS_PER_TOPIC = 10
TOPICS_PER_GROUP = 50
SCRAPES = 20
PROMETHEUS_INTERVAL = 15


def fill(cluster: Cluster, partitions: int) -> None:
    topics = [f"topic-{number}" for number in range(partitions // PARTITIONS_PER_TOPIC)]
    admin, producer = AdminClient(cluster.kafka_config()), Producer(cluster.kafka_config())
    for start in range(0, len(topics), TOPICS_PER_GROUP):
        batch = topics[start : start + TOPICS_PER_GROUP]
        for created in admin.create_topics([NewTopic(name, PARTITIONS_PER_TOPIC) for name in batch]).values():
            created.result(300)
        offsets = [
            TopicPartition(name, number, 0) for name in batch for number in range(PARTITIONS_PER_TOPIC)
        ]
        for offset in offsets:
            producer.produce(offset.topic, b"record", partition=offset.partition)
        assert producer.flush(300) == 0
        with closing(Consumer(cluster.kafka_config({"group.id": f"group-{start}"}))) as consumer:
            consumer.commit(offsets=offsets, asynchronous=False)
    wait_until(
        lambda: all(node.metric("martlet_groups_awake") < 50 for node in cluster.nodes),
        "the partitions to become idle",
        300,
        interval=2,
    )


@contextmanager
def start(size: int, partitions: int) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, size, flags=["--shards", "1"]) as cluster:
        for node in cluster.nodes:
            node.wrapper = ["taskset", "--cpu-list", "0"]
        fill(cluster.start(), partitions)
        yield cluster


def cluster_cpu(cluster: Cluster) -> float:
    return float(sum(process_cpu_seconds(node.process.pid) for node in cluster.nodes))


def scrape_time(cluster: Cluster) -> None:
    times, pages, before = [], [], cluster_cpu(cluster)
    for number in range(SCRAPES):
        began = time.perf_counter()
        status, page = cluster.nodes[number % len(cluster.nodes)].get("/metrics")
        times.append(time.perf_counter() - began)
        assert status == 200
        pages.append((len(page), page.count("\n")))
    cpu = (cluster_cpu(cluster) - before) / SCRAPES
    size, lines = max(pages)
    print(
        f"  scrape: median {statistics.median(times) * 1e3:.0f} ms, at most {max(times) * 1e3:.0f} ms, "
        f"for up to {lines} lines and {size / 1e6:.1f} MB; {cpu * 1e3:.0f} ms of CPU, "
        f"or {cpu / PROMETHEUS_INTERVAL:.2%} of a core per node at an interval of {PROMETHEUS_INTERVAL} s"
    )


def scrape_until(stop: threading.Event, cluster: Cluster, interval: float) -> None:
    """Scrape each node once per interval, at evenly spaced times as Prometheus does."""
    pause, number = interval / len(cluster.nodes), 0
    while not stop.wait(pause if number else pause / 2):
        assert cluster.nodes[number % len(cluster.nodes)].get("/metrics")[0] == 200
        number += 1


def put(cluster: Cluster, rate: int, seconds: int, interval: float | None) -> dict[str, Any]:
    """The latencies in milliseconds of puts at a fixed rate, and `cpu` in microseconds per put."""
    command = (cluster.binary, "bench", "kv", "--op", "put", "--endpoints", cluster.endpoints)
    load = ("--rate", rate, "--duration", seconds, "--connections", 6, "--outstanding", 200)
    stop, before = threading.Event(), cluster_cpu(cluster)
    with ThreadPoolExecutor(1) as pool:
        scraper = pool.submit(scrape_until, stop, cluster, interval) if interval else None
        try:
            done = run("taskset", "--cpu-list", "1", *command, *load, "--key-space", 1_000, "-o", "json")
        finally:
            stop.set()
        if scraper:
            scraper.result()
    report = json.loads(done.stdout)
    cpu = (cluster_cpu(cluster) - before) * 1e6 / report["answered"]
    with cluster.etcd() as client:
        cluster.etcdctl("compact", client.kv.Range(rpc.RangeRequest(key=b"k")).header.revision)
    return dict(report["latency_ms"], cpu=cpu)


def effect_on_puts(cluster: Cluster, rate: int, seconds: int, rounds: int) -> None:
    intervals = (None, PROMETHEUS_INTERVAL, 1)
    results = [[put(cluster, rate, seconds, interval) for interval in intervals] for _ in range(rounds)]
    medians = [
        {name: statistics.median(report[name] for report in reports) for name in reports[0]}
        for reports in zip(*results, strict=True)
    ]
    for interval, median in zip(intervals, medians, strict=True):
        print(
            f"  {rate} puts/s, {f'scraped every {interval} s' if interval else 'not scraped'}: "
            f"p50 {median['p50']:.2f} ms, p99 {median['p99']:.2f} ms, max {median['max']:.1f} ms; "
            f"{median['cpu']:.1f} us of CPU per put ({median['cpu'] / medians[0]['cpu'] - 1:+.1%})"
        )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--partitions", type=int, default=10_000)
    parser.add_argument("--nodes", type=int, nargs="+", default=[1, 3], help="the cluster sizes to measure")
    parser.add_argument("--rate", type=int, default=10_000, help="puts per second")
    parser.add_argument("--seconds", type=int, default=PROMETHEUS_INTERVAL, help="the length of each load")
    parser.add_argument("--rounds", type=int, default=3, help="loads of each kind, whose median is shown")
    options = parser.parse_args()
    for size in options.nodes:
        with start(size, options.partitions) as cluster:
            print(f"{options.partitions} partitions on {size} node(s)")
            scrape_time(cluster)
            effect_on_puts(cluster, options.rate, options.seconds, options.rounds)


if __name__ == "__main__":
    main()
