"""Martlet answers gRPC calls as etcd does. The scenarios are in Tests/Conformance/etcd."""

import os
from collections.abc import Callable

import pytest

from harness.scenarios import SYSTEM, checking, scenario

SEED = int(os.environ.get("SCENARIO_SEED") or 1)
LONG = [pytest.mark.long, pytest.mark.timeout(3600)]
OPERATIONS = int(os.environ.get("SCENARIO_OPERATIONS") or 3000)


@pytest.mark.parametrize("part", ["watches", "recipes", "alarms", "auth", "bad_input"])
def test_calls(make_cluster: Callable, part: str) -> None:
    with checking(make_cluster) as checks:
        scenario(part).compare(checks, SYSTEM)


@pytest.mark.parametrize("count", [500, pytest.param(OPERATIONS, marks=LONG)])
@pytest.mark.parametrize("values", ["in_memory", "on_disk"])
def test_differential(make_cluster: Callable, values: str, count: int) -> None:
    on_disk = values == "on_disk"
    with checking(make_cluster) as checks:
        scenario("differential").compare(checks, SYSTEM, SEED + 2 * on_disk, count, has_tiny_cache=on_disk)


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_auth_random(make_cluster: Callable) -> None:
    with checking(make_cluster) as checks:
        scenario("auth_random").compare(checks, SYSTEM, SEED, OPERATIONS // 2)
