"""What clients and the CLI see of a dead node, and min.insync.replicas."""

import json

import pytest
from confluent_kafka import KafkaError, KafkaException
from confluent_kafka.admin import AdminClient

from harness import consume, create_topic, produce, wait_until

NO_RETRIES = {"enable.idempotence": False, "retries": 0}


def describe(cluster, topic, node=None):
    return json.loads(cluster.cli("topic", "describe", topic, "-o", "json", node=node).stdout)["partitions"]


def wait_for_in_sync(cluster, topic, brokers):
    def agree():
        views = [describe(cluster, topic, node) for node in cluster.running]
        return all(set(partition["in_sync_replicas"]) == set(brokers) for view in views for partition in view)

    wait_until(agree, f"{sorted(brokers)} to be in sync", ignore=AssertionError, interval=0.5)


def test_a_dead_node_is_reported_and_avoided(make_cluster):
    cluster = make_cluster(3, secured=True)
    brokers = cluster.brokers()
    create_topic(cluster, "idle", 3, 3)
    create_topic(cluster, "single", 3, 1)
    dead, *live = brokers
    brokers[dead].kill()

    wait_for_in_sync(cluster, "idle", live)
    assert all(list(cluster.brokers(node)) == live for node in cluster.running)
    assert all(partition["offline_replicas"] == [dead] for partition in describe(cluster, "idle"))
    assert [p["replicas"] for p in describe(cluster, "single") if p["leader"] is None] == [[dead]]
    admin = AdminClient(cluster.kafka_config())
    assert sorted(node.id for node in admin.describe_cluster().result(60).nodes) == live
    status = cluster.cli("cluster", "status", check=False)
    (row,) = (line.split() for line in status.stdout.splitlines() if line.startswith(brokers[dead].name))
    assert (status.returncode, row[-7:]) == (2, ["down", "0/20", "-", "-", "-", "voter", "-"])

    create_topic(cluster, "new", 6, 1)
    assert {broker for partition in describe(cluster, "new") for broker in partition["replicas"]} == set(live)

    produce(cluster, "idle", [b"missed"], partition=0)
    brokers[dead].start()
    wait_for_in_sync(cluster, "idle", brokers)


def test_min_insync_replicas_above_a_majority(make_cluster):
    cluster = make_cluster(3, secured=True)
    brokers = cluster.brokers()
    create_topic(cluster, "strict", 1, 3, {"min.insync.replicas": "3"})
    produce(cluster, "strict", [b"on three"])
    (partition,) = describe(cluster, "strict")
    follower = next(broker for broker in reversed(partition["replicas"]) if broker != partition["leader"])
    others = ",".join(node.kafka for broker, node in brokers.items() if broker != follower)

    def error_of(value):
        with pytest.raises(KafkaException) as caught:
            produce(cluster, "strict", [value], NO_RETRIES | {"bootstrap.servers": others})
        return caught.value.args[0].code()

    brokers[follower].process.freeze()
    assert error_of(b"unknown") in (
        KafkaError.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
        KafkaError.NOT_ENOUGH_REPLICAS,
    )
    brokers[follower].kill()
    wait_for_in_sync(cluster, "strict", brokers.keys() - {follower})
    assert error_of(b"rejected") == KafkaError.NOT_ENOUGH_REPLICAS
    produce(cluster, "strict", [b"acks=1"], {"enable.idempotence": False, "acks": 1})

    brokers[follower].start()
    produce(cluster, "strict", [b"on three again"])
    values = [message.value() for message in consume(cluster, "strict") if message.value() != b"unknown"]
    assert values == [b"on three", b"acks=1", b"on three again"]
