"""The rows that targets.py reports, with their targets, and the Markdown table of them."""

import statistics
from typing import NamedTuple


class Figure(NamedTuple):
    """A measured value. Its target is `factor` times the peer's median, or the fixed `limit`."""

    name: str
    unit: str
    factor: float | None = None
    limit: float | None = None


def produced(rate=None, cpu=None, disk=None):
    return [
        Figure("produce_rate", "MB/s", rate),
        Figure("produce_cpu", "CPU-s/GB", cpu),
        Figure("produce_written", "disk bytes per byte", limit=disk),
    ]


def consumed(name, rate=None, cpu=None):
    return [Figure(f"{name}_rate", "MB/s", rate), Figure(f"{name}_cpu", "CPU-s/GB", cpu)]


def called(name, cpu=None):
    return [Figure(f"{name}_rate", "calls/s"), Figure(f"{name}_cpu", "CPU-µs", cpu)]


# The title, the part that measures it, and its figures.
ROWS = [
    ("produce 256 KiB batches", "bulk", produced(rate=2, cpu=0.5, disk=1.15)),
    ("produce 256 KiB batches, TLS", "bulk-tls", produced()),
    ("produce with Java's default 16 KiB batches", "java", produced(rate=2, cpu=0.5, disk=1.2)),
    ("produce at 500/s: latency", "tail", [Figure("p50", "ms p50"), Figure("p99", "ms p99", 1)]),
    ("consume what was just written", "bulk", consumed("fresh", rate=1, cpu=1.35)),
    ("consume what was just written, TLS", "bulk-tls", consumed("fresh")),
    ("consume from a cold cache", "bulk", consumed("cold", rate=1, cpu=1.45)),
    ("consume again", "groups", consumed("hot1")),
    ("consume again, TLS", "groups-tls", consumed("hot1")),
    ("consume again, 5 groups", "groups", consumed("hot5")),
    ("consume again, 5 groups, TLS", "groups-tls", consumed("hot5")),
    ("consume from a cold cache, 5 groups", "groups", consumed("cold5")),
    ("put at saturation", "keys", called("put", 1 / 8)),
    ("put at saturation, TLS", "keys-tls", called("put")),
    ("put at saturation, from `martlet bench`", "own-client", called("put", 0.1)),
    ("peak memory of three nodes during puts", "keys", [Figure("memory", "MiB", 1)]),
    ("linearizable read", "keys", called("get", 0.1)),
    ("linearizable read, TLS", "keys-tls", called("get")),
    ("lease renewal", "leases", called("renew")),
    (
        "put at 2,000/s",
        "paced",
        [Figure("cpu", "CPU-µs", 1 / 3), Figure("written", "bytes written per node")],
    ),
    ("put at 2,000/s: latency", "paced", [Figure("p50", "ms p50", 0.5), Figure("p99", "ms p99")]),
    ("put p50 beside a producer, against alone", "beside", [Figure("ratio", "times", limit=1.3)]),
    ("large keyspace: put", "large", [*called("put"), Figure("put_written", "bytes written")]),
    ("large keyspace: get", "large", called("get")),
    ("large keyspace: get from the disk", "large", called("cold")),
    ("large keyspace: anonymous memory", "large", [Figure("memory", "MiB", 1)]),
    ("read on one node, against one shard", "shards", [Figure("cpu", "CPU-µs", 1.05)]),
    ("writes resume after the leader is killed", "failover", [Figure("pause", "s", limit=0.2)]),
    ("cache GET, pipeline of 16", "cache", [Figure("get_rate", "calls/s", 1)]),
    ("cache SET, pipeline of 16", "cache", [Figure("set_rate", "calls/s", 1)]),
]
PEERS = {"etcd": "etcd", "kafka": "Kafka", "valkey": "Valkey", "one-shard": "one shard"}


def number(value):
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


class Summary:
    """One figure's medians by system. `peer` and `target` are None if there is none, or it did not run."""

    def __init__(self, title, figure, rounds):
        self.title, self.unit = title.replace("`", ""), figure.unit
        self.medians = {system: statistics.median(values) for system, values in rounds.items()}
        self.peer = next((system for system in PEERS if system in rounds), None)
        self.target = figure.factor * self.medians[self.peer] if figure.factor and self.peer else figure.limit
        self.is_rate = figure.name.endswith("rate")

    @property
    def is_behind(self):
        """Whether Martlet misses the target, or without one, is worse than the peer."""
        ours = self.medians["martlet"]
        bar = self.target or self.medians.get(self.peer, ours)
        return ours < bar if self.is_rate else ours > bar

    def text(self, value):
        return f"{number(value)} {self.unit}"

    def cell(self, system):
        text = self.text(self.medians[system])
        return f"**{text}**" if system == "martlet" and self.is_behind else text


def summarize(results):
    """The title and the summaries of each row whose part is among the results."""
    return [
        (title, [Summary(title, figure, results[part]["figures"][figure.name]) for figure in figures])
        for title, part, figures in ROWS
        if part in results
    ]


def table(rows):
    has_older = any("older" in summaries[0].medians for _, summaries in rows)
    lines = [["work", "peer", *["older Martlet"] * has_older, "Martlet", "target"]]
    for title, summaries in rows:

        def cell(system, summaries=summaries):
            return ", ".join(each.cell(system) for each in summaries if system in each.medians)

        peer = summaries[0].peer
        theirs = f"{PEERS[peer]}: {cell(peer)}" if peer else ""
        targets = ", ".join(each.text(each.target) for each in summaries if each.target)
        lines.append([title, theirs, *[cell("older")] * has_older, cell("martlet"), targets])
    head, *body = (f"| {' | '.join(line)} |" for line in lines)
    return "\n".join([head, "|---" * len(lines[0]) + "|", *body])
