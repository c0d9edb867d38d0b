"""The fixtures and steps that the tests of `martlet mirror` share."""

import itertools
import json
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource

from .etcd import rpc
from .kafka import consume
from .mirror import Operator, region
from .share import describe, queue
from .system import wait_until
from .wan import Link

BOTH = ("--source", "east", "--target", "west")


@pytest.fixture(scope="module")
def link():
    with Link() as link:
        yield link


@pytest.fixture(scope="module")
def regions(make_module_cluster, link):
    east, west = (make_module_cluster(3, secured=True, start=False) for _ in range(2))
    with ThreadPoolExecutor() as pool:
        return list(pool.map(region, (east, west), ("eu", "us"), (link, None)))


@pytest.fixture
def tenant(request):
    return "t" + request.node.name.split("_")[-1]


@pytest.fixture
def east(regions, tenant):
    return regions[0].create_tenant(tenant)


@pytest.fixture
def west(regions, tenant):
    return regions[1].create_tenant(tenant)


@pytest.fixture
def operator(tmp_path, link, tenant, east, west):
    """Only the failover test pays for the link's latency."""
    with Operator(tmp_path) as operator:
        operator.add_context("east", east, remote=tenant == "tfailover")
        operator.add_context("west", west)
        yield operator
    link.restore()


def records(account, topic, offsets=True, **config):
    return [
        (m.partition(), offsets and m.offset(), m.timestamp()[1], m.key(), m.value(), m.headers())
        for m in consume(account, topic, config)
    ]


def keys(client):
    found = client.kv.Range(rpc.RangeRequest(key=b"\0", range_end=b"\0")).kvs
    return {kv.key: kv.value for kv in found if not kv.key.startswith(b"__martlet_mirror/")}


def put_all(client, pairs):
    puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value)) for key, value in pairs]
    for start in range(0, len(puts), 128):
        client.kv.Txn(rpc.TxnRequest(success=puts[start : start + 128]))


def group(account, name):
    settings = {"group.id": name, "enable.auto.commit": False, "auto.offset.reset": "error"}
    return closing(Consumer(account.kafka_config(settings)))


def commit(account, name, topic, offset):
    with group(account, name) as consumer:
        consumer.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)


def committed(account, name, topic):
    with group(account, name) as consumer:
        return consumer.committed([TopicPartition(topic, 0)], 60)[0].offset


def next_message(account, name, topic):
    """The first message that a group reads from partition 0."""
    with group(account, name) as consumer:
        consumer.assign([TopicPartition(topic, 0)])
        message = wait_until(lambda: [m for m in [consumer.poll(0.2)] if m is not None], "a message")[0]
        assert not message.error(), message.error()
        return message


def wait_for_queue(account, name, start, topic="orders"):
    """Wait until a share group's start offset in partition 0 is `start`."""

    def has_arrived():
        rows = describe(account, name)["partitions"]
        return (topic, 0, start) in [(row["topic"], row["partition"], row["start_offset"]) for row in rows]

    wait_until(has_arrived, f"queue {name} to start at {start}", ignore=AssertionError)


def wait_for_queue_settings(account, name, wanted):
    def own():
        rows = json.loads(queue(account, "settings", name, "-o", "json").stdout)
        return {row["name"]: row["value"] for row in rows if row["source"] == "queue"}

    wait_until(lambda: own() == wanted, f"queue {name} to have {wanted}")


def setting(account, topic, name):
    admin = AdminClient(account.kafka_config())
    (future,) = admin.describe_configs([ConfigResource("topic", topic)]).values()
    return future.result(60)[name].value


@contextmanager
def load(account, topics, client=None):
    """Write transactions, every third aborted, and pairs of keys. Yields a function that waits for more."""
    stop, rounds = threading.Event(), []

    def write():
        config = account.kafka_config({"transactional.id": "load", "compression.type": "lz4"})
        producer = Producer(config)
        producer.init_transactions(60)
        while not stop.wait(0.02):
            number = len(rounds)
            producer.begin_transaction()
            for topic, index in itertools.product(topics, range(10)):
                producer.produce(topic, f"{number} {index}", f"key {(number + index) % 25}")
            producer.flush(60)
            (producer.abort_transaction if number % 3 == 2 else producer.commit_transaction)(60)
            if client:
                put_all(client, [(b"left", b"%d" % number), (b"right", b"%d" % number)])
            rounds.append(number)
        # A commit returns before its markers are written, but a successor has to wait for them.
        Producer(config).init_transactions(60)

    def more(count=4):
        wanted = len(rounds) + count
        wait_until(lambda: len(rounds) >= wanted or writer.done() and writer.result(), "more load")

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield more
        finally:
            stop.set()
        writer.result()


def copied(operator):
    topics = operator.status("--target", "west")["topics"]
    return sum(partition["copied"] for topic in topics for partition in topic["partitions"])


def wait_for_progress(operator):
    before = copied(operator)
    wait_until(lambda: copied(operator) > before, "the mirror to copy more", 100)


def producer_id(cluster, config):
    reports = []
    producer = Producer(
        cluster.kafka_config(config | {"statistics.interval.ms": 50, "stats_cb": reports.append})
    )
    if "transactional.id" in config:
        producer.init_transactions(60)
    wait_until(lambda: producer.poll(0.1) and json.loads(reports[-1])["eos"]["producer_id"] >= 0, "an ID")
    return json.loads(reports[-1])["eos"]["producer_id"]
