"""Topics under load, beside NATS JetStream and RabbitMQ's streams: `make bench WHAT=streams`, see
docs/performance.md.

One system runs at a time, and rounds take turns. Martlet is loaded by rdkafka_performance, which is
librdkafka's own, and by `martlet bench stream`; the others by small tools of ours (`nats.py`, `rabbit.py`).
CPU is that of all servers. `--quick` is a short look and writes nothing; `--only` picks parts.
"""

import argparse
import contextlib
import json
import os
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parent))

from bench import write  # noqa: E402
from load import ROOT, median  # noqa: E402
from harness import MARTLET  # noqa: E402
from harness.footprint import most_resident_bytes, resident_bytes, total_cpu_seconds  # noqa: E402
from harness.scenarios import launch, new_cluster  # noqa: E402
from nats import Nats  # noqa: E402
from peer import publish  # noqa: E402
from rabbit import Rabbit  # noqa: E402

RDKAFKA = ROOT / ".build-venv-streams" / "bin" / "rdkafka_performance"

# How the names of the event loops and of the workers begin.
SERVING_THREADS = ("NIO-ELT-", "work-")


class Amounts:
    def __init__(self, is_quick, is_long, rounds):
        self.rounds = 1 if is_quick else rounds or (3 if is_long else 1)
        self.seconds = 1 if is_quick else 5 if is_long else 3
        # A default run measures the combinations that docs/performance.md tabulates, a long one all.
        self.partitions = (1, 100, 1000) if is_long else (1, 1000)
        self.sizes = (100, 1024) if is_long else (1024,)
        self.durabilities = ("synced", "replicated") if is_long else ("synced",)
        self.nodes = (1, 3) if is_long else (3,)
        self.peer_partitions = self.partitions if is_long else (1,)
        self.peer_seconds = 1 if is_quick else 3
        # By rdkafka_performance, which counts: written in about the time that the others take.
        self.written_bytes = 20_000_000 if is_quick else 500_000_000
        # More than a node keeps in memory.
        self.read_bytes = 20_000_000 if is_quick else 600_000_000
        self.idle_partitions = 500 if is_quick else 10_000


class Result:
    def __init__(self, records, size, seconds, cpu, latencies=(0, 0, 0)):
        self.rate = records / seconds
        self.megabytes = records * size / seconds / 1e6
        self.cpu = cpu / (records * size / 1e9)
        self.p50, self.p99, self.p999 = latencies


def martlet(cluster, *words):
    """A command of the command line, and its outcome."""
    brokers = ",".join(node.kafka for node in cluster.nodes)
    done = subprocess.run([str(MARTLET), *map(str, words), "--endpoints", brokers, "--timeout", "60"],
                          capture_output=True, text=True, timeout=600)
    if done.returncode != 0:
        raise RuntimeError(f"martlet {' '.join(map(str, words))}: {done.stderr}{done.stdout}")
    return done.stdout


class Topic:
    """A topic that is there for one run: records that are read no longer take no memory."""

    def __init__(self, cluster, partitions, settings=()):
        self.cluster = cluster
        self.words = ["--partitions", partitions, *(word for one in settings for word in ("--set", one))]

    def __enter__(self):
        martlet(self.cluster, "topic", "create", "bench", *self.words)
        # Its replicas make their folders.
        settle(self.cluster)
        return self

    def __exit__(self, *_):
        martlet(self.cluster, "topic", "delete", "bench", "--yes")
        # Or the next run would pay for the deleting.
        settle(self.cluster)

    @property
    def partitions_with_records(self):
        described = json.loads(martlet(self.cluster, "topic", "describe", "bench", "-o", "json"))
        return sum(partition["end"] > 0 for partition in described["partitions"])


def measured(cluster, body):
    before = total_cpu_seconds(cluster)
    outcome = body()
    return outcome, total_cpu_seconds(cluster) - before


