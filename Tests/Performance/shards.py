"""Measure what shards cost, and how much of a node's work only one thread can do.

    PYTHONPATH=Tests/Conformance/suite .build-venv/bin/python Tests/Performance/shards.py

$MARTLET names a release build; the default is bin/martlet. Few cores cannot show scaling, so the part
`serial` runs three nodes of 8 shards under spread loads. The home shard then holds none of the busy groups,
and its CPU time is serial work. It does serve its share of the cache's connections, so there only its
excess over the other shards' mean counts. Time under the cache's locks is not measured.
"""

import argparse
import json
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition

from harness import Cluster, create_topic, run, wait_until
from harness.cache import UNAVAILABLE, VALKEY_BENCHMARK, add_listeners, connect

KEYSPACES = [f"spread-{number}" for number in range(7)]
TOPIC, PARTITIONS, CLIENTS = "spread", 42, 32

# Runs for about so many seconds, and returns the number of requests.
Load = Callable[[Cluster, int], int]


def in_parallel(work: Callable[[Any], int], items: Sequence[Any]) -> int:
    with ThreadPoolExecutor(len(items)) as pool:
        return sum(pool.map(work, items))


def repeat(seconds: int, step: Callable[[int], object]) -> int:
    count, end = 0, time.monotonic() + seconds
    while time.monotonic() < end:
        count += 1
        step(count)
    return count


def bench(cluster: Cluster, seconds: int, words: str) -> dict[str, Any]:
    return json.loads(cluster.cli("bench", *words.split(), "--duration", seconds, "-o", "json").stdout)


def reads(cluster: Cluster, seconds: int, keyspace: str = "default") -> int:
    words = f"kv --op range --prepare --connections 64 --outstanding 16 --keyspace {keyspace}"
    return bench(cluster, seconds, words)["answered"]


def puts(cluster: Cluster, seconds: int) -> int:
    words = "kv --op put --connections 3 --outstanding 32 --key-space 1000 --keyspace "
    return in_parallel(lambda name: bench(cluster, seconds, words + name)["answered"], KEYSPACES)


def produces(cluster: Cluster, seconds: int) -> int:
    words = f"stream {TOPIC} --op produce --connections 21 --batch-records 1"
    return bench(cluster, seconds, words)["records"]


def commits(cluster: Cluster, seconds: int) -> int:
    def commit(number: int) -> int:
        consumer = Consumer(cluster.kafka_config({"group.id": f"group-{number}"}))
        try:
            return repeat(
                seconds, lambda n: consumer.commit(offsets=[TopicPartition(TOPIC, 0, n)], asynchronous=False)
            )
        finally:
            consumer.close()

    return in_parallel(commit, range(CLIENTS))


def transactions(cluster: Cluster, seconds: int) -> int:
    def transact(number: int) -> int:
        producer = Producer(cluster.kafka_config({"transactional.id": f"producer-{number}"}))
        producer.init_transactions(60)

        def step(_: int) -> None:
            producer.begin_transaction()
            producer.produce(TOPIC, b"value", partition=number)
            producer.commit_transaction(60)

        return repeat(seconds, step)

    return in_parallel(transact, range(CLIENTS // 2))


def cache_sets(cluster: Cluster, seconds: int) -> int:
    def send(port: int) -> int:
        flags = f"-h {cluster.host} -p {port} -t set -n 20000 -r 100000 -d 100 -c 16 -P 16 --csv"
        return 20_000 * repeat(seconds, lambda _: run(VALKEY_BENCHMARK, *flags.split()))

    return in_parallel(send, [node.ports["resp"] for node in cluster.nodes])


@contextmanager
def started(size: int, shards: str) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, size) as cluster:
        for node in cluster.nodes:
            node.env["MARTLET_SHARDS"] = shards
            add_listeners(node)
        cluster.start()
        create_topic(cluster, TOPIC, PARTITIONS)
        for name in KEYSPACES:
            cluster.cli("keyspace", "create", name)
        for node in cluster.nodes:
            wait_until(connect(cluster.host, node.ports["resp"]).flushdb, "the cache", ignore=UNAVAILABLE)
        yield cluster


def cpu_seconds(cluster: Cluster) -> list[float]:
    """Return the time of all threads and then that of each shard, summed over the nodes."""
    rows = []
    for node in cluster.nodes:
        lines = node.get("/metrics")[1].splitlines()
        shards = [float(line.split()[1]) for line in lines if line.startswith("martlet_per_shard_cpu")]
        rows.append([node.metric("process_cpu_seconds_total"), *shards])
    return [sum(column) for column in zip(*rows, strict=True)]


def measure(cluster: Cluster, load: Load, seconds: int) -> tuple[float, list[float]]:
    """Return the µs of CPU per request, and each shard's part of it."""
    before = cpu_seconds(cluster)
    count = load(cluster, seconds)
    total, *shards = (end - start for end, start in zip(cpu_seconds(cluster), before, strict=True))
    return total / count * 1e6, [used / total for used in shards]


def serial_work(options: argparse.Namespace) -> None:
    print("| three nodes of 8 shards | CPU µs | on shards | serial (target 5%) |\n|---|---|---|---|")
    with started(3, "8") as cluster:
        for load in (puts, produces, commits, transactions, cache_sets):
            cost, (home, *others) = measure(cluster, load, options.seconds)
            serial = max(0, home - statistics.mean(others)) if load is cache_sets else home
            print(f"| {load.__name__} | {cost:.1f} | {home + sum(others):.0%} | {serial:.1%} |", flush=True)


def cost_of_shards(options: argparse.Namespace) -> None:
    loads: dict[str, Load] = {
        "reads of `default` (target 1.05×)": reads,
        "reads of another keyspace": lambda cluster, seconds: reads(cluster, seconds, KEYSPACES[0]),
        "puts to 7 keyspaces": puts,
        "produces": produces,
        "cache sets": cache_sets,
    }
    print("| CPU µs on one node | 1 shard | default | 2 shards | 8 shards |\n|---|---|---|---|---|")
    with started(1, "1") as one, started(1, "") as default, started(1, "2") as two, started(1, "8") as eight:
        for name, load in loads.items():
            rounds = [
                [measure(each, load, options.seconds)[0] for each in (one, default, two, eight)]
                for _ in range(options.rounds)
            ]
            costs = [statistics.median(column) for column in zip(*rounds, strict=True)]
            cells = " | ".join(f"{cost:.1f} ({cost / costs[0]:.2f}×)" for cost in costs)
            print(f"| {name} | {cells} |", flush=True)


def main() -> None:
    parts = {"serial": serial_work, "cost": cost_of_shards}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--only", choices=list(parts))
    parser.add_argument("--seconds", type=int, default=4, help="the length of one run")
    parser.add_argument("--rounds", type=int, default=3, help="for the part `cost`")
    options = parser.parse_args()
    for name, part in parts.items():
        if options.only in (None, name):
            part(options)
            print()


if __name__ == "__main__":
    main()
