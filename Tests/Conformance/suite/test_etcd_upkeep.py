"""An operator's tasks with etcd's tools and `martlet`. The scenarios are in Tests/Conformance."""

from collections.abc import Callable

import pytest

from harness.scenarios import SYSTEM, checking, scenario

LONG = ["command_line", "damage", "membership", "metrics", "tls"]


@pytest.mark.parametrize(
    "part",
    ["maintenance", "rolling_restart", "keyspaces"]
    + [pytest.param(part, marks=pytest.mark.long) for part in LONG],
)
def test_task(make_cluster: Callable, part: str) -> None:
    with checking(make_cluster) as checks:
        scenario(part).compare(checks, SYSTEM)
