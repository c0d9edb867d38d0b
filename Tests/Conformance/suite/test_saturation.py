"""Load alone moves no leader and pushes no follower off the log, but a frozen node is left behind."""

import re
import signal

import pytest
from confluent_kafka.admin import AdminClient

from harness import create_topic, wait_until

SNAPSHOTS = "martlet_snapshots_installed_total"


def step_downs(node):
    page = node.get("/metrics")[1]
    counts = re.findall(r'^martlet_leader_step_downs_total\{reason="(\w+)"\} (\d+)', page, re.M)
    assert counts
    return {reason: int(count) for reason, count in counts if count != "0"}


def disruptions(cluster):
    """A return to the preferred leader only undoes an earlier change, such as the first election."""
    return [(step_downs(node) | {"preferred_leader": 0}, node.metric(SNAPSHOTS)) for node in cluster.nodes]


def wait_for_partitions(cluster, topic, condition, what):
    client = AdminClient(cluster.kafka_config())
    wait_until(
        lambda: all(map(condition, client.list_topics(topic, 30).topics[topic].partitions.values())), what
    )


def start(make_cluster, topic):
    cluster = make_cluster(3, flags=["--record-memory-bytes", str(32 << 20), "--election-timeout", "1000"])
    create_topic(cluster, topic, partitions=12)
    wait_for_partitions(cluster, topic, lambda it: it.leader == it.replicas[0], "preferred leaders")
    return cluster


def saturate(cluster, topic, megabytes, node=None):
    shape = ["--connections", 6, "--batch-records", 256, "--count", megabytes << 10]
    cluster.cli("bench", "stream", topic, *shape, node=node, timeout=300)


@pytest.mark.long
@pytest.mark.parametrize("megabytes", [128, 2048])
def test_saturating_producers_disrupt_nothing(make_cluster, name, megabytes):
    cluster = start(make_cluster, name)
    before = disruptions(cluster)
    saturate(cluster, name, megabytes)
    assert disruptions(cluster) == before


@pytest.mark.long
def test_a_frozen_node_is_left_behind_and_reports_why(make_cluster, name):
    cluster = start(make_cluster, name)
    frozen, others = cluster.nodes[2], cluster.nodes[:2]
    frozen.process.send_signal(signal.SIGSTOP)
    try:
        wait_until(lambda: all(len(cluster.brokers(node)) == 2 for node in others), "the node to be down")
        saturate(cluster, name, 256, node=others[0])
    finally:
        frozen.process.send_signal(signal.SIGCONT)
    wait_until(lambda: frozen.metric(SNAPSHOTS) > 0, "a snapshot")
    wait_for_partitions(cluster, name, lambda it: len(it.isrs) == 3, "the node to catch up")
    reasons = step_downs(frozen)
    assert reasons and all(f"reason={reason}" in frozen.log for reason in reasons)
