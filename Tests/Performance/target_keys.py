"""The measurements of targets.py that use only the etcd API. Each returns its figures by name."""

import signal
import threading
import time

from load import LINEARIZABLE, PUT, Subject, bench_outcome, rpc, start_bench

KEYS = 10_000
SATURATING = ("--outstanding", 32)
ATTEMPTS = 3


def start(system, nodes, options):
    """A new cluster with default settings."""
    flags = ["--shards", "1"] if system == "one-shard" else []
    return Subject("etcd" if system == "etcd" else "martlet", nodes, flags, options.binaries.get(system))


def run(subject, work, options, *flags):
    """One run in which each chosen node has an equal share of the clients, and the leader stays in place."""
    cluster = subject.cluster

    def term():
        return subject.stubs[0].kv.Range(rpc.RangeRequest(key=b"\0"), timeout=30).header.raft_term

    for _ in range(ATTEMPTS):
        before, leader = term(), cluster.leader()
        followers = [node for node in cluster.nodes if node is not leader]
        nodes = {"all": cluster.nodes, "leader": [leader], "followers": followers or [leader]}[
            options.clients
        ]
        load = [[node.etcd for node in nodes], work.op, "--connections", 12, "--key-space", KEYS, *flags]
        report, cpu, _ = subject.measured(
            lambda report: report["answered"],
            work.are_puts,
            lambda load=load: bench_outcome(start_bench(*load, "--timeout", 60)),
        )
        if term() == before:
            return {"cpu": cpu, "rate": report["throughput"]} | {
                p: report["latency_ms"][p] for p in ("p50", "p99")
            }
    raise RuntimeError(f"the leader of {subject.system} changed in each of {ATTEMPTS} runs")


def named(prefix, figures):
    return {f"{prefix}_{name}": value for name, value in figures.items()}


def fill(subject, options):
    """Writes every key, which also warms the servers up."""
    run(subject, PUT, options, *SATURATING, "--count", KEYS)


def at_peak(subject, work, options):
    return run(subject, work, options, *SATURATING, "--duration", options.seconds)


def at_rate(subject, rate, options):
    """Puts on a fixed schedule; latency counts from the scheduled time."""
    return run(subject, PUT, options, "--outstanding", 500, "--rate", rate, "--duration", options.seconds)


def saturated(system, options):
    with start(system, 3, options) as subject:
        fill(subject, options)
        # Reads come first, so that both systems have the same history.
        reads = at_peak(subject, LINEARIZABLE, options)
        return named("read", reads) | named("put", at_peak(subject, PUT, options))


def paced(system, options):
    with start(system, 3, options) as subject:
        fill(subject, options)
        return named("paced", at_rate(subject, 2000, options))


def reads_on_one_node(system, options):
    with start(system, 1, options) as subject:
        fill(subject, options)
        return named("shard_read", at_peak(subject, LINEARIZABLE, options))


def failover(system, options):
    """The time from SIGKILL to the first acknowledgement of the puts that a follower then gets every 5 ms."""
    with start(system, 3, options) as subject:
        at_rate(subject, 100, options)
        leader = subject.cluster.leader()
        put = subject.stubs[subject.cluster.nodes.index(leader) - 1].kv.Put
        request, resumed, calls = PUT.request(b"failover"), threading.Event(), []
        put(request, timeout=30)
        killed = time.monotonic()
        leader.end(signal.SIGKILL)
        while time.monotonic() < killed + 30:
            # gRPC cancels a call that nothing refers to.
            calls.append(put.future(request, timeout=2))
            calls[-1].add_done_callback(lambda call: call.cancelled() or call.exception() or resumed.set())
            if resumed.wait(0.005):
                return {"failover": time.monotonic() - killed}
        raise RuntimeError(f"{system} accepted no write for 30 s")
