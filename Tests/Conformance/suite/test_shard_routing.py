"""Work reaches the shard that owns it: connections, peer frames, coordinators and the cache."""

import tarfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from fixtures import spread_coordinators
from harness import Cluster, consume, create_topic, wait_until
from harness.cache import UNAVAILABLE, add_listeners, connect
from test_shards import per_shard, use_shards


@pytest.fixture(scope="module")
def mixed(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("shards"), 3) as cluster:
        for node, count in zip(cluster.nodes, (4, 4, 3), strict=True):
            use_shards(node, count)
            add_listeners(node)
        cluster.start()
        cluster.cli("keyspace", "create", "away")
        yield cluster


def offsets(cluster, topic, groups):
    def offset(group):
        with closing(Consumer(cluster.kafka_config({"group.id": group}))) as consumer:
            return consumer.committed([TopicPartition(topic, 0)], 60)[0].offset

    return {group: offset(group) for group in groups}


def test_a_connection_follows_its_calls_and_loses_none(mixed):
    node = mixed.nodes[0]
    client = mixed.etcd(node, "away")
    for metadata in ([("martlet-keyspace", "away")], []):
        client.metadata[:] = metadata

        def is_local():
            before = sum(per_shard(node, "routed_batches_total"))
            revisions = [client.put(b"key", b"value").header.revision for _ in range(20)]
            assert revisions == list(range(revisions[0], revisions[0] + 20))
            return sum(per_shard(node, "routed_batches_total")) - before < 20

        wait_until(is_local, "the puts to stay on one shard")


def test_busy_connections_move_between_requests(mixed):
    node = mixed.nodes[0]
    before = mixed.etcd(node, "away").put(b"key", b"").header.revision
    words = "bench kv --op put --keyspace away --connections 3 --outstanding 20 --count 3000"
    mixed.cli(*words.split(), node=node)
    assert mixed.etcd(node, "away").put(b"key", b"").header.revision == before + 3001


def test_transactions_and_groups_span_shards(mixed, name):
    create_topic(mixed, name, 6)
    groups = {f"{name}-{number}": number for number in range(6)}

    def transact(group):
        consumer = Consumer(mixed.kafka_config({"group.id": group}))
        producer = Producer(mixed.kafka_config({"transactional.id": f"writer-{group}"}))
        producer.init_transactions(60)
        producer.begin_transaction()
        producer.produce(name, group, partition=groups[group])
        position = [TopicPartition(name, 0, groups[group])]
        producer.send_offsets_to_transaction(position, consumer.consumer_group_metadata(), 60)
        producer.commit_transaction(60)
        consumer.close()

    with ThreadPoolExecutor(len(groups)) as pool:
        list(pool.map(transact, groups))
    admin = AdminClient(mixed.kafka_config())
    wait_until(lambda: offsets(mixed, name, groups) == groups, "the offsets", ignore=Exception)
    wait_until(
        lambda: [each.value().decode() for each in consume(mixed, name)] == list(groups), "the markers"
    )
    assert {each.group_id for each in admin.list_consumer_groups().result().valid} == set(groups)
    pages = "".join(node.get("/metrics")[1] for node in mixed.nodes)
    assert all(f'group="{group}"' in pages for group in groups)


def test_cache_commands_of_all_shards_stay_atomic(mixed):
    for node in mixed.nodes:
        wait_until(
            lambda node=node: 0 < node.metric("martlet_cache_partitions") < 100, "a third of the cache"
        )
    clients = [connect(mixed.host, node.ports["resp"]) for node in mixed.nodes for _ in range(4)]
    wait_until(clients[0].flushdb, "the cache", ignore=UNAVAILABLE)
    keys = [f"counter-{number}" for number in range(30)]

    def count(client):
        for is_transaction in (False, False, True, False, False):
            pipeline = client.pipeline(transaction=is_transaction)
            for key in keys:
                pipeline.incr(key)
            pipeline.execute()

    with ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(count, clients))
    assert set(clients[0].mget(keys)) == {b"60"}


def test_a_stored_directory_keeps_its_spread_coordinators(make_cluster):
    cluster = make_cluster(1, start=False)
    with tarfile.open(spread_coordinators.ARCHIVE) as archive:
        archive.extractall(cluster.folder)
    use_shards(cluster.nodes[0], None)
    cluster.start()
    stored = spread_coordinators.OFFSETS
    wait_until(lambda: offsets(cluster, "events", stored) == stored, "the stored offsets", ignore=Exception)
    assert per_shard(cluster.nodes[0], "groups")[0] == 2
