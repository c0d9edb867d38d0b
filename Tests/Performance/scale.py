"""Measures three nodes with N and 10 N of each dimension, and then restarts them all.

Costs that follow activity are the same at both sizes. The CPU of an operation is that of all nodes until
a few seconds after it, less what they use when idle. Memory and idle CPU are the highest node's.
"""

import argparse
import random
import re
import resource
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing

from scale_dimensions import DIMENSIONS, PUT, UNIT, Dimension, RaftGroups

from harness import Cluster, wait_until
from harness.bulk_clients import BulkGRPC
from harness.footprint import cpu_seconds, memory_bytes

PUTS = 300
REQUESTED_GROUPS = 20
# The control group, the default keyspace and the coordinators may stay awake.
AWAKE_MAX = 18
# Work that follows a response, such as going quiescent or deleting files, gets this long.
AFTERMATH_SECONDS = 4


def settle(cluster: Cluster) -> None:
    for node in cluster.nodes:
        wait_until(
            lambda node=node: node.metric("martlet_groups_awake") <= AWAKE_MAX, "quiescence", 600, interval=10
        )


def timed(
    cluster: Cluster, work: Callable[[], None], pause: float = AFTERMATH_SECONDS
) -> tuple[float, float]:
    """The nodes' CPU seconds and the wall-clock seconds."""
    cpu, began = sum(map(cpu_seconds, cluster.nodes)), time.monotonic()
    work()
    time.sleep(pause)
    return sum(map(cpu_seconds, cluster.nodes)) - cpu, time.monotonic() - began


def idle_cores(cluster: Cluster, seconds: float) -> list[float]:
    before, began = {node: cpu_seconds(node) for node in cluster.nodes}, time.monotonic()
    time.sleep(seconds)
    return [(cpu_seconds(node) - cpu) / (time.monotonic() - began) for node, cpu in before.items()]


def put_one_at_a_time(cluster: Cluster) -> None:
    with closing(BulkGRPC(cluster.nodes[0])) as client:
        for _ in range(PUTS):
            client.run([PUT])


def measure(dimension: Dimension, added: range, empty_bytes: int, idle_seconds: float) -> str:
    """Add the last N items, and describe the costs at the size that this reaches."""
    cluster, removed = dimension.cluster, added[len(added) // 2 :][-1000:]
    adding = timed(cluster, lambda: dimension.add(added))
    grown = max(map(memory_bytes, cluster.nodes)) - empty_bytes
    settle(cluster)
    idle = idle_cores(cluster, idle_seconds)
    putting = timed(cluster, lambda: put_one_at_a_time(cluster), pause=0)
    removing = timed(cluster, lambda: dimension.remove(removed))
    dimension.add(removed)
    add, remove, put = (
        max(0, cpu - sum(idle) * seconds) * 1e3 for cpu, seconds in (adding, removing, putting)
    )
    return (
        f"add {add / len(added):.2f} ms, remove {remove / len(removed):.2f} ms, put {put / PUTS:.2f} ms, "
        f"{grown / added.stop / 1024:.1f} KiB each, idle {max(idle):.1%} of a core"
    )


class Elections:
    """Follows the nodes' logs for the groups that get a leader, by an election or a transfer."""

    def __init__(self, cluster: Cluster) -> None:
        self.groups: list[bytes] = []
        self._read = {node.process.log_path: node.process.log_path.stat().st_size for node in cluster.nodes}

    def have_ended(self, group_count: int) -> bool:
        """Whether so many groups have had a leader, and none has got one since the last call."""
        known = len(self.groups)
        for path, position in self._read.items():
            with path.open("rb") as log:
                log.seek(position)
                lines = log.read().rpartition(b"\n")[0]
            self._read[path] += len(lines)
            self.groups += re.findall(rb"became leader.*?group\W+(\w+)", lines)
        return len(self.groups) == known and len(set(self.groups)) >= group_count


def restart(dimension: RaftGroups, size: int) -> Iterator[str]:
    """Kill and start all nodes, and write to random groups one after the other."""
    cluster = dimension.cluster
    for node in cluster.nodes:
        node.kill()
    elections, began = Elections(cluster), time.monotonic()
    for node in cluster.nodes:
        node.start(wait=False)
    for node in cluster.nodes:
        wait_until(lambda node=node: node.get("/livez")[0] == 200, f"{node} to start", 600, OSError)
    yield f"started in {time.monotonic() - began:.1f} s and {sum(map(cpu_seconds, cluster.nodes)):.1f} CPU-s"
    numbers = random.Random(1).sample(range(1, size), REQUESTED_GROUPS)
    (cpu, first), *later = (timed(cluster, lambda n=n: dimension.write([n]), pause=0) for n in numbers)
    slowest = max(seconds for _, seconds in later)
    yield f"a group served after {first:.1f} s and {cpu:.1f} CPU-s more, others within {slowest:.1f} s"
    wait_until(lambda: elections.have_ended(size), "a leader in every group", 1800, interval=10)
    yield (
        f"{len(elections.groups) / len(set(elections.groups)):.2f} elections per group, "
        f"within {time.monotonic() - began:.0f} s and {sum(map(cpu_seconds, cluster.nodes)):.0f} CPU-s"
    )


def run(kind: type[Dimension], size: int, options: argparse.Namespace) -> Iterator[str]:
    security = {"secured": kind.is_secured, "client_certs": kind.is_secured}
    with (
        tempfile.TemporaryDirectory(prefix="martlet-scale-") as folder,
        Cluster(folder, flags=["--memory", options.memory], **security) as cluster,
    ):
        dimension, step = kind(cluster.start()), size // 10
        put_one_at_a_time(cluster)
        empty_bytes = max(map(memory_bytes, cluster.nodes))
        yield f"{step:,}: {measure(dimension, range(step), empty_bytes, options.idle_seconds)}"
        dimension.add(range(step, size - step))
        time.sleep(AFTERMATH_SECONDS)
        yield f"{size:,}: {measure(dimension, range(size - step, size), empty_bytes, options.idle_seconds)}"
        if isinstance(dimension, RaftGroups) and not options.no_restart:
            time.sleep(AFTERMATH_SECONDS)
            yield from (f"{size:,}, restart: {line}" for line in restart(dimension, size))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("dimensions", nargs="*", metavar="NAME[=10N]", help=", ".join(DIMENSIONS))
    parser.add_argument("--quick", action="store_true", help="a tenth of the default sizes")
    parser.add_argument("--idle-seconds", type=float, default=30)
    parser.add_argument("--memory", default="4GiB", help="of each node, which limits its replicas")
    parser.add_argument("--no-restart", action="store_true")
    options, runs = parser.parse_args(), []
    for word in options.dimensions or DIMENSIONS:
        name, _, size = word.partition("=")
        if name not in DIMENSIONS:
            parser.error(f"unknown dimension '{name}'; choose from: {', '.join(DIMENSIONS)}")
        if size and not (size.isdecimal() and int(size) > 0 and int(size) % (20 * UNIT) == 0):
            parser.error(f"invalid size '{size}': expected a multiple of {20 * UNIT}")
        runs.append((name, int(size or DIMENSIONS[name].size // (10 if options.quick else 1))))
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    for name, size in runs:
        for line in run(DIMENSIONS[name], size, options):
            print(name, line, flush=True)


if __name__ == "__main__":
    main()
