"""A cluster with more groups than may elect at once comes back from a power cut."""

from confluent_kafka.admin import AdminClient

from harness import create_topic, produce, wait_until

PARTITIONS = 600


def test_a_full_restart_serves_requests_and_then_elects_every_leader(make_cluster):
    cluster = make_cluster(3, flags=["--shards", "2"])
    create_topic(cluster, "wide", PARTITIONS)
    create_topic(cluster, "orders")
    cluster.cli("keyspace", "create", "app")
    cluster.etcd(keyspace="app").put(b"k", b"before")
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start(wait=False)
    for node in cluster.nodes:
        node.wait_ready()

    assert cluster.etcd(keyspace="app").put(b"k", b"after", prev_kv=True).prev_kv.value == b"before"
    assert produce(cluster, "orders", [b"one"])[0].offset() == 0

    # A listing of all topics requests no election.
    admin = AdminClient(cluster.kafka_config())

    def led_count():
        partitions = admin.list_topics(timeout=30).topics["wide"].partitions
        return sum(partition.leader >= 0 for partition in partitions.values())

    wait_until(lambda: led_count() == PARTITIONS, "a leader for every partition")
