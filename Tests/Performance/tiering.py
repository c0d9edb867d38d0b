"""Measure tiered storage on one node and a local SeaweedFS: producer cost, cold reads and memory.

    PYTHONPATH=Tests/Conformance/suite .build-venv/bin/python Tests/Performance/tiering.py

$MARTLET names a release build; the default is bin/martlet. The node, the store and the clients share this
machine, so with few cores the store's own work counts against producers too.
"""

import argparse
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from confluent_kafka import KafkaException

from harness import Cluster, create_topic, wait_until
from harness.footprint import process_cpu_seconds
from harness.s3 import ACCESS_KEY, BUCKET, S3, SECRET_KEY

RECORD_BYTES = 1_000
TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "0", "retention.ms": "-1"}


def bench(cluster: Cluster, topic: str, *flags: str) -> float:
    """Return the seconds that a run of `martlet bench stream` takes."""
    start = time.monotonic()
    cluster.cli("bench", "stream", topic, *flags, timeout=1800)
    return time.monotonic() - start


def produce(cluster: Cluster, topic: str, megabytes: int) -> float:
    count = str(megabytes * 1_000_000 // RECORD_BYTES)
    return bench(cluster, topic, "--op", "produce", "--count", count, "--record-bytes", str(RECORD_BYTES))


def wait_for_uploads(cluster: Cluster, megabytes: int) -> None:
    node = cluster.nodes[0]
    wait_until(
        lambda: (
            node.metric("martlet_tiered_bytes") >= megabytes * 1_000_000
            and node.metric("martlet_tiered_upload_lag_bytes") == 0
        ),
        "the uploads",
        timeout=600,
    )


def download(s3: S3, keys: list[str]) -> float:
    """Return the seconds that curl takes for the objects, one after the other on one connection."""
    command = ["curl", "-qsf", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{ACCESS_KEY}:{SECRET_KEY}"]
    command += ["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
    command += [f"{s3.plain_endpoint}/{BUCKET}/{key}" for key in keys]
    start = time.monotonic()
    subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
    return time.monotonic() - start


def resident_after_reading(cluster: Cluster) -> float:
    bench(cluster, "tiered", "--op", "consume")
    return cluster.nodes[0].metric("process_resident_memory_bytes") / 2**20


def measure(cluster: Cluster, s3: S3, megabytes: int) -> None:
    pid = cluster.nodes[0].process.pid
    # A new node rejects this until it has registered its feature level.
    wait_until(lambda: create_topic(cluster, "tiered", config=TIERED), "the topic", ignore=KafkaException)
    create_topic(cluster, "local")
    produce(cluster, "tiered", megabytes // 10)
    wait_for_uploads(cluster, megabytes // 10)
    small = resident_after_reading(cluster)

    rest, rates, costs = megabytes - megabytes // 10, {}, {}
    for topic in ("local", "tiered"):
        start = process_cpu_seconds(pid)
        rates[topic] = rest / produce(cluster, topic, rest)
        if topic == "tiered":
            wait_for_uploads(cluster, megabytes)
        costs[topic] = (process_cpu_seconds(pid) - start) / (rest / 1_000)
    large = resident_after_reading(cluster)

    keys = [key for key in s3.objects("bench/") if "/partitions/" in key]
    rounds = [(download(s3, keys), bench(cluster, "tiered", "--op", "consume")) for _ in range(3)]
    plain, cold = (megabytes / statistics.median(seconds) for seconds in zip(*rounds, strict=True))
    warm = rest / bench(cluster, "local", "--op", "consume")

    print("| measure | baseline | tiered | ratio | target |\n|---|---|---|---|---|")
    for name, baseline, value, target in [
        ("cold read against curl, MB/s", plain, cold, "at least 0.70"),
        ("cold read against a read from disk, MB/s", warm, cold, ""),
        ("produce, MB/s", rates["local"], rates["tiered"], "at least 0.85"),
        ("node CPU-seconds per GB produced, with its upload", costs["local"], costs["tiered"], ""),
        (f"resident MiB at {megabytes // 10} MB and {megabytes} MB", small, large, "flat"),
    ]:
        print(f"| {name} | {baseline:.1f} | {value:.1f} | {value / baseline:.2f} | {target} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--megabytes", type=int, default=1_000, help="the size of the tiered topic")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        (Path(folder) / "s3").mkdir()
        with S3(Path(folder) / "s3") as s3:
            s3.wait_ready()
            # The small run must already fill the record memory and the cache.
            flags = [*s3.flags("bench", s3.plain_endpoint), "--shards", "1", "--record-memory-bytes", "64MiB"]
            with Cluster(folder, 1, flags=flags) as cluster:
                measure(cluster.start(), s3, arguments.megabytes)


if __name__ == "__main__":
    main()
