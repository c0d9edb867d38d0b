"""Support for the scenarios in Tests/Conformance, which make many checks in one long conversation."""

import importlib
import json
import os
import resource
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from types import ModuleType
from unittest import mock

import grpc

from .cluster import Cluster
from .system import SUITE, environment, wait_until

FOLDERS = [str(SUITE.parent / name) for name in ("", "etcd", "kafka")]
# With etcd in Martlet's place, a failure is a mistake in the scenario.
SYSTEM = os.environ.get("SCENARIO_SYSTEM") or "martlet"

# `checking` puts the fixture here. Without it, benchmarks get clusters in temporary folders.
_make_cluster: Callable[..., Cluster] | None = None


def scenario(name: str) -> ModuleType:
    """Import a scenario when its test runs, so that collection does not pay for it."""
    sys.path += [folder for folder in FOLDERS if folder not in sys.path]
    return importlib.import_module(name)


def new_cluster(system: str, count: int = 1, flags: Iterable[str] = ()) -> Cluster:
    """A stopped cluster of `martlet` or `etcd`."""
    options = {"size": count, "system": system, "flags": flags}
    return _make_cluster(start=False, **options) if _make_cluster else Cluster(**options)


def launch(system: str, count: int = 1, flags: Iterable[str] = ()) -> Cluster:
    """A cluster whose nodes all answer reads."""
    return new_cluster(system, count, flags).boot()


def at_once(function: Callable, items: Iterable) -> list:
    """Like `map`, with a thread for each item, so that their waits overlap."""
    items = list(items)
    with ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(function, items))


def eventually(condition: Callable[[], object], seconds: float = 30) -> object:
    """Like `wait_until`, but a timeout returns False for a check to report."""
    try:
        return wait_until(condition, "", seconds, (grpc.RpcError, KeyError, json.JSONDecodeError), 0.05)
    except AssertionError:
        return False


class Checks:
    """Collects failures, so that one difference does not hide the later ones."""

    def __init__(self) -> None:
        self.count = 0
        self.failures: list[str] = []

    def check(self, name: str, holds: object, detail: object = "") -> object:
        self.count += 1
        if not holds:
            self.failures.append("\n    ".join([name, *str(detail).splitlines()]))
            print(f"FAILED  {self.failures[-1]}")
        return holds

    def equal(self, name: str, ours: object, theirs: object) -> object:
        return self.check(name, ours == theirs, f"ours:   {ours!r}\ntheirs: {theirs!r}")


@contextmanager
def checking(make_cluster: Callable[..., Cluster] | None = None) -> Iterator[Checks]:
    """Fail the test at the end if a check failed. Restores what scenarios change in the process."""
    global _make_cluster
    checks, hook, limit = Checks(), threading.excepthook, resource.getrlimit(resource.RLIMIT_NOFILE)
    _make_cluster = make_cluster
    try:
        with mock.patch.dict(os.environ, environment(), clear=True):
            yield checks
    finally:
        _make_cluster, threading.excepthook = None, hook
        resource.setrlimit(resource.RLIMIT_NOFILE, limit)
    assert checks.count, "nothing was checked"
    heading = f"{len(checks.failures)} of {checks.count} checks failed"
    assert not checks.failures, "\n".join([heading, *checks.failures[:20]])
    print(f"{checks.count} checks passed")
