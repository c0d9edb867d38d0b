"""The runbooks for growing, healing and shrinking a secured cluster, under load."""

import itertools
from collections import Counter
from contextlib import ExitStack

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from harness import consume, create_topic, produce, wait_until
from harness.runbook import Runbook
from harness.service_runbook import ServiceRunbook
from harness.workloads import Keys, Workload, assert_exactly_once, wait_for_progress

NODE_LOST = "docs/operations/recovery.md"
MOVES = "docs/operations/scale.md"


class Records(Workload):
    """One idempotent producer that outlives every change of the cluster."""

    def start(self, topic):
        self._topic = topic
        self._producer = Producer(self.cluster.kafka_config({"enable.idempotence": True, "log_level": 0}))
        self._numbers = itertools.count()
        self._acknowledged = {}
        self._repeat(self._send, 0.02)
        return self

    def _send(self):
        key = b"%d" % next(self._numbers)
        self._producer.produce(self._topic, key * 20, key, on_delivery=self._delivered)
        self._producer.poll(0)

    def _delivered(self, error, message):
        assert error is None, error
        self._acknowledged[message.key()] = message.value()

    def _drain(self):
        assert self._producer.flush(120) == 0

    def progress(self):
        return len(self._acknowledged)

    def verify(self):
        found = [(message.key(), message.value()) for message in consume(self.cluster, self._topic)]
        assert_exactly_once(found, self._acknowledged)


def placement(cluster, topic):
    """Each partition's replicas by name, the preferred leader first; a node that is down is `?`."""
    names = {broker: node.name for broker, node in cluster.brokers().items()}
    partitions = AdminClient(cluster.kafka_config()).list_topics(topic, timeout=30).topics[topic].partitions
    return [[names.get(broker, "?") for broker in partitions[index].replicas] for index in sorted(partitions)]


def settle(cluster, topic, is_placed):
    wait_until(lambda: is_placed(placement(cluster, topic)), f"the placement of {topic}", 120, interval=0.5)
    cluster.cli("cluster", "rebalance")


def counts(partitions):
    """The replicas and the preferred leaders of each node."""
    return Counter(itertools.chain(*partitions)), Counter(nodes[0] for nodes in partitions)


def add_node(cluster, rack):
    node = cluster.new_node()
    node.membership = ["--join", cluster.nodes[0].peer]
    node.flags += ["--rack", rack]
    cluster.cli("cluster", "add", node.peer)
    node.start()


def wait_for_rebalance(cluster):
    cluster.wait_for_brokers()
    assert cluster.cli("cluster", "rebalance").stdout.strip().endswith("nothing left to move")
    wait_for_health(cluster)


def wait_for_health(cluster):
    """In-sync replicas are reported once a second, so health can lag behind the moves."""
    wait_until(lambda: cluster.cli("cluster", "health"), "health", ignore=AssertionError, interval=0.5)


def run_when_healthy(book, expected):
    wait_for_health(book.cluster)
    book.run(expected)


def committed_offset(cluster, commit=None):
    consumer = Consumer(cluster.kafka_config({"group.id": "billing"}))
    try:
        if commit:
            consumer.commit(offsets=[TopicPartition("orders", 0, commit)], asynchronous=False)
        return consumer.committed([TopicPartition("orders", 0)], timeout=60)[0].offset
    finally:
        consumer.close()


@pytest.mark.timeout(600)
def test_growing_from_one_node_to_five_and_losing_a_rack(make_cluster):
    cluster = make_cluster(1, secured=True, start=False)
    cluster.nodes[0].flags += ["--rack", "a"]
    cluster.start()
    create_topic(cluster, "orders", 30)
    cluster.cli("keyspace", "create", "jobs")
    cluster.etcd(keyspace="jobs").put(b"job", b"queued")
    assert committed_offset(cluster, commit=7) == 7
    with ExitStack() as stack:
        loads = [
            stack.enter_context(Records(cluster)).start("orders"),
            stack.enter_context(Keys(cluster)).start({"package": "stanza"}),
        ]
        add_node(cluster, "b")
        add_node(cluster, "c")
        wait_for_rebalance(cluster)
        replicas, leaders = counts(placement(cluster, "orders"))
        assert (set(replicas.values()), set(leaders.values())) == ({30}, {10})
        wait_for_progress(loads, "on three nodes")

        add_node(cluster, "a")
        add_node(cluster, "b")
        wait_for_rebalance(cluster)
        replicas, leaders = counts(placement(cluster, "orders"))
        assert replicas == {"n1": 15, "n4": 15, "n2": 15, "n5": 15, "n3": 30}
        assert set(leaders.values()) == {6}
        wait_for_progress(loads, "on five nodes")

        cluster.nodes[1].kill()
        cluster.nodes[4].kill()
        wait_for_progress(loads, "without rack b")
        cluster.wait_for_brokers()
        with ServiceRunbook(cluster, NODE_LOST, "Recover from a lost rack") as book:
            assert book.run("cluster health", check=False).returncode == 2
            book.run("config set")
            book.run("cluster rebalance")
            assert counts(placement(cluster, "orders"))[0] == {"n1": 30, "n3": 30, "n4": 30}
            book.run("config unset")
            book.run("cluster remove n2")
            book.run("cluster remove n5")
            run_when_healthy(book, "cluster health")

        # Three nodes tolerate a failure again, even that of the founder.
        cluster.nodes[0].kill()
        wait_for_progress(loads, "without the founder")
        for load in loads:
            load.stop()
            load.verify()
    assert committed_offset(cluster) == 7
    assert [kv.value for kv in cluster.etcd(keyspace="jobs").prefix(b"job")] == [b"queued"]


