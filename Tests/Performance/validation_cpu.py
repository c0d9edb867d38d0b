"""Measure the server CPU time that producing costs, per codec and per GB of uncompressed records.

    .build-venv/bin/python Tests/Performance/validation_cpu.py BINARY [BINARY ...]

Each cell starts a new single node. librdkafka sends it JSON records in batches of up to 256 KiB.
"""

import argparse
import json
import os
import random
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from confluent_kafka import Producer

# The producer's codec and the topic's compression.type.
CASES = [(codec, "producer") for codec in ("none", "gzip", "snappy", "lz4", "zstd")] + [("lz4", "zstd")]


def sample_records() -> list[bytes]:
    """Records of about 1 KB that compress roughly as well as application logs."""
    source = random.Random(1)
    words = [source.randbytes(4).hex() for _ in range(500)]
    return [
        json.dumps({"id": number, "text": " ".join(source.choices(words, k=110))}).encode()
        for number in range(5000)
    ]


def cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


@contextmanager
def node(binary: str) -> Iterator[tuple[int, str]]:
    """Run a node and yield its process ID and Kafka address."""
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(4)]
        kafka, etcd, http, peer = (f"127.0.0.1:{held.getsockname()[1]}" for held in sockets)
    with tempfile.TemporaryDirectory() as folder:
        command = [binary, "start", "--name", "n", "--cluster", f"n={peer}", "--data-dir", folder]
        command += ["--kafka", kafka, "--etcd", etcd, "--http", http]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            try:
                yield process.pid, kafka
            finally:
                process.kill()


def measure(binary: str, codec: str, stored: str, records: list[bytes], megabytes: int) -> str:
    errors: list[object] = []
    with node(binary) as (pid, address):
        producer = Producer(
            {
                "bootstrap.servers": address,
                "compression.type": codec,
                "batch.size": 256 << 10,
                "linger.ms": 50,
                "log_level": 0,
                "delivery.report.only.error": True,
                "on_delivery": lambda error, _: errors.append(error),
            }
        )
        producer.list_topics(timeout=30)
        create = [binary, "topic", "create", "t", f"compression.type={stored}", "--endpoints", address]
        created = subprocess.run(create, capture_output=True, text=True, check=False)
        if "compression.type" in created.stderr:
            return "unsupported"
        created.check_returncode()
        start, sent = cpu_seconds(pid), 0
        while sent < megabytes * 1e6:
            for record in records:
                producer.produce("t", record)
                sent += len(record)
            if producer.flush(60) or errors:
                raise SystemExit(f"{binary}: {codec} records were not acknowledged: {errors[:1]}")
        return f"{(cpu_seconds(pid) - start) / (sent / 1e9):.2f}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("binaries", nargs="+")
    parser.add_argument("--megabytes", type=int, default=250, help="uncompressed data per cell")
    arguments = parser.parse_args()
    records = sample_records()
    print("Server CPU-seconds per GB of uncompressed records\n")
    print("| producer codec | compression.type |", " | ".join(arguments.binaries), "|")
    print("|---" * (2 + len(arguments.binaries)) + "|")
    for codec, stored in CASES:
        cells = [
            measure(binary, codec, stored, records, arguments.megabytes) for binary in arguments.binaries
        ]
        print(f"| {codec} | {stored} |", " | ".join(cells), "|", flush=True)


if __name__ == "__main__":
    main()
