"""Measures the CPU per item of each operation, through each interface, at a size and at 100 times that size.

Every table of operation_rows.py gets a new single node for each size. The time is that of the server, and of
the program for the CLI and the SDK; "client" is the program's share. The peer runs at the large size. The
report ends with the rows that grow most, and with the operations that have no row. $MARTLET names a release
build; the default is bin/martlet. `make bench WHAT=operations` runs it.
"""

import argparse
import re
import sys
import tempfile
import textwrap
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from google.protobuf.descriptor_pool import DescriptorPool
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase
from operation_clients import CLIENTS, FAILURES, GRPC, HOST, RESP, Client, Gateway, Site, SQLite, qualified
from operation_gaps import gaps, operations
from operation_rows import SERVICES, Row, Table

from harness import PASSWORD, USER, Cluster, cache, free_port
from harness.footprint import process_cpu_seconds

IN_FLIGHT = 50
PEER_CLIENTS: dict[str, dict[str, type[Client]]] = {
    "etcd": {"grpc": GRPC, "gateway": Gateway},
    "valkey": {"resp": RESP},
    "valkey-synced": {"resp": RESP},
    "sqlite3": {"sql": SQLite},
}


class Cost(NamedTuple):
    """CPU microseconds per item."""

    total: float
    client: float


class Result(NamedTuple):
    row: Row
    small: Cost
    large: Cost
    peer: Cost | None

    @property
    def growth(self) -> float:
        return self.large.total / self.small.total

    def __str__(self) -> str:
        peer = f"{self.peer.total:10.1f}{self.large.total / self.peer.total:8.1f}" if self.peer else ""
        costs = f"{self.small.total:10.1f}{self.large.total:10.1f}{self.growth:8.2f}"
        return f"{costs}{self.large.client / self.large.total:8.0%}{peer:18}  {self.row.name[:110]}"


HEADING = f"{'small µs':>10}{'large µs':>10}{'growth':>8}{'client':>8}{'peer µs':>10}{'ratio':>8}  row"


@contextmanager
def martlet(is_secured: bool) -> Iterator[Site]:
    with Cluster(size=1) as cluster:
        (node,) = cluster.nodes
        cache.add_listeners(node)
        node.ports["dns"] = free_port()
        node.flags += ["--dns", f"{HOST}:{node.ports['dns']}", "--memory", "2GiB"]
        node.flags += ["--admin-api", "anonymous"]
        cluster.start()
        messages = DescriptorPool(ProtoReflectionDescriptorDatabase(cluster.etcd().channel))
        # Reflection needs a login later, and the peer has none of its own.
        for method in operations()["grpc"]:
            messages.FindServiceByName(method.split("/")[0])
        if is_secured:
            cluster.cli("user", "create", USER, "--iterations", "4096", input=f"{PASSWORD}\n")
            cluster.cli("cluster", "secure", "--admin", USER, "--user", USER, "--yes")
        yield Site(cluster.folder, node.process.pid, node.ports, messages, USER if is_secured else None)


@contextmanager
def peer(name: str, messages: DescriptorPool | None) -> Iterator[Site]:
    with tempfile.TemporaryDirectory() as path:
        folder = Path(path)
        if name == "etcd":
            with Cluster(folder, 1, system="etcd") as cluster:
                (node,) = cluster.boot().nodes
                yield Site(folder, node.process.pid, node.ports, messages)
        elif name == "sqlite3":
            yield Site(folder)
        else:
            synced = ["--appendonly", "yes", "--appendfsync", "always"] if name == "valkey-synced" else []
            with cache.valkey(folder, *synced) as server:
                yield Site(folder, server.pid, {"resp": server.port})