def settle(cluster, seconds=60):
    """Waits until the servers have done with what was written: segments follow some seconds later.

    Nodes that are never that idle, as in a debug build, are given up on after `seconds`.
    """
    before, now, deadline = 0, total_cpu_seconds(cluster), time.monotonic() + seconds
    while now - before > 0.03 and time.monotonic() < deadline:
        time.sleep(0.5)
        before, now = now, total_cpu_seconds(cluster)


def by_martlet(cluster, size, seconds, op="produce"):
    """`martlet bench stream`: batches of 64 KiB, five under way on each of a node's connections."""
    words = ["bench", "stream", "bench", "--op", op, "-o", "json", "--connections", len(cluster.nodes)]
    if op == "produce":
        words += ["--duration", seconds, "--record-bytes", size, "--batch-records", (64 << 10) // size]
    found, cpu = measured(cluster, lambda: json.loads(martlet(cluster, *words)))
    latency = found["latency_ms"]
    return Result(found["records"], size, found["seconds"], cpu,
                  (latency["p50"], latency["p99"], latency["p99_9"]))


# Records without keys stay with one partition for 1 ms: with the library's 10 ms, 500 MB reach only a tenth of
# 1,000 partitions. The linger is the library's; the tool's own would hold the last batch for a second.
STICKY = ("sticky.partitioning.linger.ms=1", "linger.ms=5")

# Each record to a partition by chance, as where they have keys.
SCATTERED = ("sticky.partitioning.linger.ms=0", "linger.ms=100")

# So each of 1,000 partitions gets batches of some 16 KiB, and a single one of 1 MB. With the Java client's size of
# batches they differ in nothing but their number.
SCATTERED_ALIKE = (*SCATTERED, "batch.size=16384")


def by_rdkafka(cluster, size, total, partitions, is_consumer=False, spread=STICKY):
    """librdkafka's own tool.

    Right after a topic is created the producer may send nothing for a second, so its time counts from the last
    report in which nothing had been delivered. Its statistics are off (`-T 0`): they come as often as the reports,
    and to write them of 1,000 partitions fifty times a second took a tenth of its CPU.

    The consumer begins with the partitions that it is ready for, and asks for the others only once that fetch
    is answered: by default it would let it wait for 500 ms at their end, five times as long as it takes to
    read all.
    """
    count = total // size
    words = [str(RDKAFKA), "-t", "bench", "-b", ",".join(node.kafka for node in cluster.nodes),
             "-c", str(count)]
    if is_consumer:
        words += ["-C", "-q", "-o", "beginning", "-X", "fetch.wait.max.ms=10",
                  *(word for p in range(partitions) for word in ("-p", str(p)))]
    else:
        words += ["-P", "-s", str(size), "-a", "-1", "-i", "20", "-T", "0",
                  *(word for one in spread for word in ("-X", one))]
    done, cpu = measured(cluster, lambda: subprocess.run(words, capture_output=True, text=True, timeout=600))
    said = done.stdout + done.stderr
    # "Produced" are also those that failed.
    what = "messages" if is_consumer else "delivered"
    found = re.findall(rf"(\d+) {what}\b.*? in (\d+)ms", said)
    if not found or int(found[-1][0]) < count:
        raise RuntimeError(f"{' '.join(words)}:\n{said[-2000:]}")
    idle = max((int(at) for done, at in found if done == "0"), default=0)
    return Result(count, size, (int(found[-1][1]) - idle) / 1000, cpu)


def show(*cells):
    print("  ".join(str(cell) for cell in cells), flush=True)


def disk(amounts):
    """What bounds all that is synced: each replica writes a record twice, to the journal and to a segment."""
    piece = os.urandom(1 << 20)
    count = 2 * amounts.written_bytes // len(piece)
    runs = []
    for _ in range(amounts.rounds):
        with tempfile.TemporaryFile(buffering=0) as file:
            began, cpu = time.monotonic(), time.process_time()
            for _ in range(count):
                file.write(piece)
                os.fdatasync(file.fileno())
            runs.append(Result(count, len(piece), time.monotonic() - began, time.process_time() - cpu))
    return [f"The disk by itself, a new file that is synced after each MiB: {median(runs, 'megabytes'):.0f} MB/s"
            f" at {median(runs, 'cpu'):.2f} CPU-s/GB."]


def warm(cluster, amounts):
    """Nodes are measured that have worked for a while, so that memory and journal files are used again."""
    with Topic(cluster, 1):
        by_rdkafka(cluster, 1024, amounts.written_bytes, 1)


def produce(amounts):
    """Answered when a majority has synced a batch, and when it has it in memory."""
    lines = []
    for nodes in (1, 3):
        results = {}
        for _ in range(amounts.rounds):
            with launch("martlet", nodes) as cluster:
                warm(cluster, amounts)
                for durability in amounts.durabilities:
                    settings = [f"durability={durability}"]
                    for partitions in amounts.partitions:
                        for size in amounts.sizes:
                            key = durability, partitions, size
                            with Topic(cluster, partitions, settings):
                                ours = by_martlet(cluster, size, amounts.seconds)
                            with Topic(cluster, partitions, settings):
                                theirs = by_rdkafka(cluster, size, amounts.written_bytes, partitions)
                            results.setdefault(key, []).append((ours, theirs))
                            show(nodes, *key, f"{ours.megabytes:.0f} MB/s", f"{ours.cpu:.2f} CPU-s/GB",
                                 f"rdkafka {theirs.megabytes:.0f} MB/s {theirs.cpu:.2f}")
        lines += produce_table(nodes, results) + [""]
    return lines


def produce_table(nodes, results):
    lines = [
        f"### Records written, {'one node' if nodes == 1 else 'three nodes'}", "",
        "| durability | partitions | record | `martlet bench stream` /s | MB/s | p50 / p99 / p99.9 ms | CPU-s/GB"
        " | rdkafka_performance /s | MB/s | CPU-s/GB |", "|---|---|---|---|---|---|---|---|---|---|",
    ]
    for (durability, partitions, size), runs in results.items():
        ours, theirs = ([run[place] for run in runs] for place in (0, 1))
        lines.append(
            f"| {durability} | {partitions:,} | {size:,} B | {median(ours, 'rate'):,.0f}"
            f" | {median(ours, 'megabytes'):.0f} | {median(ours, 'p50'):.1f} / {median(ours, 'p99'):.1f}"
            f" / {median(ours, 'p999'):.1f} | {median(ours, 'cpu'):.2f} | {median(theirs, 'rate'):,.0f}"
            f" | {median(theirs, 'megabytes'):.0f} | {median(theirs, 'cpu'):.2f} |")
    return lines


def many_against_one(amounts):
    """The aim for 1,000 partitions, in runs that are many times what memory holds and reach nearly all of them.

    Three nodes get more rounds, as their single runs differ by more than the topics do.
    """
    totals = {100: 3 * amounts.written_bytes, 1024: 6 * amounts.written_bytes}
    lines = ["### 1,000 partitions against one", "",
             f"By rdkafka_performance: {totals[100] / 1e9:g} GB of short records, {totals[1024] / 1e9:g} GB of long"
             f" ones; new topics in turn, on the same nodes. Three nodes have {2 * amounts.rounds - 1} rounds."
             " Each run is held against that of one partition in its round.", "",
             f"| nodes | durability | record | {LONG_HEADS} |", "|---" * 12 + "|"]
    for nodes, rounds in ((1, amounts.rounds), (3, 2 * amounts.rounds - 1)):
        with launch("martlet", nodes) as cluster:
            warm(cluster, amounts)
            for durability in amounts.durabilities:
                for size in amounts.sizes:
                    rows = long_rows(cluster, rounds, [f"durability={durability}"],
                                     lambda partitions: by_rdkafka(cluster, size, totals[size], partitions))
                    lines += [f"| {nodes} | {durability} | {size:,} B | {row} |" for row in rows]
                    show(lines[-1])
    return lines


def rotated(items, turn):
    """So that none is always the first, or always follows the same."""
    return items[turn % len(items):] + items[:turn % len(items)]


def long_run(cluster, partitions, settings, load):
    """The result of a load on a new topic, with what it has left on the nodes."""
    with Topic(cluster, partitions, settings) as topic:
        run = load()
        run.journal = max(map(journal_bytes, cluster.nodes))
        run.memory = max(most_resident_bytes(node) for node in cluster.nodes)
        run.used = topic.partitions_with_records
    return run


LONG_HEADS = ("partitions | with records | MB/s | of single runs | of one's | in single rounds | CPU-s/GB"
              " | the longest journal at the end, MiB | the most memory of a node so far, MiB")


def long_rows(cluster, rounds, settings, load):
    """Of one partition and of 1,000, which take turns: the machine's speed changes from minute to minute."""
    results = {1: [], 1000: []}
    for turn in range(rounds):
        for partitions in rotated(list(results), turn):
            results[partitions].append(long_run(cluster, partitions, settings, lambda: load(partitions)))
    return [f"{partitions:,} | {long_cells(runs, results[1])}" for partitions, runs in results.items()]


def long_cells(runs, ones):
    """`ones` are the runs of a single partition in the same rounds."""
    rates = [run.megabytes for run in runs]
    shares = [100 * run.megabytes / one.megabytes for run, one in zip(runs, ones)]
    share = " |" if runs is ones else f"{statistics.median(shares):.0f} % | {min(shares):.0f} to {max(shares):.0f}"
    return (f"{median(runs, 'used'):,.0f} | {median(runs, 'megabytes'):.0f} | {min(rates):.0f} to {max(rates):.0f}"
            f" | {share} | {median(runs, 'cpu'):.2f} | {max(run.journal for run in runs) >> 20}"
            f" | {max(run.memory for run in runs) >> 20}")


def all_alike(amounts):
    """Loads under which all partitions grow alike, so that each has little to write when its turn comes."""
    total = 2 * amounts.written_bytes
    loads = {
        f"`martlet bench stream`, {2 * amounts.seconds} s, 64 KiB to each in turn":
            lambda cluster, _: by_martlet(cluster, 1024, 2 * amounts.seconds),
        f"rdkafka_performance, {total / 1e9:g} GB, each record by chance":
            lambda cluster, partitions: by_rdkafka(cluster, 1024, total, partitions, spread=SCATTERED),
        "the same, in batches of 16 KiB at most":
            lambda cluster, partitions: by_rdkafka(cluster, 1024, total, partitions, spread=SCATTERED_ALIKE),
    }
    lines = ["### Partitions that all grow alike", "",
             "Synced records of 1 KiB; new topics of both kinds in turn, on the same nodes.", "",
             f"| nodes | load | {LONG_HEADS} |", "|---" * 11 + "|"]
    for nodes in (1, 3):
        for name, load in loads.items():
            with launch("martlet", nodes) as cluster:
                warm(cluster, amounts)
                rows = long_rows(cluster, amounts.rounds, (), lambda partitions: load(cluster, partitions))
            lines += [f"| {nodes} | {name} | {row} |" for row in rows]
            show(lines[-1])
    return lines


def journal_bytes(node):
    total = 0
    for file in node.data.glob("shard-*/journal/journal-*"):
        with contextlib.suppress(FileNotFoundError):
            total += file.stat().st_size
    return total


def away(amounts):
    """A node that stands still for a moment lacks the snapshots of all partitions, while producers go on."""
    total = 8 * amounts.written_bytes
    with launch("martlet", 3) as cluster, Topic(cluster, 1000), ThreadPoolExecutor() as pool:
        load = pool.submit(by_rdkafka, cluster, 1024, total, 1000)
        wait([load], amounts.seconds)
        cluster.nodes[2].process.send_signal(signal.SIGSTOP)
        time.sleep(2)
        cluster.nodes[2].process.send_signal(signal.SIGCONT)
        longest = 0
        while wait([load], 0.5).not_done:
            longest = max(longest, *map(journal_bytes, cluster.nodes))
        result = load.result()
        most = max(most_resident_bytes(node) for node in cluster.nodes)
    return ["### A node that was away", "",
            f"One of three is frozen for 2 s while {total / 1e9:g} GB are written to 1,000 partitions:"
            f" {result.megabytes:.0f} MB/s; the longest journal at any time has {longest >> 20} MiB, the largest"
            f" node {most >> 20} MiB of memory."]


def killed(amounts):
    """A start reads all of the journal, which is longest where many partitions put off their snapshots."""
    total = 4 * amounts.written_bytes
    lines = ["### A node that was killed", "",
             f"One node, right after {total / 1e9:g} GB, each record to a partition by chance.", "",
             "| partitions | its journal, MiB | until each has a leader, s | the most memory, MiB | once it rests |",
             "|---|---|---|---|---|"]
    for partitions in (1, 1000):
        with launch("martlet", 1) as cluster, Topic(cluster, partitions):
            node = cluster.nodes[0]
            by_rdkafka(cluster, 1024, total, partitions, spread=SCATTERED)
            node.stop(signal.SIGKILL)
            journal = journal_bytes(node)
            seconds = start_again(cluster)
            settle(cluster)
            lines.append(f"| {partitions:,} | {journal >> 20} | {seconds:.1f} | {most_resident_bytes(node) >> 20}"
                         f" | {resident_bytes(node) >> 20} |")
    return lines


def serving_seconds(cluster):
    """CPU of the threads that a fetch goes through, on all nodes: the event loops, and the workers that check
    what is sent. Not among them are those of journal and segments, where the scrubber runs."""
    threads = [thread for node in cluster.nodes for thread in Path(f"/proc/{node.process.pid}/task").iterdir()]
    return sum(int((thread / "schedstat").read_text().split()[0]) / 1e9 for thread in threads
               if (thread / "comm").read_text().startswith(SERVING_THREADS))


def read(cluster, total, tool, tries=3):
    """A result that has the serving threads' part of its CPU, too."""
    before = serving_seconds(cluster)
    try:
        result = tool()
    except RuntimeError as error:
        # `martlet bench stream` measures one set of leaders, and ends if that changes.
        if "NOT_LEADER_OR_FOLLOWER" not in str(error) or tries == 1:
            raise
        show("a leader has changed; reading again")
        settle(cluster)
        return read(cluster, total, tool, tries - 1)
    result.serving = (serving_seconds(cluster) - before) / (total / 1e9)
    return result


def reads(nodes, partitions, total, flags):
    """Of one new cluster, by each tool in turn; three times, as one takes a fraction of a second."""
    with launch("martlet", nodes, flags) as cluster, Topic(cluster, partitions):
        by_rdkafka(cluster, 1024, total, partitions)
        settle(cluster)
        tools = (lambda: by_martlet(cluster, 1024, 0, "consume"),
                 lambda: by_rdkafka(cluster, 1024, total, partitions, is_consumer=True))
        return [[read(cluster, total, tool) for tool in tools] for _ in range(3)]


def consume(amounts):
    """Everything of a topic that was just written, by both tools: all in memory, or most of it on disk only.

    What a node keeps in memory by default is read in the time that a consumer takes to begin; so for that it is
    given enough for all.
    """
    total = amounts.read_bytes
    places = {"in memory": ["--record-memory-bytes", str(4 * total)], "on disk": []}
    lines = ["### Records read", "",
             f"{total / 1e6:.0f} MB; to have them in memory, nodes are given more of it than by default."
             " CPU-s/GB is of all that the servers do meanwhile; beside it, the part of the threads that serve.", "",
             "| nodes | partitions | records | `martlet bench stream` MB/s | CPU-s/GB | serving"
             " | rdkafka_performance MB/s | CPU-s/GB | serving |", "|---|---|---|---|---|---|---|---|---|"]
    for nodes in amounts.nodes:
        for partitions in (1, 100):
            for place, flags in places.items():
                pairs = [pair for _ in range(amounts.rounds) for pair in reads(nodes, partitions, total, flags)]
                cells = (f"{median(runs, 'megabytes'):.0f} | {median(runs, 'cpu'):.2f}"
                         f" | {median(runs, 'serving'):.2f}" for runs in zip(*pairs))
                lines.append(f"| {nodes} | {partitions} | {place} | {' | '.join(cells)} |")
                show(lines[-1])
    return lines


def by_client(cluster, partitions, size, seconds):
    """The small tools, each for its system: 1,000 records under way, 100 of a stream together."""
    with cluster.client() as client:
        pieces = client.pieces(partitions, size, 100)
        publish(pieces, 1000, seconds / 10)
        (count, took, latencies), cpu = measured(cluster, lambda: publish(pieces, 1000, seconds))
    latencies.sort()
    parts = [latencies[int(len(latencies) * part)] for part in (0.5, 0.99, 0.999)]
    return Result(count, size, took, cpu, parts)


MARTLET_SYNCED = "Martlet, synced"
SYSTEMS = {
    MARTLET_SYNCED: lambda nodes: new_cluster("martlet", nodes),
    "NATS, sync_interval always": lambda nodes: Nats(nodes, "always"),
    "NATS, its default": Nats,
    "RabbitMQ, which never syncs": Rabbit,
}


def of_system(cluster, amounts):
    """Results of one cluster by partitions and size. The peers' streams are kept, and more are added."""
    made, seconds = 0, amounts.peer_seconds
    for partitions in amounts.peer_partitions:
        if cluster.system != "martlet":
            with cluster.client() as client:
                client.make_streams(range(made, partitions))
            made = partitions
        for size in amounts.sizes:
            if cluster.system == "martlet":
                with Topic(cluster, partitions):
                    yield partitions, size, by_martlet(cluster, size, seconds)
            else:
                yield partitions, size, by_client(cluster, partitions, size, seconds)


def beside_peers(amounts):
    lines = []
    for nodes in amounts.nodes:
        results = {}
        for turn in range(amounts.rounds):
            for name in rotated(list(SYSTEMS), turn):
                with SYSTEMS[name](nodes).boot() as cluster:
                    for partitions, size, result in of_system(cluster, amounts):
                        results.setdefault((partitions, size), {}).setdefault(name, []).append(result)
                        show(nodes, partitions, size, name, f"{result.rate:,.0f}/s",
                             f"{result.megabytes:.1f} MB/s {result.cpu:.1f} CPU-s/GB")
        lines += peers_table(nodes, results) + [""]
    return lines


def peers_table(nodes, results):
    lines = [
        f"### Beside NATS JetStream and RabbitMQ's streams, {'one node' if nodes == 1 else 'three nodes'}", "",
        "| partitions or streams | record | system | records/s | MB/s | p50 / p99 / p99.9 ms | CPU-s/GB"
        " | Martlet's records/s |", "|---|---|---|---|---|---|---|---|",
    ]
    for (partitions, size), systems in results.items():
        ours = median(systems[MARTLET_SYNCED], "rate")
        for name in SYSTEMS:
            runs = systems[name]
            rate = median(runs, "rate")
            ratio = "" if name == MARTLET_SYNCED else f"×{ours / rate:.1f}"
            lines.append(
                f"| {partitions:,} | {size:,} B | {name} | {rate:,.0f} | {median(runs, 'megabytes'):.1f}"
                f" | {median(runs, 'p50'):.1f} / {median(runs, 'p99'):.1f} / {median(runs, 'p999'):.1f}"
                f" | {median(runs, 'cpu'):.2f} | {ratio} |")
    return lines


def start_again(cluster):
    """Seconds from the start of all nodes until each partition has a leader."""
    for node in cluster.nodes:
        node.stop()
    began = time.monotonic()
    for node in cluster.nodes:
        node.start(wait=False)
    cluster.wait_readable(cluster.nodes)
    while any(one["without_leader"] for one in json.loads(martlet(cluster, "topic", "list", "-o", "json"))):
        time.sleep(0.1)
    return time.monotonic() - began


def fill(cluster, topics):
    """16 records of 1 KiB a partition on average, by fours: which is written to is up to the requests
    under way, and each gets some."""
    for name, partitions in topics.items():
        martlet(cluster, "bench", "stream", name, "--connections", len(cluster.nodes), "--outstanding", 50,
                "--batch-records", 4, "--count", 16 * partitions)
    settle(cluster)


def at_rest(amounts):
    """Many partitions on three nodes that nobody uses, and starts with them."""
    count = amounts.idle_partitions
    topics = {f"idle{number}": min(1000, count - number) for number in range(0, count, 1000)}
    with launch("martlet", 3) as cluster:
        for name, partitions in topics.items():
            martlet(cluster, "topic", "create", name, "--partitions", partitions)
        # Their replicas make their folders.
        settle(cluster)
        time.sleep(10)
        # Long enough for a look at retention, which with so many partitions comes every 25 s.
        _, cpu = measured(cluster, lambda: time.sleep(50))
        memory = max(resident_bytes(node) for node in cluster.nodes)
        empty = start_again(cluster)
        fill(cluster, topics)
        filled = start_again(cluster)
    return [f"### {count:,} partitions at rest, on three nodes", "", "| | |", "|---|---|",
            f"| CPU of all nodes, % of a core | {cpu * 2:.1f} |",
            f"| resident memory of the largest node, MiB | {memory / (1 << 20):.0f} |",
            f"| from the start of all nodes until each partition has a leader, s | {empty:.1f} |",
            f"| the same, with 16 records of 1 KiB a partition on average | {filled:.1f} |"]


def memory(amounts):
    """Of new nodes, so that the most that a process ever had is of this load."""
    lines = ["### Memory while records are written", "",
             "The most that the largest node had, MiB; records of 1 KiB.", "",
             "| nodes | partitions | `martlet bench stream` | rdkafka_performance | the same, each record by chance |",
             "|---|---|---|---|---|"]
    loads = (lambda cluster: by_martlet(cluster, 1024, 2 * amounts.seconds),
             lambda cluster: by_rdkafka(cluster, 1024, 2 * amounts.written_bytes, 1000),
             lambda cluster: by_rdkafka(cluster, 1024, 4 * amounts.written_bytes, 1000, spread=SCATTERED))
    for nodes in amounts.nodes:
        most = []
        for load in loads:
            with launch("martlet", nodes) as cluster, Topic(cluster, 1000):
                load(cluster)
                most.append(max(most_resident_bytes(node) for node in cluster.nodes) >> 20)
        lines.append(f"| {nodes} | 1,000 | {' | '.join(map(str, most))} |")
    return lines


PARTS = {"disk": disk, "produce": produce, "many": many_against_one, "alike": all_alike, "away": away,
         "killed": killed, "consume": consume, "peers": beside_peers, "rest": at_rest, "memory": memory}


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--quick", action="store_true", help="one short round, nothing written")
    parser.add_argument("--only", action="append", choices=list(PARTS), help="a part; nothing written")
    parser.add_argument("--rounds", type=int, help="how often everything is measured")
    parser.add_argument("--long", action="store_true", help="three rounds of all parts and combinations")
    options = parser.parse_args()
    amounts = Amounts(options.quick, options.long, options.rounds)
    parts = [name for name in PARTS if options.long or name not in ("alike", "away")]
    sections = []
    for name in options.only or parts:
        began = time.monotonic()
        sections.append(PARTS[name](amounts))
        print("\n".join(sections[-1]), flush=True)
        print(f"{name}: {time.monotonic() - began:.0f} s", flush=True)
    if not options.quick and not options.only:
        write("streams", sections, amounts.rounds)
    return 0


if __name__ == "__main__":
    sys.exit(main())
