"""How long clients wait: after the leader is killed, and while one disk or one node is slow.

Prints Markdown. Clients are Python's gRPC with etcd3's messages, each with a node that it prefers.
"""

import argparse
import os
import signal
import statistics
import sys
import tempfile
import threading
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent / "Conformance" / "suite")]
sys.dont_write_bytecode = True
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"

import isolation  # noqa: E402

SLOW = 100
FREEZE_PERIOD_SECONDS = 0.1
NOTHING = "nothing"
OTHERS = "of the others"


class Writers:
    """Clients that write one key each, over and over; who succeeded when."""

    def __init__(self, cluster, folder, count):
        from recording import Client, History

        self.ended = threading.Event()
        self.successes = [[] for _ in range(count)]
        history = History(folder / "figures.history")
        self.clients = [
            Client(history, "figures", number, cluster.etcd_addresses) for number in range(count)
        ]
        self.threads = [
            threading.Thread(target=self.write, args=(number,)) for number in range(count)
        ]
        for thread in self.threads:
            thread.start()

    def write(self, number):
        from recording import put

        client = self.clients[number]
        while not self.ended.is_set():
            invoked = time.monotonic()
            if client.call(put(b"figures/%d" % number, b"x" * 100)) is not None:
                self.successes[number].append((invoked, time.monotonic()))
            time.sleep(0.005)

    def end(self):
        self.ended.set()
        for thread in self.threads:
            thread.join()

    def since(self, moment):
        """For each client how long after the moment its next success came; None: not yet."""
        waits = []
        for successes in self.successes:
            later = [done - moment for invoked, done in successes[-200:] if invoked > moment]
            waits.append(min(later, default=None))
        return waits

    def latencies(self, begin, end):
        return [
            done - invoked for successes in self.successes for invoked, done in successes
            if begin <= invoked < end
        ]


def share(values, percent):
    values = sorted(values)
    return values[min(len(values) - 1, len(values) * percent // 100)]


def failover(cluster, folder, kills):
    """Each client's wait for its next success, over so many kills."""
    writers = Writers(cluster, folder, len(cluster.nodes))
    waits = []
    for _ in range(kills):
        time.sleep(0.5)
        leader = cluster.leader()
        killed = time.monotonic()
        leader.stop(signal.SIGKILL)
        while None in (found := writers.since(killed)) and time.monotonic() < killed + 30:
            time.sleep(0.02)
        waits += [wait if wait is not None else 30 for wait in found]
        leader.start(wait=False)
        cluster.wait_readable([leader])
    writers.end()
    p50, p99 = statistics.median(waits), share(waits, 99)
    print(f"failover: {kills} kills of the leader, {len(waits)} waits: p50 {p50:.2f} s, "
          f"p99 {p99:.2f} s, worst {max(waits):.2f} s", flush=True)
    return p50 <= 1.0 and p99 <= 2.0


def sync_seconds(node):
    """A small write and its sync on the node's disk, median."""
    times = []
    path = node.disk.mount_point / "probe"
    with open(path, "wb", buffering=0) as file:
        for _ in range(50):
            file.write(b"x" * 4096)
            begin = time.monotonic()
            os.fdatasync(file.fileno())
            times.append(time.monotonic() - begin)
    path.unlink()
    return statistics.median(times)


class Frozen:
    """A node that gets a hundredth of the time: frozen for 99 of 100 ms."""

    def __init__(self, node):
        self.node = node
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self):
        while not self.ended.is_set():
            self.node.process.send_signal(signal.SIGSTOP)
            time.sleep(FREEZE_PERIOD_SECONDS * (SLOW - 1) / SLOW)
            self.node.process.send_signal(signal.SIGCONT)
            time.sleep(FREEZE_PERIOD_SECONDS / SLOW)

    def end(self):
        self.ended.set()
        self.thread.join()


def slowness(cluster, folder, seconds, rounds):
    """The 99th percentile of the latency of clients, beside a healthy time just before.

    A second in which the machine is busy with something else makes the p99 of a round. So the cases take
    turns, and the first, in which nothing is slow, shows the noise. Beside the median of the rounds all of
    them together count, as a median would overlook what goes wrong in a few.
    """
    sync = sync_seconds(cluster.nodes[0])
    print(f"a sync takes {sync * 1000:.2f} ms; a slow one {SLOW} times as long in addition", flush=True)
    faults = ("a follower's disk", "the leader's disk", "a follower", "the leader")
    results = {(NOTHING, OTHERS): []}
    results |= {(what, where): [] for what in faults for where in (OTHERS, "of all nodes")}
    for _ in range(rounds):
        for (what, where), runs in results.items():
            leader = cluster.leader()
            node = leader if "leader" in what else cluster.others(leader)[0]
            nodes = cluster.others(node) if where == OTHERS else cluster.nodes
            runs.append(measure(nodes, node, what, folder, seconds, sync))
    print("| what is slow | clients | healthy p99 | p99 | ratio | of single rounds | of all together | worst |")
    print("|---|---|---|---|---|---|---|---|")
    passed = True
    for (what, where), runs in results.items():
        healthy, slow = ([share(latencies, 99) for latencies in side] for side in zip(*runs))
        all_healthy, all_slow = (sum(side, []) for side in zip(*runs))
        ratios = [after / before for before, after in zip(healthy, slow)]
        ratio = statistics.median(ratios)
        together = share(all_slow, 99) / share(all_healthy, 99)
        passed = passed and (max(ratio, together) <= 1.3 or where != OTHERS)
        print(f"| {what} | {where} | {statistics.median(healthy) * 1000:.1f} ms"
              f" | {statistics.median(slow) * 1000:.1f} ms | {ratio:.2f} | {min(ratios):.2f} to {max(ratios):.2f}"
              f" | {together:.2f} | {max(all_slow) * 1000:.0f} ms |")
    return passed


class Clients:
    def __init__(self, nodes):
        self.nodes = nodes

    @property
    def endpoints(self):
        return [node.etcd for node in self.nodes]


def measure(nodes, node, what, folder, seconds, sync):
    writers = Writers(Clients(nodes), folder, 6)
    time.sleep(1)
    begin = time.monotonic()
    time.sleep(seconds)
    middle = time.monotonic()
    frozen = None
    if "disk" in what:
        node.shim.sync_delay_ns = int(SLOW * sync * 1e9)
    elif what != NOTHING:
        frozen = Frozen(node)
    time.sleep(seconds)
    end = time.monotonic()
    node.shim.sync_delay_ns = 0
    if frozen:
        frozen.end()
    writers.end()
    return writers.latencies(begin, middle), writers.latencies(middle, end)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("what", choices=["failover", "slow"])
    parser.add_argument("--system", choices=["martlet", "etcd"], default="martlet")
    parser.add_argument("--kills", type=int, default=100)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--rounds", type=int, default=7)
    options = parser.parse_args()
    folder = isolation.enter()
    tempfile.tempdir = str(folder)
    from isolated import IsolatedCluster
    from shim import compile_library

    library = compile_library(folder) if options.what == "slow" else None
    with IsolatedCluster(options.system, library).boot() as cluster:
        if options.what == "failover":
            passed = failover(cluster, folder, options.kills)
        else:
            passed = slowness(cluster, folder, options.seconds, options.rounds)
    print("within the figures" if passed else "NOT within the figures", flush=True)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
