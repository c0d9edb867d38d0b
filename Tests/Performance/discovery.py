"""Measures how long an endpoint change takes to reach subscribers, and how long a killed instance is listed.

Three nodes have TLS and authentication, and the subscribers are spread over them. A time runs from just
before the write is sent until the last subscriber has the change. `make bench WHAT=discovery` runs it.
"""

import argparse
import http.client
import json
import queue
import random
import socket
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Any

from harness import Cluster, wait_until
from harness.admin import AdminAPI
from harness.discovery import answer_count, dns_query, service_process, with_dns

TARGET_MS = 100
INSTANCES = 20
TTL_SECONDS = 3

# Yields whenever it may have learnt of a change, with the number of available instances.
Subscriber = Iterator[int]


class Connection:
    """One kept-alive connection, so that no time includes a TLS handshake."""

    def __init__(self, account: Any, node: Any) -> None:
        address = account.address("http-tls", node)
        self.https = http.client.HTTPSConnection(address, timeout=60, context=account.ssl_context())
        self.headers = AdminAPI.of(account).headers | {"Content-Type": "application/json"}

    def call(self, method: str, path: str, body: Any = None) -> Any:
        self.https.request(method, f"/api/v1/services/{path}", body and json.dumps(body), self.headers)
        response = self.https.getresponse()
        data = response.read()
        assert response.status == 200, data
        return json.loads(data)


def available(service: Any) -> int:
    return sum(not instance["draining"] for instance in service["instances"])


def long_poll(connection: Connection, name: str) -> Subscriber:
    version = ""
    while True:
        service = connection.call("GET", f"{name}?after={version}&wait_ms=10000")
        version = service["version"]
        yield available(service)


def dns_poll(node: Any, name: str) -> Subscriber:
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.settimeout(10)
        while True:
            udp.sendto(dns_query(f"{name}.acme"), ("127.0.0.1", node.ports["dns"]))
            yield answer_count(udp.recv(2048))
            # Slow enough to stay within the budget for UDP responses.
            time.sleep(0.004)


def sdk_watch(process: Any) -> Subscriber:
    return (available(json.loads(line)) for line in process.stdout)


class Audience:
    """Runs subscribers in threads, and notes when each sees the number of instances change."""

    def __init__(self, subscribers: list[Subscriber]) -> None:
        self.is_open = True
        self.changes: list[queue.Queue[tuple[int, float]]] = [queue.Queue() for _ in subscribers]
        for pair in zip(subscribers, self.changes, strict=True):
            threading.Thread(target=self.follow, args=pair, daemon=True).start()

    def close(self) -> None:
        self.is_open = False

    def follow(self, subscriber: Subscriber, changes: queue.Queue[tuple[int, float]]) -> None:
        last = None
        # The cluster stops while the last polls are waiting.
        with suppress(OSError, ValueError, http.client.HTTPException):
            for count in subscriber:
                if not self.is_open:
                    return
                if count != last:
                    changes.put((count, time.perf_counter()))
                last = count

    def reached(self, expected: int) -> float:
        """When the last subscriber saw this number."""
        times = []
        for changes in self.changes:
            while (change := changes.get(timeout=60))[0] != expected:
                pass
            times.append(change[1])
        return max(times)


def propagation(writer: Connection, subscribers: list[Subscriber], rounds: int) -> str:
    times = []
    with closing(Audience(subscribers)) as audience:
        audience.reached(INSTANCES)
        for draining in [True, False] * (rounds // 2):
            time.sleep(0.05)
            began = time.perf_counter()
            writer.call("PATCH", "web/instances/i0", {"draining": draining})
            times.append((audience.reached(INSTANCES - draining) - began) * 1000)
    times.sort()
    p99 = times[len(times) * 99 // 100]
    verdict = "met" if p99 <= TARGET_MS else "MISSED"
    return f"p50 {statistics.median(times):6.1f} ms  p99 {p99:6.1f} ms  target {TARGET_MS} ms {verdict}"


def expiry(account: Any, folder: Path, subscribers: list[Subscriber], kills: int) -> str:
    times = []
    words = ("run", "killed", "--address", "10.0.0.9:80", "--ttl", f"{TTL_SECONDS}s")
    with closing(Audience(subscribers)) as audience:
        for _ in range(kills):
            with service_process(account, folder / "run.log", *words):
                audience.reached(1)
                # A heartbeat follows each third of the TTL, and the kill falls anywhere between two.
                time.sleep(TTL_SECONDS / 3 * (1 + random.random()))
                killed = time.perf_counter()
            times.append(audience.reached(0) - killed)
    verdict = "met" if max(times) <= TTL_SECONDS + 1 else "MISSED"
    return f"min {min(times):.2f} s  max {max(times):.2f} s  target {TTL_SECONDS + 1} s {verdict}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=100, help="changes for each kind of subscriber")
    parser.add_argument("--subscribers", type=int, default=60, help="long polls in the largest case")
    parser.add_argument("--kills", type=int, default=4)
    options = parser.parse_args()
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cluster = stack.enter_context(Cluster(folder, 3, secured=True))
        account, nodes = with_dns(cluster).create_tenant("acme"), cluster.nodes
        writer = Connection(account, nodes[0])
        for name in ("web", "killed"):
            wait_until(
                lambda name=name: writer.call("PUT", f"{name}/policy", {"dns": True}), ignore=AssertionError
            )
        for number in range(INSTANCES):
            body = {"address": f"10.0.1.{number}", "port": 80, "ttl_seconds": 3600}
            writer.call("PUT", f"web/instances/i{number}", body)

        def polls(count: int, name: str = "web") -> list[Subscriber]:
            return [long_poll(Connection(account, nodes[number % 3]), name) for number in range(count)]

        def report(label: str, subscribers: list[Subscriber]) -> None:
            print(f"{label:<28}{propagation(writer, subscribers, options.rounds)}", flush=True)

        report("3 long polls", polls(3))
        report("DNS on 3 nodes", [dns_poll(node, "web") for node in nodes])
        words = ("watch", "web", "-o", "json")
        with service_process(account, folder / "watch.log", *words, stdout=subprocess.PIPE) as watch:
            report("the SDK's updates(of:)", [sdk_watch(watch)])
        report(f"{options.subscribers} long polls", polls(options.subscribers))
        listed = expiry(account, folder, [*polls(3, "killed"), dns_poll(nodes[1], "killed")], options.kills)
        print(f"{f'listed after a kill, TTL {TTL_SECONDS} s':<28} {listed}")


if __name__ == "__main__":
    main()
