"""Measure the memory, disk writes and restart of one node with a large keyspace, beside etcd.

    PYTHONPATH=Tests/Conformance/suite .build-venv/bin/python Tests/Performance/large_keyspace.py

$MARTLET names a release build, and $ETCD an etcd other than 3.5.1. Values are 4 KiB of random bytes, written
in transactions of 100. Bytes are those of read and write calls; etcd reads through mmap, which they omit.
etcd trims its Raft log by entry count, so large transactions take more of its memory than single puts do.
"""

import argparse
import os
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import Cluster, EtcdClient, Process, create_topic
from harness.footprint import process_cpu_seconds
from harness.real_etcd import RealEtcd
from harness.values import VALUE_BYTES, assert_stored, process_figure, write

Figures = dict[str, float]


def fill(process: Process, client: EtcdClient, count: int) -> Figures:
    write(client, range(count))
    size = count * VALUE_BYTES
    return {
        "anonymous memory, MiB": process_figure(process, "status", "RssAnon") / 1024,
        "bytes written per byte put": process_figure(process, "io", "wchar") / size,
        "CPU-seconds per GB put": process_cpu_seconds(process.pid) / size * 1e9,
    }


def read_after_restart(process: Process, client: EtcdClient, count: int) -> Figures:
    assert_stored(client, range(1))
    started = process_cpu_seconds(process.pid)
    assert_stored(client, range(count))
    return {
        "CPU-seconds of a restart": started,
        "CPU-seconds per GB read after it": (process_cpu_seconds(process.pid) - started)
        / count
        / VALUE_BYTES
        * 1e9,
    }


def topic_amplification(cluster: Cluster, megabytes: int) -> float:
    """Bytes written per record byte, while the keyspace gets ten small puts per second."""
    process, client, is_done = cluster.nodes[0].process, cluster.etcd(), threading.Event()

    def trickle() -> None:
        while not is_done.wait(0.1):
            client.put(b"quiet", b"value")

    def produce() -> int:
        flags = ["--count", str(megabytes * 1000), "--record-bytes", "1000"]
        cluster.cli("bench", "stream", "orders", *flags, timeout=1800)
        return process_figure(process, "io", "wchar")

    create_topic(cluster, "orders", 4)
    # The first round creates the journal's files.
    before = produce()
    with ThreadPoolExecutor() as pool:
        puts = pool.submit(trickle)
        try:
            return (produce() - before) / megabytes / 1e6
        finally:
            is_done.set()
            puts.result()


def measure_martlet(folder: Path, count: int, cache: str) -> Figures:
    flags = ["--shards", "1", "--quota-backend-bytes", "-1", "--value-cache-bytes", cache]
    with Cluster(folder, 1, flags=flags) as cluster:
        node, size = cluster.start().nodes[0], count * VALUE_BYTES
        figures = fill(node.process, cluster.etcd(), count)
        node.restart()
        read = process_figure(node.process, "io", "rchar")
        figures["bytes read by a restart, per byte stored"] = read / size
        figures |= read_after_restart(node.process, cluster.etcd(), count)
        figures["bytes written per record byte beside it"] = topic_amplification(cluster, size // 1_000_000)
        return figures


def measure_etcd(folder: Path, count: int) -> Figures:
    os.environ["ETCD_QUOTA_BACKEND_BYTES"] = str(max(2 << 30, 4 * count * VALUE_BYTES))
    figures = {}
    for step in (fill, read_after_restart):
        with RealEtcd(folder, program=os.environ.get("ETCD")) as etcd, etcd.client() as client:
            figures |= step(etcd, client, count)
            etcd.stop()
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--megabytes", type=int, default=1_000, help="the size of all values")
    parser.add_argument("--cache", default="16MiB", help="Martlet's --value-cache-bytes")
    arguments = parser.parse_args()
    count = arguments.megabytes * 1_000_000 // VALUE_BYTES
    with tempfile.TemporaryDirectory() as folder:
        ours = measure_martlet(Path(folder), count, arguments.cache)
    with tempfile.TemporaryDirectory() as folder:
        theirs = {name: f"{figure:.2f}" for name, figure in measure_etcd(Path(folder), count).items()}
    print(f"| with {arguments.megabytes} MB of 4 KiB values | etcd | Martlet |\n|---|---|---|")
    for name, figure in ours.items():
        print(f"| {name} | {theirs.get(name, '')} | {figure:.2f} |")


if __name__ == "__main__":
    main()
