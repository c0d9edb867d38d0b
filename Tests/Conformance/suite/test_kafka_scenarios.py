"""Kafka's clients while nodes fail or change. The scenarios are in Tests/Conformance/kafka."""

from collections.abc import Callable

import pytest

from harness.scenarios import checking, scenario

LONG = ["advertised", "bad_requests", "kcat", "logins", "moves", "segments"]


@pytest.mark.parametrize(
    "part", ["racks", "pacing"] + [pytest.param(part, marks=pytest.mark.long) for part in LONG]
)
def test_scenario(make_cluster: Callable, part: str) -> None:
    with checking(make_cluster) as checks:
        scenario(part).compare(checks, "martlet")


@pytest.mark.long
def test_consumers_follow_leader_epochs_and_topic_ids(make_cluster: Callable) -> None:
    with checking() as checks:
        scenario("programs").run_client(checks, "epochs", "epochs_client.py", make_cluster(3).bootstrap)


@pytest.mark.long
@pytest.mark.parametrize(
    ("program", "kills", "up", "down"),
    [
        # Compactions begin every five seconds.
        ("compaction_kills_client", 6, 3, 1),
        ("kills_client", 6, 0.5, 1.5),
        ("bank_client", 9, 1, 1.5),
    ],
)
def test_nodes_are_killed(make_cluster: Callable, program: str, kills: int, up: float, down: float) -> None:
    cluster, programs = make_cluster(3, start=False), scenario("programs")
    racked = cluster.nodes if program == "compaction_kills_client" else []
    for node in racked:
        node.flags += ["--rack", node.name]
    with checking() as checks:
        client = programs.Program(f"{program}.py", cluster.boot(), *(node.name for node in racked))
        programs.attack(checks, program, client, cluster, kills=kills, up=up, down=down)
