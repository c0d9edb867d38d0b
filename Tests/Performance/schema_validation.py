"""Measures what schema ID validation costs producers, on three plaintext nodes.

librdkafka sends the same framed records to a topic that validates keys and values, and to one that does not,
in alternating order. The nodes' CPU time is reported beside the throughput, because a Python producer
may not saturate them. `make bench WHAT=schemas` runs it with the suite's harness.
"""

import argparse
import json
import random
import statistics
import tempfile
import time

from confluent_kafka import Producer

from harness import Cluster, create_topic
from harness.admin import AdminAPI
from harness.footprint import process_cpu_seconds

# The size of a value, the codec, and the records of one run.
CASES = [(100, "none", 600_000), (100, "lz4", 600_000), (1_000, "none", 200_000)]
VALIDATED = {f"confluent.{part}.schema.validation": "true" for part in ("key", "value")}


def header(cluster: Cluster, subject: str, schema: str) -> bytes:
    """Register a schema, and return the five bytes that start its records."""
    body, headers = json.dumps({"schema": schema}), {"Content-Type": "application/json"}
    api = AdminAPI(f"http://{cluster.nodes[0].http}")
    status, _, data = api.send("POST", f"/subjects/{subject}/versions", body, headers)
    assert status == 200, data
    return b"\0" + int(json.loads(data)["id"]).to_bytes(4, "big")


def measure(
    cluster: Cluster, producer: Producer, topic: str, records: list[tuple[bytes, bytes]], count: int
) -> tuple[float, float]:
    """Return the records per second, and the nodes' CPU microseconds per record."""

    def cpu() -> float:
        return float(sum(process_cpu_seconds(node.process.pid) for node in cluster.nodes))

    start, start_cpu = time.monotonic(), cpu()
    for number in range(count):
        key, value = records[number % len(records)]
        producer.produce(topic, value, key)
    assert producer.flush(120) == 0, "records were not acknowledged"
    return count / (time.monotonic() - start), (cpu() - start_cpu) * 1e6 / count


def compare(cluster: Cluster, size: int, codec: str, count: int, rounds: int) -> str:
    source = random.Random(1)
    key, value = header(cluster, "validated-key", '"long"'), header(cluster, "validated-value", '"string"')
    records = [
        (key + source.randbytes(4), value + source.randbytes(size // 2).hex().encode()) for _ in range(5000)
    ]
    errors: list[object] = []
    settings = {
        "enable.idempotence": True,
        "compression.type": codec,
        "queue.buffering.max.messages": 0,
        "delivery.report.only.error": True,
        "on_delivery": lambda error, _: errors.append(error),
    }
    producer = Producer(cluster.kafka_config(settings))
    results: dict[str, list[tuple[float, float]]] = {"plain": [], "validated": []}
    for topic in results:
        measure(cluster, producer, topic, records, len(records))
    for number in range(rounds):
        for topic in sorted(results, reverse=bool(number % 2)):
            results[topic].append(measure(cluster, producer, topic, records, count))
    assert not errors, errors[0]
    (rate, cpu), (checked_rate, checked_cpu) = (
        [statistics.median(column) for column in zip(*runs, strict=True)] for runs in results.values()
    )
    return (
        f"| {size} | {codec} | {rate:,.0f} | {checked_rate:,.0f} ({checked_rate / rate - 1:+.1%}) "
        f"| {cpu:.2f} | {checked_cpu:.2f} ({checked_cpu / cpu - 1:+.1%}) |"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=10, help="runs per topic and case; the median is shown")
    parser.add_argument("--scale", type=float, default=1, help="a factor for the records of each run")
    options = parser.parse_args()
    flags = ["--admin-api", "anonymous"]
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, 3, flags=flags) as cluster:
        cluster.start()
        bounded = {"retention.bytes": str(32 << 20), "segment.bytes": str(16 << 20)}
        create_topic(cluster, "plain", 3, config=bounded)
        create_topic(cluster, "validated", 3, config=bounded | VALIDATED)
        print("| value bytes | codec | records/s | validated | CPU us per record | validated |")
        print("|---|---|---|---|---|---|")
        for size, codec, count in CASES:
            print(compare(cluster, size, codec, int(count * options.scale), options.rounds), flush=True)


if __name__ == "__main__":
    main()
