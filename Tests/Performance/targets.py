"""The runtime's targets: latency beside bulk traffic, CPU against etcd and an older binary, and shards.

Each part takes about a minute and can be run alone with `--only`. Configurations take turns within a
part, and the medians of the rounds are reported. See docs/performance.md.
"""

import argparse
import json
import statistics
import subprocess
import sys
import time
from contextlib import contextmanager
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parent))

from bench import write  # noqa: E402
from load import (  # noqa: E402
    LINEARIZABLE,
    MARTLET,
    PUT,
    Subject,
    bench,
    bench_outcome,
    clients_cpu_seconds,
    median,
    start_bench,
)
from streams import by_martlet, martlet, rotated, settle  # noqa: E402


def in_turn(names, options):
    for turn in range(options.rounds):
        yield from rotated(list(names), turn)


def at_rate(subject, rate, seconds):
    """Puts on a fixed schedule; latency counts from the scheduled time."""
    return bench(
        subject, PUT, "--connections", 9, "--outstanding", 500, "--rate", rate, "--duration", seconds
    )


def create_topic(cluster, partitions):
    martlet(cluster, "topic", "create", "bench", "--partitions", partitions)
    settle(cluster, 3)


@contextmanager
def producer(cluster, seconds, *flags):
    """Runs `martlet bench stream` beside the block, and then fills the yielded dictionary with its report."""
    brokers = ",".join(node.kafka for node in cluster.nodes)
    words = [MARTLET, "bench", "stream", "bench", "--endpoints", brokers, "--timeout", 60, "-o", "json"]
    words += ["--duration", seconds, *flags]
    process = subprocess.Popen(
        list(map(str, words)), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    )
    report = {}
    try:
        yield report
        output, errors = process.communicate(timeout=seconds + 120)
    finally:
        process.kill()
        process.wait()
    if process.returncode != 0:
        raise RuntimeError(f"martlet bench stream failed: {errors}{output}")
    report.update(json.loads(output))


def beside_producer(options):
    lines = [
        "### Puts beside a saturating producer",
        "",
        "500 puts/s on three nodes; the producer writes 1 KiB records to 12 partitions. Target: 2× the p50.",
        "",
        "| shards | p50 / p99 alone, ms | p50 / p99 beside, ms | p50 ratio | producer MB/s |",
        "|---" * 5 + "|",
    ]
    for shards in (1, 2, 3):
        alone, beside, rates = [], [], []
        with Subject("martlet", 3, ["--shards", str(shards)]) as subject:
            create_topic(subject.cluster, 12)
            at_rate(subject, 500, 1)
            for _ in range(options.rounds):
                alone.append(at_rate(subject, 500, options.seconds))
                with producer(subject.cluster, options.seconds + 2, "--connections", 3) as report:
                    # The producer needs a moment to connect and fill the queues.
                    time.sleep(1)
                    beside.append(at_rate(subject, 500, options.seconds))
                rates.append(report["records"] * 1024 / report["seconds"] / 1e6)
                settle(subject.cluster, 5)
        cells = [f"{median(runs, 'p50'):.2f} / {median(runs, 'p99'):.1f}" for runs in (alone, beside)]
        ratio = median(beside, "p50") / median(alone, "p50")
        lines.append(f"| {shards} | {' | '.join(cells)} | {ratio:.1f}× | {statistics.median(rates):.0f} |")
    return lines


def against_etcd(options):
    results = {"etcd": [], "martlet": []}
    for system in in_turn(results, options):
        with Subject(system, 3) as subject:
            at_rate(subject, 2000, 1)
            results[system].append(at_rate(subject, 2000, 2 * options.seconds))
    lines = [
        "### CPU per put against etcd",
        "",
        "2,000 puts/s on three nodes. Target: 0.5×.",
        "",
        "| system | puts/s | p50 ms | CPU µs per put | against etcd |",
        "|---" * 5 + "|",
    ]
    for system, runs in results.items():
        ratio = median(runs, "cpu") / median(results["etcd"], "cpu")
        lines.append(
            f"| {system} | {median(runs, 'rate'):,.0f} | {median(runs, 'p50'):.2f}"
            f" | {median(runs, 'cpu'):.0f} | {ratio:.2f}× |"
        )
    return lines


def costs(binary, flags, seconds):
    """The CPU that three saturated nodes use for each kind of work."""
    load = ["--connections", 9, "--outstanding", 10, "--duration"]
    with Subject("martlet", 3, flags, binary) as subject:
        bench(subject, PUT, *load, 1)
        found = {
            "µs per put": bench(subject, PUT, *load, seconds).cpu,
            "µs per linearizable read": bench(subject, LINEARIZABLE, *load, seconds).cpu,
        }
        create_topic(subject.cluster, 1)
        by_martlet(subject.cluster, 1024, 1)
        found["s per GB produced"] = by_martlet(subject.cluster, 1024, seconds).cpu
    return found


