"""Topics larger than their nodes' memory: killed, left behind, damaged, dropped."""

import signal
import subprocess

from programs import run_client
from harness import MARTLET
from harness.scenarios import eventually, launch
from kcat import kcat

MEMORY = 8 << 20
SECONDS = 300


def segments(node):
    return sorted(node.data.glob("shard-*/groups/*/segments/*.log"))


def compare(checks, _system):
    few_partitions(checks)
    many_partitions(checks)


def many_partitions(checks):
    """A node lacks the snapshots of many more partitions than are sent at a time, and is then needed."""
    with launch("martlet", 3, ["--record-memory-bytes", str(MEMORY)]) as cluster:
        first, second, third = cluster.nodes
        subprocess.run([str(MARTLET), "topic", "create", "many", "--partitions", "100", "--endpoints",
                        first.kafka], check=True, capture_output=True, timeout=SECONDS)
        lines = [f"{number}:{number:01000}" for number in range(3 * MEMORY // 1000)]

        def write(part):
            code, _, err = kcat(first.kafka, "-P", "-t", "many", "-K", ":", "-X", "enable.idempotence=true",
                                stdin="\n".join(part).encode())
            checks.check("segments: many partitions are written to", code == 0, err[-2000:])

        write(lines[:1000])
        third.stop(signal.SIGKILL)
        write(lines[1000:-1000])
        third.start(wait=False)
        cluster.wait_readable([third])
        second.stop(signal.SIGKILL)
        # Each partition's majority is now the third node's to give.
        write(lines[-1000:])
        first.stop(signal.SIGKILL)
        second.start(wait=False)
        cluster.wait_readable([second])
        code, out, err = kcat(third.kafka, "-C", "-t", "many", "-K", ":", "-e", "-q", "-o", "beginning")
        checks.check("segments: who was away serves all records of many partitions",
                     code == 0 and sorted(out.splitlines()) == sorted(lines),
                     f"{len(out.splitlines())} of {len(lines)}\n{err[-2000:]}")


def few_partitions(checks):
    with launch("martlet", 3, ["--record-memory-bytes", str(MEMORY)]) as cluster:
        first, second, third = cluster.nodes

        def client(step, nodes=cluster.nodes):
            brokers = ",".join(node.kafka for node in nodes)
            run_client(checks, f"segments, {step}", "segments_client.py", brokers, step)

        client("write")
        for node in cluster.nodes:
            # Nodes count what they have every few seconds.
            eventually(lambda: node.metric("martlet_record_bytes") > 4 * MEMORY, 60)
            held = [node.metric(f"martlet_record_{what}bytes") for what in ("", "memory_")]
            checks.check(f"segments: {node.name} has most of it on disk only",
                         held[0] > 4 * MEMORY and held[1] < 2 * MEMORY, held)

        for node in cluster.nodes:
            node.stop(signal.SIGKILL)
        cluster.boot()
        client("read")

        third.stop(signal.SIGKILL)
        client("more", [first, second])
        third.start(wait=False)
        cluster.wait_readable([third])
        # As many bytes as the others: it has been sent what it lacked.
        checks.check(
            "segments: who was away has all again",
            eventually(lambda: abs(third.metric("martlet_record_bytes")
                                   - first.metric("martlet_record_bytes")) < 1 << 20, 60),
            [node.metric("martlet_record_bytes") for node in cluster.nodes])
        first.stop(signal.SIGKILL)
        client("read", [second, third])
        first.start(wait=False)
        cluster.wait_readable([first])

        # The oldest segments of one node rot; whoever leads there loses its voice and is repaired.
        for path in segments(second)[::2]:
            with open(path, "r+b") as file:
                file.seek(min(5000, path.stat().st_size - 16))
                file.write(b"rot" * 20)
        client("read")

        client("drop")
        subprocess.run([MARTLET, "trash", "purge", "--all", "--yes", "--endpoints", first.etcd],
                       check=True, capture_output=True, timeout=SECONDS)
        checks.check("segments: what was dropped leaves no files",
                     eventually(lambda: not any(segments(node) for node in cluster.nodes), 60),
                     [len(segments(node)) for node in cluster.nodes])
