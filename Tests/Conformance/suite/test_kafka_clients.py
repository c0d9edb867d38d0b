"""Kafka's Python clients and kcat. The programs are in Tests/Conformance/kafka."""

from collections.abc import Callable, Iterator

import pytest

from harness import ROOT, Cluster, run
from harness.scenarios import checking, scenario

# confluent_client expects no group but its own, so it comes first.
PROGRAMS = [
    "confluent_client", "admin_client", "consumer_protocol_client", "kafka_python_client", "aiokafka_client",
    "codecs_client", "compaction_client", "confluent_transactions", "kafka_python_transactions",
    "aiokafka_transactions",
]  # fmt: skip
# Each join and each step of a rebalance waits for one of these.
QUICK_GROUPS = [
    "group.initial.rebalance.delay.ms=500",
    "group.consumer.min.heartbeat.interval.ms=500",
    "group.consumer.heartbeat.interval.ms=500",
]


@pytest.fixture(
    scope="module", params=[1, pytest.param(3, marks=pytest.mark.long)], ids=["1_node", "3_nodes"]
)
def cluster(request: pytest.FixtureRequest, make_module_cluster: Callable) -> Iterator[Cluster]:
    with make_module_cluster(request.param) as made:
        made.cli("cluster", "config", "set", *QUICK_GROUPS)
        yield made


@pytest.mark.parametrize("program", PROGRAMS)
def test_program(cluster: Cluster, program: str) -> None:
    with checking() as checks:
        scenario("programs").run_client(checks, program, f"{program}.py", cluster.bootstrap)


def test_unit_test_vectors_are_what_kafka_python_encodes() -> None:
    programs = scenario("programs")
    vectors = ROOT / "Tests/Unit/KafkaWireTests/Vectors/kafka-python.txt"
    run(programs.PYTHON, "-B", programs.HERE / "wire_vectors.py", "--check", vectors, timeout=300)
