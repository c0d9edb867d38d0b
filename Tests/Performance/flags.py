"""Measure how long a flag change takes to reach subscribers, beside a put that reaches etcd's watchers.

    PYTHONPATH=Tests/Conformance/suite .build-venv/bin/python Tests/Performance/flags.py

$MARTLET names a release build; the default is bin/martlet. Both systems have three nodes on loopback, with
the subscribers spread over them. The time runs from before the write until a subscriber has the definition.
Most subscribers are long polls or watches in this process. Three are the SDK, as `martlet flag watch`, and
have also compiled the definition. The target is 100 ms.
"""

import argparse
import http.client
import json
import queue
import subprocess
import tempfile
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path

from harness import Cluster, EtcdClient, Node, Process, rpc, wait_until
from harness.admin import AdminAPI

ROUTE = "flag-sets/bench"
TARGET_MS = 100
Subscriber = tuple[str, Callable[[], Iterator[object]]]


def definition(flag_count: int, percent: int) -> dict[str, object]:
    def flag(weight: int) -> dict[str, object]:
        rollout = {"fractional": [["on", weight], ["off", 100]]}
        rule = {"if": [{"ends_with": [{"var": "email"}, "@example.com"]}, "on", rollout]}
        return {"state": "ENABLED", "variants": {"on": True, "off": False}, "targeting": rule}

    return {"flags": {f"flag-{number}": flag(10 if number else percent) for number in range(flag_count)}}


def long_polls(node: Node) -> Iterator[object]:
    connection, tag = http.client.HTTPConnection(node.http, timeout=60), ""
    while True:
        connection.request("GET", f"/api/v1/{ROUTE}/changes?wait_ms=30000", headers={"If-None-Match": tag})
        response = connection.getresponse()
        body, tag = response.read(), response.headers["ETag"]
        if response.status == 200:
            yield body


def etcd_watch(client: EtcdClient) -> Iterator[object]:
    def requests() -> Iterator[object]:
        yield rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"flags"))
        threading.Event().wait()

    yield from client.watch.Watch(requests(), timeout=3600)


def measure(subscribers: list[Subscriber], write: Callable[[int], object], changes: int) -> None:
    """Each subscriber yields once when it is ready, and then once per change."""
    arrivals: queue.Queue[tuple[str, float]] = queue.Queue()

    def follow(kind: str, updates: Callable[[], Iterator[object]]) -> None:
        # It ends with an error when its server stops; an earlier end shows as a missing arrival.
        with suppress(Exception):
            for _ in updates():
                arrivals.put((kind, time.perf_counter()))

    for subscriber in subscribers:
        threading.Thread(target=follow, args=subscriber, daemon=True).start()
        arrivals.get(timeout=60)
    latencies = defaultdict(list)
    for number in range(1, changes + 1):
        time.sleep(0.2)
        start = time.perf_counter()
        write(number)
        for _ in subscribers:
            kind, arrived = arrivals.get(timeout=60)
            latencies[kind].append((arrived - start) * 1e3)
    for kind, values in sorted(latencies.items()):
        values.sort()
        median, p99 = values[len(values) // 2], values[len(values) * 99 // 100]
        within = sum(value <= TARGET_MS for value in values) / len(values)
        print(
            f"{kind:<18} {len(values) // changes:>4} subscribers: median {median:5.1f} ms, p99 {p99:5.1f} ms,"
            f" max {values[-1]:5.1f} ms, {within:.1%} within {TARGET_MS} ms"
        )


def martlet(options: argparse.Namespace, folder: Path) -> None:
    with Cluster(folder, 3, flags=["--admin-api", "anonymous"]) as cluster, ExitStack() as stack:
        nodes = cluster.start().nodes
        api = AdminAPI(f"http://{nodes[0].http}")
        wait_until(lambda: api.status("PUT", ROUTE, definition(options.flags, 0)) == 200, "the flag set")
        subscribers: list[Subscriber] = [
            ("martlet long poll", partial(long_polls, nodes[number % 3]))
            for number in range(options.subscribers)
        ]
        for node in nodes:
            command = [cluster.binary, "flag", "watch", "--set", "bench", "--endpoints", node.http]
            watch = stack.enter_context(Process(command, folder / "watch.log", stdout=subprocess.PIPE))
            subscribers.append(("martlet SDK", partial(iter, watch.stdout)))
        measure(
            subscribers, lambda number: api.put(ROUTE, definition(options.flags, number)), options.changes
        )


def etcd(options: argparse.Namespace) -> None:
    with Cluster(system="etcd").boot() as cluster:
        clients = [EtcdClient(node.etcd) for node in cluster.nodes]
        measure(
            [
                ("etcd watch", partial(etcd_watch, clients[number % 3]))
                for number in range(options.subscribers)
            ],
            lambda number: clients[0].put(b"flags", json.dumps(definition(options.flags, number)).encode()),
            options.changes,
        )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quick", action="store_true", help="50 changes instead of 500")
    parser.add_argument("--changes", type=int)
    parser.add_argument("--subscribers", type=int, default=99)
    parser.add_argument("--flags", type=int, default=100, help="flags in the set")
    options = parser.parse_args()
    options.changes = options.changes or (50 if options.quick else 500)
    print(f"{options.changes} changes of a set of {options.flags} flags")
    with tempfile.TemporaryDirectory() as folder:
        martlet(options, Path(folder))
    etcd(options)


if __name__ == "__main__":
    main()
