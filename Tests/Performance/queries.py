"""Measures the peak memory and speed of `martlet query` on a topic, and on one of ten times its size.

The peer loads the same records into an in-memory table of the same SQLite and then runs the query, which
is what a script would do. `make bench WHAT=queries` runs it.
"""

import argparse
import json
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from confluent_kafka import Producer

from harness import Cluster, create_topic
from harness.system import environment

FILTER = "SELECT offset, key FROM {} WHERE value ->> 'status' = 'failed'"
SORT = "SELECT key, value FROM {} ORDER BY value ->> 'cents'"
PEER = """
import sqlite3, subprocess, sys
database = sqlite3.connect(":memory:")
database.execute("CREATE TABLE t(offset, key, value)")
lines = subprocess.Popen(sys.argv[2:], stdout=subprocess.PIPE, text=True).stdout
database.executemany("INSERT INTO t VALUES (?, ?, ?)", (line.split(" ", 2) for line in lines))
for row in database.execute(sys.argv[1]):
    print(row)
"""


def fill(cluster: Cluster, topic: str, count: int) -> None:
    create_topic(cluster, topic, partitions=3)
    producer = Producer(cluster.kafka_config({"linger.ms": 20}))
    for number in range(count):
        status = "failed" if number % 100 == 0 else "paid"
        value = json.dumps({"status": status, "cents": number * 7919 % 100_003, "note": "x" * 200})
        producer.produce(topic, value, f"order-{number}")
        if number % 20_000 == 0:
            producer.flush(120)
    assert producer.flush(120) == 0


def measure(command: list[str | Path]) -> tuple[float, float]:
    """Return the peak resident memory in MiB and the seconds of a command.

    GNU time starts it, because a child of this process would inherit this one's peak.
    """
    start = time.monotonic()
    done = subprocess.run(
        ["/usr/bin/time", "-f", "%M", *command],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        env=environment(),
        check=True,
    )
    return int(done.stderr.split()[-1]) / 1024, time.monotonic() - start


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--records", type=int, default=100_000, help="in the smaller topic")
    small = parser.parse_args().records
    with tempfile.TemporaryDirectory() as folder, Cluster(Path(folder), 1) as cluster:
        cluster.start()
        print(f"{'query':<28}{'records':>10}{'peak MiB':>10}{'records/s':>12}")
        for count in (small, small * 10):
            topic = f"orders{count}"
            fill(cluster, topic, count)
            connection = ["--endpoints", cluster.bootstrap]
            query = [cluster.binary, "query", "-o", "json", *connection]
            export = [cluster.binary, "consume", topic, "--format", r"%o %k %v\n", *connection]
            for name, command in (
                ("filter", [*query, FILTER.format(topic)]),
                ("sort", [*query, SORT.format(topic)]),
                ("peer: load, then filter", [sys.executable, "-c", PEER, FILTER.format("t"), *export]),
            ):
                memory, seconds = measure(command)
                print(f"{name:<28}{count:>10,}{memory:>10.1f}{count / seconds:>12,.0f}", flush=True)


if __name__ == "__main__":
    main()
