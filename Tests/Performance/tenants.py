"""Measures tenant isolation, overload and the cost of authorization, with puts on three plaintext nodes.

The nodes share the first core and the load generators the second, so that the load can exceed the capacity.
`make bench WHAT=tenants` runs it with the suite's harness. `--only targets --older BINARY` checks a
neighbour's p99, goodput at five times the capacity, and CPU against an older release build.
`--only flood` and `--only cpu` run parts of it.
"""

import argparse
import json
import statistics
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

from harness import MARTLET, PASSWORD, USER, Cluster, run, wait_until
from harness.footprint import process_cpu_seconds

Report = dict[str, Any]
QUOTA = 1_000
UNREACHED_QUOTAS = ("request-rate=100000000", "write-rate=100GiB", "storage=100GiB")


def admin(cluster: Cluster, *words: str, password: str = "") -> None:
    cluster.cli(*words, "--user", USER, input=password)


@contextmanager
def start(tenant_count: int, binary: object = MARTLET) -> Iterator[Cluster]:
    """A cluster whose tenants t0, t1, ... have a user `app` with an ACL; without tenants it stays open."""
    with (
        tempfile.TemporaryDirectory() as folder,
        Cluster(folder, 3, flags=["--shards", "1"], binary=binary) as cluster,
    ):
        for node in cluster.nodes:
            node.wrapper = ["taskset", "--cpu-list", "0"]
        cluster.start()
        if tenant_count:
            cluster.cli("user", "create", USER, input=PASSWORD)
            wait_until(
                lambda: admin(cluster, "cluster", "secure", "--admin", USER) is None,
                "authentication to be required",
                ignore=AssertionError,
            )
        for tenant in (f"t{number}" for number in range(tenant_count)):
            admin(cluster, "tenant", "create", tenant)
            admin(cluster, "user", "create", f"{tenant}/app", "--iterations", "4096", password=PASSWORD)
            acl = ("--allow", "app", "--operation", "read,write", "--keyspace", "default")
            admin(cluster, "acl", "add", "--tenant", tenant, *acl)
        yield cluster


def put(cluster: Cluster, tenant: str | None, *flags: object) -> Report:
    """Run `bench kv` against the first node; `goodput` is the successful puts per second."""
    login = ("--user", f"{tenant}/app") if tenant else ()
    command = (MARTLET, "bench", "kv", "--op", "put", "--endpoints", cluster.nodes[0].etcd, *login)
    options = ("--key-space", 1_000, "--timeout", 30, "-o", "json", *flags)
    done = run(
        "taskset", "--cpu-list", "1", *command, *options, env={"MARTLET_PASSWORD": PASSWORD}, check=False
    )
    assert done.stdout, done.stderr
    report: Report = json.loads(done.stdout)
    report["goodput"] = report["answered"] / report["seconds"]
    report["rejected"] = sum(report["refused"].values()) / report["seconds"]
    return report


def put_at_once(cluster: Cluster, rates: list[float], seconds: int, connections: int) -> list[Report]:
    def load(number: int) -> Report:
        flags = ("--rate", rates[number], "--duration", seconds, "--connections", connections)
        return put(cluster, f"t{number}", *flags, "--outstanding", 200)

    with ThreadPoolExecutor(len(rates)) as pool:
        return list(pool.map(load, range(len(rates))))


def elections(cluster: Cluster) -> int:
    """Includes leadership transfers, so the cluster must have settled."""
    return sum(node.log.count("became leader") for node in cluster.nodes)


def noisy_neighbour(seconds: int) -> None:
    with start(10) as cluster:
        for number in range(10):
            admin(cluster, "quota", "set", "--tenant", f"t{number}", f"request-rate={QUOTA}")
        for factor in (0.5, 20, 0.5, 20):
            noisy, *others = put_at_once(cluster, [QUOTA * factor] + [QUOTA / 2] * 9, seconds, 2)
            print(
                f"one tenant at {factor} times its quota gets {noisy['goodput']:.0f}/s; the others get "
                f"{min(report['goodput'] for report in others):.0f}/s or more of {QUOTA // 2}, with a median "
                f"p99 of {statistics.median(report['latency_ms']['p99'] for report in others):.1f} ms"
            )


