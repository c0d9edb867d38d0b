"""Compare the cache with Valkey under valkey-benchmark: speed in each mode, and memory.

    PYTHONPATH=Tests/Conformance/suite .build-venv/bin/python Tests/Performance/cache.py [PART...]

$MARTLET names a release build; the default is bin/martlet. Each node has one shard. For volatile keys the
server is pinned to one core and the client to another; in the other modes Valkey syncs every write too. The
client often saturates first, so the requests per second of the server's CPU time are shown too.
"""

import argparse
import csv
import os
import statistics
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from harness import MARTLET, Cluster, run, wait_until
from harness.cache import UNAVAILABLE, VALKEY_BENCHMARK, add_listeners, connect, valkey
from harness.footprint import process_cpu_seconds

CORES = sorted(os.sched_getaffinity(0))
KEYS = 100_000
RATE_LIMIT = """local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end
return {count <= tonumber(ARGV[2]) and 1 or 0, redis.call('PTTL', KEYS[1])}"""


DURABLE, VOLATILE = "durable --partitions 1", "volatile"


@dataclass
class Server:
    pids: list[int]
    port: int

    def benchmark(self, command: str, requests: int, *flags: object) -> tuple[float, float]:
        """Return the requests per second, and per second of the server's CPU time."""
        load = ["-t", command] if command.islower() else command.replace("#", "__rand_int__").split()
        if command == "evalsha":
            sha = connect("127.0.0.1", self.port).script_load(RATE_LIMIT)
            load = ["EVALSHA", sha, "1", "rate:__rand_int__", "60", "100"]
        start = sum(map(process_cpu_seconds, self.pids))
        client = [VALKEY_BENCHMARK, "-h", "127.0.0.1", "-p", self.port, "-n", requests, "--csv"]
        output = run("taskset", "-c", CORES[-1], *client, *flags, *load, timeout=1800).stdout
        row = next(row for row in csv.reader(output.splitlines()) if row[0].startswith(command[:3].upper()))
        return float(row[1]), requests / max(sum(map(process_cpu_seconds, self.pids)) - start, 0.01)

    def memory(self, field: str) -> int:
        lines = Path(f"/proc/{self.pids[0]}/status").read_text().splitlines()
        return next(int(line.split()[1]) << 10 for line in lines if line.startswith(field))


@contextmanager
def nodes(mode: str, count: int, megabytes: int = 256, binary: Path | str = MARTLET) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, count) as cluster:
        for node in cluster.nodes:
            node.binary, node.wrapper = binary, pinning(mode)
            node.flags = ["--shards", "1", "--cache-memory", f"{megabytes}MiB", "--admin-api", "anonymous"]
            node.flags += ["--cache-eviction", "lru"]
            add_listeners(node)
        cluster.start()
        prefix = "key:" if mode == "write-through" else ""
        rule = ["cache", "prefix", "set", prefix, "--mode", *mode.split(), "--yes"]
        wait_until(lambda: run(node.binary, *rule, "--endpoints", node.http), ignore=AssertionError)
        for node in cluster.nodes:
            cache = connect("127.0.0.1", node.ports["resp"])
            wait_until(lambda cache=cache: cache.set("ready", 1), "the cache", ignore=UNAVAILABLE)
        yield cluster


def pinning(mode: str) -> list[str]:
    return ["taskset", "-c", str(CORES[0])] if mode == VOLATILE else []


@contextmanager
def servers(mode: str, megabytes: int = 256, binary: Path | str = MARTLET) -> Iterator[list[Server]]:
    """Martlet and Valkey."""
    flags = ["--maxmemory", f"{megabytes}mb", "--maxmemory-policy", "allkeys-lru"]
    flags += [] if mode == VOLATILE else ["--appendonly", "yes", "--appendfsync", "always"]
    with (
        nodes(mode, 1, megabytes, binary) as cluster,
        tempfile.TemporaryDirectory() as folder,
        valkey(Path(folder), *flags, wrapper=pinning(mode)) as peer,
    ):
        node = cluster.nodes[0]
        yield [Server([node.process.pid], node.ports["resp"]), Server([peer.pid], peer.port)]


def heading(*columns: str) -> None:
    print(f"\n| {' | '.join(columns)} |\n" + "|---" * len(columns) + "|")


def row(*cells: object) -> None:
    print(f"| {' | '.join(map(str, cells))} |", flush=True)