@pytest.mark.long
def test_removing_and_then_adding_a_node_restores_three_replicas(make_cluster):
    cluster = make_cluster(3, secured=True)
    create_topic(cluster, "mirrored", 6, 2)
    produce(cluster, "mirrored", [b"before"])
    old = cluster.nodes[2]
    old.kill()
    produce(cluster, "mirrored", [(b"%d" % key, b"one down") for key in range(30)])
    cluster.wait_for_brokers()
    new = cluster.new_node()
    new.ports["peer"], old.ports["peer"] = old.ports["peer"], new.ports["peer"]
    with ServiceRunbook(cluster, NODE_LOST, "Reuse the peer address") as book:
        book.steps[1].command = book.steps[1].command.replace("10.0.0.3", "10.0.0.4")
        book.run("cluster remove n3")
        book.run("cluster add --learner")
        # A learner does not report itself as ready.
        new.start(wait=False)
        steps = list(book.steps)

        def promote():
            book.steps = list(steps)
            return book.run("cluster promote")

        wait_until(promote, "the learner to catch up", ignore=AssertionError)
        book.run("cluster rebalance")
    new.wait_ready()
    cluster.wait_for_brokers()
    assert counts(placement(cluster, "mirrored"))[0] == {"n1": 6, "n2": 6, "n4": 6}
    cluster.nodes[1].kill()
    produce(cluster, "mirrored", [(b"%d" % key, b"another down") for key in range(30)])
    assert len(consume(cluster, "mirrored")) == 61


def set_topic(cluster, topic, name, value):
    entry = ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource("topic", topic, incremental_configs=[entry])
    admin = AdminClient(cluster.kafka_config())
    admin.incremental_alter_configs([resource])[resource].result(60)


@pytest.mark.long
def test_steering_placement_and_shrinking(make_cluster):
    cluster = make_cluster(5, secured=True, start=False)
    for node, region in zip(cluster.nodes, ["eu", "eu", "eu", "us", "us"], strict=True):
        node.flags += ["--region", region]
    cluster.start()
    create_topic(cluster, "orders", 10, 3)
    produce(cluster, "orders", [(b"%d" % key, b"order") for key in range(50)])
    with Runbook(cluster, MOVES, "Watch and pause") as book:
        wait_until(lambda: cluster.cli("cluster", "rebalance", "--pause"), "a pause", ignore=AssertionError)
        book.run("--pause")
        before = placement(cluster, "orders")
        set_topic(cluster, "orders", "placement.regions", "eu")
        assert "orders/" in book.run("--dry-run").stdout
        assert placement(cluster, "orders") == before
        book.run("--resume")
        book.run("cluster moves")
    settle(cluster, "orders", lambda found: counts(found)[0] == {"n1": 10, "n2": 10, "n3": 10})
    with pytest.raises(KafkaException, match="3 replicas need as many nodes in us"):
        set_topic(cluster, "orders", "placement.regions", "us")
    assert "pinned to eu" in cluster.cli("cluster", "remove", "n1", check=False).stderr

    set_topic(cluster, "orders", "placement.regions", "")
    with Runbook(cluster, MOVES, "Drain a node") as book:
        book.run("drain n2")
        assert "n2" not in counts(placement(cluster, "orders"))[0]
        book.run("undrain n2")
    with Runbook(cluster, MOVES, "Change the replication factor") as book:
        book.run("topic set")
    settle(cluster, "orders", lambda found: all(len(nodes) == 5 for nodes in found))
    set_topic(cluster, "orders", "replication.factor", "3")
    cluster.cli("cluster", "remove", "n4")
    cluster.nodes[3].kill()
    settle(cluster, "orders", lambda found: sorted(counts(found)[0].values()) == [7, 7, 8, 8])
    wait_for_health(cluster)
    assert len(consume(cluster, "orders")) == 50