class Run:
    """Sends rows to one system at one size."""

    def __init__(self, site: Site, interfaces: dict[str, type[Client]], size: int) -> None:
        self.site, self.interfaces, self.size = site, interfaces, size
        self.clients: dict[str, Client] = {}
        self.variables: defaultdict[int, dict[str, Any]] = defaultdict(dict)
        self.failures: dict[Row, str] = {}

    def measure_all(self, rows: list[Row]) -> dict[Row, Cost]:
        costs = {}
        with self.site.resources:
            for row in rows:
                if row.interface in self.interfaces:
                    try:
                        costs[row] = self.measure(row)
                    except FAILURES as error:
                        self.failures[row] = " ".join(str(error).split())[-300:]
                        # Responses to the row's other requests may still arrive.
                        self.clients.pop(row.interface, None)
        return costs

    def measure(self, row: Row) -> Cost:
        if row.interface not in self.clients:
            self.clients[row.interface] = self.interfaces[row.interface](self.site)
        client = self.clients[row.interface]
        numbers = row.numbers(self.size, client.repeats)
        if row.kind == "one" and len(numbers) > 1:
            self.send(client, row, numbers[:1])
            numbers = numbers[1:]
        server, program = self.server_cpu_seconds(), client.cpu_seconds()
        window = IN_FLIGHT if row.kind == "fill" else 1
        for start in range(0, len(numbers), window):
            self.send(client, row, numbers[start : start + window])
        server, program = self.server_cpu_seconds() - server, client.cpu_seconds() - program
        scale = 1e6 / (self.size if row.kind == "all" else len(numbers))
        return Cost((server + program) * scale, program * scale)

    def send(self, client: Client, row: Row, numbers: range) -> None:
        pending = [client.start(*row.request(self.size, self.variables[i] | {"i": i})) for i in numbers]
        for number, finish in zip(numbers, pending, strict=True):
            self.variables[number] |= finish()

    def server_cpu_seconds(self) -> float:
        # The kernel adds a running thread's time to its process's clock only when the thread stops.
        time.sleep(0.002)
        return process_cpu_seconds(self.site.pid) if self.site.pid else 0


def has_peer(row: Row) -> bool:
    return row.interface != "grpc" or not qualified(row.text).startswith("martlet.")


def measure(table: Table, rows: list[Row], sizes: tuple[int, int]) -> tuple[list[Result], dict[Row, str]]:
    """Return the results, and why rows failed on Martlet. A row that the peer rejects has no peer."""
    costs, failures, peer_costs = [], {}, {}
    for size in sizes:
        with martlet(table.is_secured) as site:
            run = Run(site, CLIENTS, size)
            costs.append(run.measure_all(rows))
            failures |= run.failures
    if table.peer:
        with peer(table.peer, site.messages) as other:
            run = Run(other, PEER_CLIENTS[table.peer], sizes[1])
            peer_costs = run.measure_all([row for row in rows if has_peer(row) and row not in failures])
    measured = [row for row in rows if row.kind != "set" and row not in failures]
    return [Result(row, costs[0][row], costs[1][row], peer_costs.get(row)) for row in measured], failures


def print_worst(results: list[Result], count: int) -> None:
    compared = [each for each in results if each.peer]
    for title, ranked in (
        ("growth", sorted(results, key=lambda each: -each.growth)),
        ("ratio to the peer", sorted(compared, key=lambda each: each.peer.total / each.large.total)),
    ):
        print(f"\nThe highest {title}", HEADING, *ranked[:count], sep="\n")


def print_gaps() -> None:
    for interface, (missing, count) in gaps([row for table in SERVICES for row in table.rows()]).items():
        text = f"{interface}: {len(missing)} of {count} operations have no row: {', '.join(missing)}"
        print("", textwrap.fill(text, 160, subsequent_indent="  ", break_on_hyphens=False), sep="\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("rows", nargs="?", default="", help="a regular expression that selects rows by name")
    parser.add_argument("--size", type=int, help="the small size of all tables, instead of their own")
    parser.add_argument("--factor", type=int, default=100, help="between the two sizes")
    arguments = parser.parse_args()
    selected = [(table, rows) for table in SERVICES if (rows := table.rows(arguments.rows))]
    if not selected:
        parser.error(f"no row matches {arguments.rows!r}")
    results, failure_count = [], 0
    for table, rows in selected:
        small = arguments.size or table.size
        sizes = small, small * arguments.factor
        print(f"\n{table.name}: {sizes[0]:,} and {sizes[1]:,} items; peer: {table.peer or 'none'}\n{HEADING}")
        measured, failures = measure(table, rows, sizes)
        measured = [each for each in measured if re.search(arguments.rows, each.row.name)]
        print(*measured, *(f"failed: {row.name[:110]}: {why}" for row, why in failures.items()), sep="\n")
        sys.stdout.flush()
        results += measured
        failure_count += len(failures)
    if not arguments.rows:
        print_worst(results, 20)
        print_gaps()
    sys.exit(f"{failure_count} rows failed" if failure_count else 0)


if __name__ == "__main__":
    main()
