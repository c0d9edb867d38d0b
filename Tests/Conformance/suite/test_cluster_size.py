"""A cluster grows, balances, heals and shrinks. test_scaling.py and test_node_removal.py have more cases."""

import pytest
from confluent_kafka.admin import AdminClient

from harness import consume, create_topic, produce, wait_until
from test_hot_spots import Records, configure


def holders(cluster, topic):
    """The names of the nodes with replicas of a topic, and None for one that is down."""
    names = {broker: node.name for broker, node in cluster.brokers().items()}
    partitions = AdminClient(cluster.kafka_config()).list_topics(topic, timeout=30).topics[topic].partitions
    return {names.get(broker) for partition in partitions.values() for broker in partition.replicas}


def test_replicas_follow_nodes_that_join_die_and_leave(make_cluster):
    cluster = make_cluster(3)
    first, second, _ = cluster.nodes
    values = [b"%d" % number for number in range(40)]
    create_topic(cluster, "orders", 4, 3)
    produce(cluster, "orders", [(value, value) for value in values])
    cluster.cli("kv", "put", "color", "blue")

    def expect(*names):
        wait_until(lambda: holders(cluster, "orders") == set(names), f"replicas on {names}", interval=0.25)
        cluster.cli("cluster", "rebalance")

    cluster.join()
    expect("n1", "n2", "n3", "n4")

    cluster.replace(first)
    expect("n2", "n3", "n4", "n5")

    cluster.cli("cluster", "config", "set", "dead.node.timeout.ms=1000")
    second.kill()
    expect("n3", "n4", "n5")
    cluster.cli("cluster", "remove", "n2")
    assert len(cluster.etcdctl("member", "list").stdout.splitlines()) == 3
    assert cluster.cli("kv", "get", "color", "--values-only").stdout == "blue\n"
    assert sorted(message.value() for message in consume(cluster, "orders")) == sorted(values)


@pytest.mark.long
def test_a_skewed_load_is_spread(make_cluster):
    cluster = make_cluster(3)
    configure(cluster, 300)
    create_topic(cluster, "orders", 9, 3)
    cluster.cli("cluster", "rebalance")
    with Records(cluster).start("orders") as load:
        preferred = {index: partition.replicas[0] for index, partition in load.partitions().items()}
        load.hot = [index for index in preferred if preferred[index] == preferred[0]]
        assert len(load.hot) == 3
        wait_until(
            lambda: len({leader for index, leader in load.leaders().items() if index in load.hot}) == 3,
            "one hot partition on each node",
            interval=0.3,
        )
        load.stop()
        load.verify()
