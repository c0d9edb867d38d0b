"""Conformance: clients that we did not write, against Martlet and against real etcd 3.5.1; those of
Kafka against Martlet alone.

`--system etcd` puts real etcd in Martlet's place: what fails then is a fault of the tests.
"""

import argparse
import importlib
import re
import subprocess
import sys
import time
import traceback
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE / "etcd"), str(HERE / "kafka")]
sys.dont_write_bytecode = True

from cluster import Checks  # noqa: E402


def module(name):
    """A part of that name in `etcd/` or `kafka/`, which compares Martlet with others."""

    def run(checks, options):
        importlib.import_module(name).compare(checks, options.system)

    return run


def differential(checks, options):
    import differential

    differential.compare(checks, options.system, options.seed, options.operations)


def differential_on_disk(checks, options):
    import differential

    differential.compare(checks, options.system, options.seed + 2, options.operations, has_tiny_cache=True)


def auth_random(checks, options):
    import auth_random

    auth_random.compare(checks, options.system, options.seed, options.operations // 2)


def load(checks, options):
    import demo_load

    code = demo_load.run(options.system, options.count, kills=2)
    checks.check(f"{options.count} packages through kills of the leader", code == 0)


def streams(checks, options):
    import demo_streams

    demo_streams.run(checks, options.count, seconds=15, pause=2)


PARTS = {
    # The longest part comes first, so that it does not end up running alone.
    "kafka-clients": module("clients"),
    "etcdctl": module("etcdctl"),
    "etcdctl-sessions": module("etcdctl_sessions"),
    "etcdctl-auth": module("etcdctl_auth"),
    "etcdctl-check": module("etcdctl_check"),
    "python": module("python_client"),
    "python-asyncio": module("asyncio_clients"),
    "differential": differential,
    "differential-on-disk": differential_on_disk,
    "watches": module("watches"),
    "recipes": module("recipes"),
    "alarms": module("alarms"),
    "maintenance": module("maintenance"),
    "reflection": module("reflection"),
    "auth": module("auth"),
    "auth-random": auth_random,
    "auth-clients": module("auth_clients"),
    "gateway": module("gateway"),
    "apiserver": module("apiserver"),
    "bad-input": module("bad_input"),
    "tls": module("tls"),
    "rolling-restart": module("rolling_restart"),
    "membership": module("membership"),
    "keyspaces": module("keyspaces"),
    "damage": module("damage"),
    "metrics": module("metrics"),
    "kafka-wire": module("kafka_wire"),
    "kcat": module("kcat"),
    "kafka-transactions": module("transactions"),
    "kafka-bad-requests": module("bad_requests"),
    "kafka-kills": module("kills"),
    "kafka-bank": module("bank"),
    "kafka-logins": module("logins"),
    "kafka-moves": module("moves"),
    "kafka-segments": module("segments"),
    "kafka-epochs": module("epochs"),
    "kafka-racks": module("racks"),
    "kafka-advertised": module("advertised"),
    "kafka-pacing": module("pacing"),
    "kafka-compaction": module("compaction"),
    "streams": streams,
    "command-line": module("command_line"),
    "load": load,
}

# Long variants of features that another part or the pytest suite also tests; --short leaves them out.
LONG_PARTS = {
    "auth-clients", "auth-random", "command-line", "damage", "etcdctl-auth", "etcdctl-check",
    "etcdctl-sessions", "kafka-advertised", "kafka-bad-requests", "kafka-bank", "kafka-kills",
    "kafka-logins", "kafka-moves", "kafka-segments", "load", "membership", "metrics",
    "python-asyncio", "streams", "tls",
}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--system", choices=["martlet", "etcd"], default="martlet")
    parser.add_argument("--only", choices=list(PARTS), action="append", help="run only this part")
    parser.add_argument("--seed", type=int, default=1, help="of the random operations")
    parser.add_argument(
        "--operations", type=int, default=3000, help="how many of them in each of four runs")
    parser.add_argument("--count", type=int, default=3000, help="packages of the load part")
    parser.add_argument("--jobs", type=int, default=1, help="how many parts run at a time")
    parser.add_argument("--short", action="store_true", help="leave out the long variants")
    options = parser.parse_args()
    checks = Checks()
    names = options.only or [name for name in PARTS if not (options.short and name in LONG_PARTS)]
    if options.jobs > 1 and len(names) > 1:
        side_by_side(checks, names, options)
    else:
        for name in names:
            run_part(checks, name, options)
    return checks.summary()


def run_part(checks, name, options):
    print(f"--- {name}", flush=True)
    started = time.monotonic()
    try:
        PARTS[name](checks, options)
    except Exception as error:  # a part that breaks off is a failure, and the rest still runs
        traceback.print_exc(limit=-8)
        checks.check(f"{name} ran to its end", False, error)
    print(f"--- {name}: {time.monotonic() - started:.0f} s", flush=True)


def side_by_side(checks, names, options):
    """Each part in a process of its own, as they wait most of their time; each tells at its end."""
    rest = [f"--{option}={getattr(options, option)}"
            for option in ("system", "seed", "operations", "count")]

    def run(name):
        return name, subprocess.run(
            [sys.executable, __file__, "--only", name, *rest], stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")

    with ThreadPoolExecutor(options.jobs) as pool:
        for ended in as_completed([pool.submit(run, name) for name in names]):
            name, done = ended.result()
            said, _, summary = done.stdout.rstrip().rpartition("\n")
            counts = re.fullmatch(r"(\d+) passed, (\d+) failed", summary)
            print(said if counts else done.stdout, flush=True)
            if counts:
                checks.passed += int(counts[1])
                checks.failed += int(counts[2])
            else:
                checks.check(f"{name} ran to its end", False, done.returncode)


if __name__ == "__main__":
    sys.exit(main())