def compare(
    both: list[Server], title: str, command: str, rounds: int, requests: int, pipeline: int, keys: int = KEYS
) -> None:
    flags = ("-r", keys, "-d", 100, "-c", 50, "-P", pipeline)
    runs = [[server.benchmark(command, requests, *flags) for server in both] for _ in range(rounds)]
    cells = []
    for figure in (0, 1):
        ours, theirs = (statistics.median(each[side][figure] for each in runs) for side in (0, 1))
        cells += [f"{ours:,.0f}", f"{theirs:,.0f}", f"{ours / theirs:.2f}"]
    row(f"{title} {command.split()[0].upper()}, pipeline {pipeline}", *cells)


def rate_heading() -> None:
    heading("load", "Martlet /s", "Valkey /s", "ratio", "Martlet /CPU-s", "Valkey /CPU-s", "ratio")


def measure_mode(mode: str, commands: list[str], rounds: int, requests: int) -> None:
    with servers(mode) as both:
        for pipeline, factor in ((16, 8), (1, 1)):
            for command in commands:
                compare(both, mode.split()[0], command, rounds, requests * factor, pipeline)


def measure_durable(arguments: argparse.Namespace) -> None:
    rate_heading()
    measure_mode(DURABLE, ["set", "get"], arguments.rounds, arguments.requests)


def measure_volatile(arguments: argparse.Namespace) -> None:
    rate_heading()
    measure_mode(VOLATILE, ["set", "get", "evalsha"], arguments.rounds, arguments.requests)


def measure_backed(arguments: argparse.Namespace) -> None:
    rate_heading()
    measure_mode("write-through", ["set"], arguments.rounds, arguments.requests // 2)


def measure_cluster(arguments: argparse.Namespace) -> None:
    heading("durable SET on three nodes", "CPU µs of all nodes, through each node")
    with nodes(DURABLE, 3) as cluster:
        pids = [node.process.pid for node in cluster.nodes]
        for pipeline, factor in ((16, 4), (1, 1)):
            flags = ("-r", KEYS, "-d", 100, "-c", 50, "-P", pipeline)
            rates = [
                Server(pids, node.ports["resp"]).benchmark("set", arguments.requests * factor, *flags)[1]
                for node in cluster.nodes
            ]
            row(f"pipeline {pipeline}", ", ".join(f"{1e6 / rate:.1f}" for rate in sorted(rates)[::-1]))


def measure_key_memory(_: argparse.Namespace) -> None:
    heading("bytes for each durable key", "Martlet", "Valkey")
    for command in ("SET key:# 12345678", "SET key:# 12345678 EX 3600", "HSET key:# a 1 b 2 c 3"):
        cells = []
        with servers(DURABLE) as both:
            for server in both:
                idle = server.memory("RssAnon")
                server.benchmark(command, 2 * KEYS, "-r", 10**9, "-c", 20, "-P", 16)
                cells.append((server.memory("RssAnon") - idle) // connect("127.0.0.1", server.port).dbsize())
        row(command, *cells)


def measure_eviction(arguments: argparse.Namespace) -> None:
    megabytes = arguments.megabytes
    heading(f"peak growth per limit, while ten times {megabytes} MiB is written", "Martlet", "Valkey")
    for value_bytes in (200, 4_000):
        cells = []
        with servers(VOLATILE, megabytes) as both:
            for server in both:
                idle = server.memory("VmRSS")
                requests = 10 * (megabytes << 20) // (value_bytes + len("key:000000000000"))
                server.benchmark("set", requests, "-r", 10**9, "-d", value_bytes, "-c", 20, "-P", 16)
                growth = (server.memory("VmHWM") - idle) / (megabytes << 20)
                keys = connect("127.0.0.1", server.port).dbsize()
                cells.append(f"{growth:.2f} (idle {idle >> 20} MiB, {keys:,} keys)")
        row(f"values of {value_bytes} bytes", *cells)


PARTS = {
    "durable": measure_durable,
    "cluster": measure_cluster,
    "key-memory": measure_key_memory,
    "volatile": measure_volatile,
    "backed": measure_backed,
    "eviction": measure_eviction,
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"of {', '.join(PARTS)}; all by default")
    parser.add_argument("--requests", type=int, default=100_000, help="per run without pipelining")
    parser.add_argument("--megabytes", type=int, default=256, help="the memory limit for `eviction`")
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - set(PARTS):
        parser.error(f"unknown parts: {', '.join(sorted(unknown))}")
    print(f"50 clients, {KEYS:,} keys, 100-byte values, median of {arguments.rounds} rounds")
    for part in arguments.parts or PARTS:
        PARTS[part](arguments)


if __name__ == "__main__":
    main()
