"""Compare share groups with RabbitMQ's quorum queues on three nodes: `make bench WHAT=queues`.

One system runs at a time, with one queue that a producer fills while four consumers acknowledge its messages
(`QueueLoad.java`). Both sync messages on a majority. It runs bin/martlet.
"""

import argparse
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parent))

from bench import machine  # noqa: E402
from rabbit import INSTALLED, Rabbit  # noqa: E402

from harness import Cluster, Node  # noqa: E402
from harness.footprint import total_cpu_seconds  # noqa: E402
from harness.scenarios import launch  # noqa: E402

JARS = f"{Path(sys.prefix) / 'java'}/*:{INSTALLED.parent / 'share/java/amqp-client.jar'}"


class QuorumQueues(Rabbit):
    """RabbitMQ with an AMQP listener, on the port that Martlet uses for Kafka."""

    def amqp_listener(self, node: Node) -> str:
        return f"listeners.tcp.1 = {node.kafka}"


@dataclass
class Result:
    per_second: float
    server_microseconds: float


def measure(cluster: Cluster, system: str, classes: str, size: int, warm_up: int, seconds: int) -> Result:
    """Run the load until `warm_up` seconds after its first acknowledgement, and then for `seconds`."""
    command = ["java", "-XX:+UseSerialGC", "-Xmx1g", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"]
    command += [
        "-cp",
        f"{JARS}:{classes}",
        "QueueLoad",
        system,
        cluster.nodes[0].kafka,
        f"q{size}",
        str(size),
    ]
    samples: list[tuple[float, int, float]] = []
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as load:
        try:
            for second, line in enumerate(load.stdout or ()):
                nanoseconds, count = map(int, line.split())
                if count > 0:
                    samples.append((nanoseconds / 1e9, count, total_cpu_seconds(cluster)))
                if len(samples) > warm_up + seconds or second > 60 + warm_up + seconds:
                    break
        finally:
            load.kill()
    if len(samples) <= warm_up + seconds or samples[-1][1] == samples[warm_up][1]:
        sys.exit(f"{system} stopped acknowledging messages")
    elapsed, messages, cpu = (last - first for first, last in zip(samples[warm_up], samples[-1], strict=True))
    return Result(messages / elapsed, cpu / messages * 1e6)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--quick", action="store_true", help="one message size, for a few seconds")
    is_quick = parser.parse_args().quick
    sizes, warm_up, seconds = ((1024,), 4, 5) if is_quick else ((100, 1024), 10, 20)
    print(f"{machine()}, shared by the servers and the clients.\n")
    print(
        "| message | Martlet, acknowledged/s | server CPU µs each | RabbitMQ | server CPU µs each | ratio |"
    )
    print("|---|---|---|---|---|---|", flush=True)
    with tempfile.TemporaryDirectory() as classes:
        source = Path(__file__).with_name("QueueLoad.java")
        subprocess.run(["javac", "-cp", JARS, "-d", classes, source], check=True)
        for size in sizes:
            with launch("martlet", 3) as cluster:
                ours = measure(cluster, "martlet", classes, size, warm_up, seconds)
            with QuorumQueues(3).boot() as cluster:
                theirs = measure(cluster, "rabbitmq", classes, size, warm_up, seconds)
            cells = [f"{run.per_second:,.0f} | {run.server_microseconds:.1f}" for run in (ours, theirs)]
            print(
                f"| {size:,} B | {' | '.join(cells)} | {ours.per_second / theirs.per_second:.1f} |",
                flush=True,
            )


if __name__ == "__main__":
    main()