def against_older(options):
    title = ["### CPU against an older binary", ""]
    if not options.older:
        return [*title, "Skipped: name a release build with `--older` or `make bench OLDER=…`."]
    builds = {"older": (options.older.resolve(), []), "current": (MARTLET, ["--shards", "1"])}
    results = {name: [] for name in builds}
    for name in in_turn(builds, options):
        results[name].append(costs(*builds[name], options.seconds))
    lines = [
        *title,
        "Three saturated nodes with one shard each. Target: within 10%.",
        "",
        "| CPU | older | current | change |",
        "|---" * 4 + "|",
    ]
    for work in results["older"][0]:
        old, new = (statistics.median(run[work] for run in results[name]) for name in builds)
        lines.append(f"| {work} | {old:.2f} | {new:.2f} | {100 * (new / old - 1):+.0f}% |")
    return lines


KEYSPACES = [f"k{number}" for number in range(4)]


def small_batches(cluster, seconds):
    flags = ["--connections", 4, "--outstanding", 64, "--batch-records", 1, "--record-bytes", 100]
    with producer(cluster, seconds, *flags) as report:
        pass
    return report["records"]


def keyspace_puts(cluster, seconds):
    flags = ["--connections", 2, "--outstanding", 50, "--key-space", 1000, "--duration", seconds]
    runs = [start_bench(cluster.endpoints, "put", "--keyspace", name, *flags) for name in KEYSPACES]
    return sum(bench_outcome(run)["answered"] for run in runs)


SHARD_LOADS = {"one-record batches, 64 partitions": small_batches, "puts, 4 keyspaces": keyspace_puts}


def shard_run(cluster, shards, load, seconds):
    """Requests/s, server µs per request, and the shares of a core of the generator and of each shard."""
    node = cluster.nodes[0]

    def cpu():
        threads = [node.metric(f'martlet_per_shard_cpu_seconds_total{{shard="{n}"}}') for n in range(shards)]
        return [node.cpu_seconds, clients_cpu_seconds(), *threads]

    before, began = cpu(), time.monotonic()
    requests = load(cluster, seconds)
    elapsed = time.monotonic() - began
    server, *others = (after - start for after, start in zip(cpu(), before, strict=True))
    return [requests / seconds, server / requests * 1e6, *(100 * used / elapsed for used in others)]


def two_shards(options):
    results = {(name, shards): [] for name in SHARD_LOADS for shards in (1, 2)}
    for shards in in_turn((1, 2), options):
        with Subject("martlet", 1, ["--shards", str(shards)]) as subject:
            cluster = subject.cluster
            create_topic(cluster, 64)
            for name in KEYSPACES:
                words = [str(MARTLET), "keyspace", "create", name, "--endpoints", cluster.endpoints[0]]
                subprocess.run(words, check=True, capture_output=True, timeout=60)
            for name, load in SHARD_LOADS.items():
                load(cluster, 1)
                results[name, shards].append(shard_run(cluster, shards, load, options.seconds))
    lines = [
        "### Two shards against one",
        "",
        "One node. Target: 1.5× the throughput, given a core for each shard. The added CPU per request is the"
        " cost of hops between shards and of a second journal.",
        "",
        "| load | shards | requests/s | against one | server CPU µs | generator, % of a core"
        " | each shard thread, % of a core |",
        "|---" * 7 + "|",
    ]
    for (name, shards), runs in results.items():
        rate, cost, generator, *threads = map(statistics.median, zip(*runs, strict=True))
        ratio = rate / statistics.median(run[0] for run in results[name, 1])
        lines.append(
            f"| {name} | {shards} | {rate:,.0f} | {ratio:.2f}× | {cost:.1f} | {generator:.0f}"
            f" | {' / '.join(f'{share:.0f}' for share in threads)} |"
        )
    return lines


PARTS = {"beside": beside_producer, "etcd": against_etcd, "older": against_older, "shards": two_shards}


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--quick", action="store_true", help="one short round, nothing written")
    parser.add_argument("--only", action="append", choices=list(PARTS), help="a part; nothing written")
    parser.add_argument("--older", type=Path, help="a release build to compare CPU with")
    parser.add_argument("--rounds", type=int, default=2, help="how often everything is measured")
    parser.add_argument("--seconds", type=int, default=3, help="the length of one run")
    options = parser.parse_args()
    if options.older and not options.older.is_file():
        parser.error(f"--older: {options.older} is not a file")
    if options.quick:
        options.rounds = options.seconds = 1
    sections = []
    for name in options.only or PARTS:
        began = time.monotonic()
        sections.append(PARTS[name](options))
        print("\n".join(sections[-1]), flush=True)
        print(f"{name}: {time.monotonic() - began:.0f} s", flush=True)
    if not options.quick and not options.only:
        write("targets", sections, options.rounds)
    return 0


if __name__ == "__main__":
    sys.exit(main())
