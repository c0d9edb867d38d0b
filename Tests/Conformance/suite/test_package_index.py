"""Debian's package index goes into keys and through a topic while leaders are killed.

PACKAGE_COUNT=60000 takes nearly all of it, with more kills.
"""

import os
from collections.abc import Callable

import pytest

from harness.scenarios import SYSTEM, checking, scenario

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]
COUNT = int(os.environ.get("PACKAGE_COUNT") or 3000)
IS_LARGE = COUNT > 3000


def test_keys(make_cluster: Callable) -> None:
    with checking(make_cluster) as checks:
        scenario("demo_load").run(checks, SYSTEM, COUNT, kills=5 if IS_LARGE else 2)


def test_records(make_cluster: Callable) -> None:
    seconds, pause = (60, 3) if IS_LARGE else (15, 2)
    with checking(make_cluster) as checks:
        scenario("demo_streams").run(checks, COUNT, seconds, pause)
