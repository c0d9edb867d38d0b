"""Measure how long an endpoint change takes to reach xDS clients, and how long a dead instance gets traffic.

    PYTHONPATH=Tests/Conformance/suite .build-venv/bin/python Tests/Performance/xds.py

$MARTLET names a release build; the default is bin/martlet. Three nodes with TLS and authentication run on
loopback, one of them down. Changes go to one node and subscribers to the other. A change is timed from
before its HTTP request, on an open connection, so the figure includes the commit.
"""

import argparse
import http.client
import json
import statistics
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

from harness import Cluster
from harness.xds import GRPCBackend, HTTPBackend, Mesh, endpoint_ports, wait_for, with_xds

CHANGE_TARGET_MS = 100
TTL_SECONDS = 3


class Registrar:
    """Changes instances over one connection, so that no handshake is timed."""

    def __init__(self, mesh: Mesh) -> None:
        self.headers = mesh.api.headers | {"Content-Type": "application/json"}
        self.connection = http.client.HTTPSConnection(
            mesh.api.url.removeprefix("https://"), context=mesh.api.tls
        )
        self.connection.connect()

    def close(self) -> None:
        self.connection.close()

    def put(self, service: str, id: str, port: int, **fields: Any) -> float:
        """Register an instance, and return when the request began."""
        body = json.dumps({"address": "127.0.0.1", "port": port, "ttl_seconds": 3600} | fields)
        start = time.monotonic()
        self.connection.request("PUT", f"/api/v1/services/{service}/instances/{id}", body, self.headers)
        response = self.connection.getresponse()
        text = response.read()
        assert response.status == 200, text
        return start


def report(what: str, milliseconds: list[float], target: float) -> None:
    ordered = sorted(milliseconds)
    p99 = ordered[min(len(ordered) - 1, len(ordered) * 99 // 100)]
    figures = f"median {statistics.median(ordered):7.1f} ms  p99 {p99:7.1f} ms  max {ordered[-1]:7.1f} ms"
    print(f"{what:<44} {figures}  target {target:.0f} ms: {'met' if p99 <= target else 'MISSED'}", flush=True)


def subscribers(mesh: Mesh, node: Any, count: int, changes: int) -> None:
    """The time until the last of `count` streams has a change. Nothing connects to these ports."""
    service = f"fanout-{count}"
    mesh.register(service, "a", 1)
    with Mesh(mesh.admin, mesh.folder) as own, ThreadPoolExecutor(count) as pool:
        streams = [own.stream(mesh.admin, node).subscribe("endpoint", service) for _ in range(count)]
        for stream in streams:
            stream.next()
        registrar = own.enter_context(closing(Registrar(mesh)))

        def arrival(stream: Any, port: int) -> float:
            return float(
                stream.until(lambda found: endpoint_ports(found.resources[service]) == [port]).arrival
            )

        times = []
        for port in range(2, changes + 2):
            arrivals = [pool.submit(arrival, stream, port) for stream in streams]
            start = registrar.put(service, "a", port)
            times.append((max(each.result() for each in arrivals) - start) * 1000)
    report(f"change to the last of {count} ADS streams", times, CHANGE_TARGET_MS)


def requests(mesh: Mesh, client: Any, backend: Any, kind: str, changes: int, expiries: int) -> None:
    """The time until a request reaches a new endpoint, and until none reaches an expired one."""
    servers = [mesh.enter_context(backend(name)) for name in ("even", "odd")]
    mesh.register(kind, "a", servers[0].port)
    wait_for(client, kind, {"even"})
    with closing(Registrar(mesh)) as registrar:
        times = []
        for number in range(1, 2 * (changes // 2) + 1):
            server = servers[number % 2]
            start = registrar.put(kind, "a", server.port)
            while server.name not in client.requests(kind):
                assert time.monotonic() < start + 60, client.log
            times.append((time.monotonic() - start) * 1000)
        report(f"change to {kind}'s first request", times, CHANGE_TARGET_MS)

        # The worst case: the instance dies right after a renewal, and its port keeps answering.
        times = []
        for _ in range(expiries):
            start = last = registrar.put(kind, "doomed", servers[1].port, ttl_seconds=TTL_SECONDS)
            while time.monotonic() < max(last + 0.5, start + TTL_SECONDS):
                if "odd" in client.requests(kind, 4):
                    last = time.monotonic()
                time.sleep(0.01)
            assert last > start, "the instance got no traffic"
            times.append((last - start) * 1000)
        report(f"{kind}'s traffic to a dead instance, TTL {TTL_SECONDS} s", times, (TTL_SECONDS + 1) * 1000)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--changes", type=int, default=100)
    parser.add_argument("--streams", type=int, default=100)
    parser.add_argument("--expiries", type=int, default=3)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, Cluster(Path(folder), 3, secured=True) as cluster:
        tenants = with_xds(cluster).degrade()
        node = cluster.running[1]
        with Mesh(tenants.root, folder) as mesh:
            for count in (1, options.streams):
                subscribers(mesh, node, count, options.changes)
            sizes = options.changes, options.expiries
            requests(mesh, mesh.envoy(tenants.admin, nodes=[node]), HTTPBackend, "envoy", *sizes)
            requests(mesh, mesh.grpc(tenants.admin, nodes=[node]), GRPCBackend, "grpc", *sizes)


if __name__ == "__main__":
    main()
