"""Measure what the value cache trades: latency during a cold scan, and memory beside etcd.

    PYTHONPATH=Tests/Conformance/suite .build-venv/bin/python Tests/Performance/value_cache.py

$MARTLET names a release build, and $ETCD an etcd other than 3.5.1.
"""

import argparse
import os
import random
import tempfile
from pathlib import Path

import grpc
from load import SYSTEMS, Subject, bench_outcome, rpc, start_bench
from long_reads import PUTS_A_SECOND, during, middle, raw_call
from target_keys import KEYS, evict, total

from harness.values import VALUE_BYTES, key, value_files, wait_for_eviction, write

SCANNED_KEYS, PAGE_KEYS, ROUNDS = 25_000, 500, 3


def cold_scan(label: str, seconds: int, *flags: str) -> None:
    """Puts at a fixed rate, without and with a scan of values that were written in random order."""
    with Subject("martlet", 1, ["--value-cache-bytes", "4MiB", *flags]) as subject:
        node = subject.cluster.nodes[0]
        write(subject.cluster.etcd(), random.Random(1).sample(range(SCANNED_KEYS), SCANNED_KEYS))
        wait_for_eviction(node)
        folders = {path.parent for path in value_files(node)}

        def scan(channel: grpc.Channel, keys: int) -> None:
            evict(folders)
            for first in range(0, keys, PAGE_KEYS):
                page = raw_call(channel, rpc.RangeRequest(key=key(first), range_end=key(first + PAGE_KEYS)))
                if len(page) < PAGE_KEYS * VALUE_BYTES:
                    raise RuntimeError(f"a page of {len(page)} bytes at key {first}")

        found = middle([during(subject, scan, SCANNED_KEYS, seconds) for _ in range(ROUNDS)])
    print(
        f"{label}: p99 of {PUTS_A_SECOND} puts/s is {found['quiet']:.1f} ms, and {found['busy']:.1f} ms"
        f" during {found['reads']} cold scans of {SCANNED_KEYS * VALUE_BYTES // 10**6} MB"
    )


def memory(system: str, puts: int) -> None:
    """Three nodes with default settings, which have each applied the same puts."""
    with Subject(system, 3) as subject:
        load = ["--connections", 12, "--outstanding", 32, "--key-space", KEYS, "--timeout", 60]
        bench_outcome(start_bench(subject.cluster.etcd_addresses, "put", *load, "--count", puts))
        peak, resident, anonymous = (
            total(subject, "status", field) // 1024 for field in ("VmHWM", "VmRSS", "RssAnon")
        )
    print(f"{system} after {puts:,} puts: {resident} MiB resident, {anonymous} anonymous, {peak} at the peak")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--seconds", type=int, default=3, help="of each latency run; 0 skips them")
    parser.add_argument("--puts", type=int, default=200_000, help="before memory is read; 0 skips that")
    arguments = parser.parse_args()
    if arguments.seconds:
        cold_scan("unencrypted", arguments.seconds)
        with tempfile.TemporaryDirectory() as folder:
            secret = Path(folder, "key")
            secret.write_text(os.urandom(32).hex())
            cold_scan("encrypted", arguments.seconds, "--encryption-key-file", str(secret))
    for system in SYSTEMS if arguments.puts else ():
        memory(system, arguments.puts)


if __name__ == "__main__":
    main()
