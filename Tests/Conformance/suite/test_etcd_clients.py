"""etcd's clients see the same in Martlet as in etcd. The scenarios are in Tests/Conformance/etcd."""

from collections.abc import Callable

import pytest

from harness.scenarios import SYSTEM, checking, scenario

LONG = ["asyncio_clients", "auth_clients", "etcdctl_check", "etcdctl_sessions"]


@pytest.mark.parametrize(
    "part",
    ["python_client", "gateway", "reflection", "apiserver"]
    + [pytest.param(part, marks=pytest.mark.long) for part in LONG],
)
def test_client(make_cluster: Callable, part: str) -> None:
    with checking(make_cluster) as checks:
        scenario(part).compare(checks, SYSTEM)


@pytest.mark.long
@pytest.mark.parametrize("script", ["etcdctl", "etcdctl_auth"])
def test_etcdctl_script(make_cluster: Callable, script: str) -> None:
    etcdctl = scenario("etcdctl")
    with checking(make_cluster) as checks:
        etcdctl.compare(checks, SYSTEM, etcdctl.SCRIPT.with_stem(script))