def overload(seconds: int, is_secured: bool) -> None:
    """Offers five times the capacity for a fifth of `seconds`; the backlog takes the rest."""
    with start(2 if is_secured else 0) as cluster, ThreadPoolExecutor(1) as pool:
        tenant = "t0" if is_secured else None
        capacity = put(cluster, tenant, "--connections", 20, "--outstanding", 20, "--duration", 4)["goodput"]
        cluster.cli("cluster", "rebalance", "--pause", *(("--user", USER) if is_secured else ()))

        def flood(label: str) -> None:
            before = elections(cluster)
            flags = ("--rate", 5 * capacity, "--count", int(capacity * seconds), "--connections", 100)
            report = put(cluster, tenant, *flags, "--outstanding", 200)
            print(
                f"{label}: at 5 times {capacity:.0f}/s, goodput {report['goodput'] / capacity:.0%} "
                f"(target 85%), {report['rejected']:.0f}/s rejected, {elections(cluster) - before} elections"
            )

        def neighbour_p99() -> float:
            flags = ("--rate", min(500, capacity / 20), "--duration", seconds // 2, "--outstanding", 200)
            report = put(cluster, "t1", *flags)
            print(f"the neighbour: p50 {report['latency_ms']['p50']:.1f} ms, {report['errors']} puts failed")
            return float(report["latency_ms"]["p99"])

        flood("secured" if is_secured else "open")
        if is_secured:
            alone = neighbour_p99()
            flooding = pool.submit(flood, "beside a neighbour")
            beside = neighbour_p99()
            flooding.result()
            print(f"the neighbour's p99: {alone:.1f} ms alone, {beside:.1f} ms in the flood (target 2 times)")


def measure_cpu(cluster: Cluster, tenant: str | None, count: int, *flags: object) -> float:
    """Microseconds per put, summed over the nodes."""
    before = sum(process_cpu_seconds(node.process.pid) for node in cluster.nodes)
    put(cluster, tenant, "--connections", 20, "--outstanding", 20, "--count", count, *flags)
    return float(sum(process_cpu_seconds(node.process.pid) for node in cluster.nodes) - before) * 1e6 / count


def cpu_per_put(is_secured: bool, count: int = 400_000) -> float:
    with start(int(is_secured)) as cluster:
        if is_secured:
            admin(cluster, "quota", "set", "--tenant", "t0", *UNREACHED_QUOTAS)
            return measure_cpu(cluster, "t0", count)
        cluster.cli("keyspace", "create", "open")
        return measure_cpu(cluster, None, count, "--keyspace", "open")


def authorization_cost(rounds: int) -> None:
    pairs = [(cpu_per_put(False), cpu_per_put(True)) for _ in range(rounds)]
    plain, secured = (statistics.median(column) for column in zip(*pairs, strict=True))
    change = secured / plain - 1
    print(f"CPU per put: {plain:.2f} us open, {secured:.2f} us with an ACL and quotas ({change:+.1%})")


def compare_cpu(older: str) -> None:
    """Alternates short loads between two running clusters, because a machine's speed drifts."""
    count = 30_000
    with start(1, older) as old, start(1) as new:
        for cluster in (old, new):
            admin(cluster, "quota", "set", "--tenant", "t0", *UNREACHED_QUOTAS)
            measure_cpu(cluster, "t0", count)
        pairs = [[measure_cpu(cluster, "t0", count) for cluster in (old, new)] for _ in range(15)]
    before, now = (statistics.median(column) for column in zip(*pairs, strict=True))
    low, change, high = statistics.quantiles(second / first - 1 for first, second in pairs)
    print(
        f"CPU per put: {before:.2f} us older, {now:.2f} us now "
        f"({change:+.1%}, quartiles {low:+.1%} and {high:+.1%}; target: no rise)"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=10, help="the length of each load")
    parser.add_argument("--only", choices=["neighbour", "overload", "cost", "targets", "flood", "cpu"])
    parser.add_argument("--older", help="the binary that `targets` compares CPU with")
    options = parser.parse_args()
    if options.only == "cpu" and not options.older:
        parser.error("--only cpu needs --older")
    if options.only == "targets":
        overload(8, is_secured=False)
    if options.only in ("targets", "flood"):
        overload(min(8, options.seconds), is_secured=True)
    if options.only in ("targets", "cpu") and options.older:
        compare_cpu(options.older)
    if options.only in (None, "neighbour"):
        noisy_neighbour(options.seconds)
    if options.only in (None, "overload"):
        for is_secured in (False, True):
            overload(options.seconds, is_secured)
    if options.only in (None, "cost"):
        authorization_cost(rounds=5)


if __name__ == "__main__":
    main()
