"""The main job of streams on real input: Debian's package index through a topic while leaders are killed.

Each stanza of `apt-cache dumpavail` is a record under its package's name, written twice over by
confluent-kafka with an idempotent producer into a compacted topic of 12 partitions on three nodes. A
group that grows and shrinks reads it, and every few seconds the leader of a random partition is killed
with SIGKILL. Afterwards: every acknowledged record is in the group's committed progress once, those of
a package in their order; all replicas have the same checksums; and once the topic is compacted, it
holds exactly the newest stanza of each package.
"""

import json
import random
import signal
import subprocess
import tempfile
import time
from pathlib import Path

from programs import HERE, PYTHON
from harness.scenarios import new_cluster
from demo_load import stanzas

PROGRAM = HERE / "packages_client.py"
PARTITIONS = 12
READERS_MAX = 4
FETCHED = "martlet_records_fetched_bytes_total"


def racks():
    """Each node in a rack of its own, so that consumers can say whose replicas they read."""
    cluster = new_cluster("martlet", 3)
    for node in cluster.nodes:
        node.flags += ["--rack", node.name]
    return cluster.boot()


class Client:
    """The program that writes, reads and compares: a line to it, a line of JSON back."""

    def __init__(self, checks, arguments):
        self.checks = checks
        self.process = subprocess.Popen(
            [str(PYTHON), "-B", str(PROGRAM), *arguments],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def answer(self):
        """The next answer; what it has checked meanwhile is counted. None at its end."""
        for line in self.process.stdout:
            said = json.loads(line)
            if isinstance(said, dict):
                return said
            self.checks.check(f"streams: {said[0]}", *said[1:])
        return None

    def ask(self, *words):
        self.tell(*words)
        return next(iter((self.answer() or {}).values()), None)

    def tell(self, *words):
        self.process.stdin.write(" ".join(map(str, words)) + "\n")
        self.process.stdin.flush()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()


def disturb(cluster, client, count, seconds, chance):
    """Kills leaders and changes the group's size until everything is written; who was killed."""
    killed, readers, step = [], 1, 1
    while client.ask("written") < count:
        time.sleep(seconds)
        address = client.ask("leader", chance.randrange(PARTITIONS))
        node = next((node for node in cluster.nodes if node.kafka == address), None)
        if node is None:
            continue
        node.stop(signal.SIGKILL)
        killed.append(node.name)
        client.tell("grow" if step > 0 else "shrink")
        readers += step
        step = -1 if readers == READERS_MAX else 1 if readers == 1 else step
        time.sleep(1)
        node.start(wait=False)
        cluster.wait_readable([node])
    return killed


def replicas(checks, cluster, client, when):
    """Each node's replicas are read from it alone, as a consumer of its own rack does."""
    sums = []
    for node in cluster.nodes:
        before = node.metric(FETCHED)
        client.tell("checksums", node.name)
        found = client.answer()
        sums.append(found["checksums"])
        checks.check(f"streams: {when}, {node.name} has answered for its replicas",
                     node.metric(FETCHED) - before >= found["bytes"])
    checks.check(f"streams: {when}, all replicas have the same checksums",
                 sums[0] == sums[1] == sums[2], sums)


def run(checks, count, seconds, pause, policy="compact", seed=1):
    chance = random.Random(seed)
    packages = stanzas(count)
    with tempfile.TemporaryDirectory(prefix="streams-") as folder, racks() as cluster:
        index = Path(folder) / "index"
        index.write_bytes(b"\n\n".join(packages.values()))
        brokers = ",".join(node.kafka for node in cluster.nodes)
        with Client(checks, [str(index), str(seconds), policy, brokers]) as client:
            begun = client.answer()["begun"]
            print(f"{begun} packages, {index.stat().st_size >> 20} MiB, three nodes", flush=True)
            started = time.monotonic()
            killed = disturb(cluster, client, 2 * begun, pause, chance)
            written = time.monotonic() - started
            client.tell("settle")
            found = client.answer()
            replicas(checks, cluster, client, "as written")
            if policy == "compact":
                client.ask("compact", *(node.name for node in cluster.nodes))
                replicas(checks, cluster, client, "compacted")
            client.process.stdin.close()
            code = client.process.wait(60)
    print(f"{len(killed)} leaders killed: {' '.join(killed)}")
    print(f"{found['records']} records of {found['packages']} packages written in {written:.0f} s,"
          f" read once each by a group of 1 to {READERS_MAX + 1}")
    if found["hung"]:
        print(f"{found['hung']} of the readers hung in their library; the others went on")
    checks.check("streams: leaders were killed", killed)
    checks.check("streams: the client ran to its end", code == 0, code)
