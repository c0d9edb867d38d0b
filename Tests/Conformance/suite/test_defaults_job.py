"""Debian's package index goes through a queue exactly once, on three nodes with default settings.

The queue's partitions are doubled on the way, and its tenant is deleted in the middle of a transaction and
restored.
"""

from contextlib import closing

import grpc
import pytest
import redis
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewPartitions

from harness import create_topic, produce, wait_until
from harness.admin import AdminAPI
from harness.cache import UNAVAILABLE, cache_cli, client, with_cache
from harness.consumers import committed_offset
from harness.share import share_consumer, take
from harness.workloads import assert_exactly_once, package_index

BATCH = 100


class Pipeline:
    """Copies `packages` to `jobs` in transactions, from its committed offset on."""

    def __init__(self, account):
        self.producer = Producer(account.kafka_config({"transactional.id": "copy"}))
        self.producer.init_transactions(60)
        self.position = committed_offset(account, "copy", "packages") or 0
        self.consumer = Consumer(account.kafka_config({"group.id": "copy", "enable.auto.commit": False}))
        self.consumer.assign([TopicPartition("packages", 0, self.position)])
        self.partitions = set()

    def begin(self, count):
        """Write the next records and their offset, and leave the transaction open."""
        self.producer.begin_transaction()
        messages = self.consumer.consume(count, 60)
        assert len(messages) == count and not any(message.error() for message in messages)
        for message in messages:
            self.producer.produce("jobs", message.value(), message.key(), on_delivery=self._note)
        assert self.producer.flush(60) == 0
        self.position += count
        offsets = [TopicPartition("packages", 0, self.position)]
        self.producer.send_offsets_to_transaction(offsets, self.consumer.consumer_group_metadata(), 60)

    def _note(self, error, message):
        assert not error
        self.partitions.add(message.partition())

    def copy_until(self, end):
        while self.position < end:
            self.begin(min(BATCH, end - self.position))
            self.producer.commit_transaction(60)

    def close(self):
        self.consumer.close()


def assert_reads_nothing(account, etcd):
    """`etcd` has the token of an earlier login."""
    with pytest.raises(grpc.RpcError) as refusal:
        etcd.get(b"owner")
    assert refusal.value.code() in (grpc.StatusCode.UNAUTHENTICATED, grpc.StatusCode.PERMISSION_DENIED)
    assert account.cli("consume", "jobs", check=False).returncode == 77
    assert AdminAPI.of(account).status("GET", "subjects") == 401
    with pytest.raises(redis.AuthenticationError):
        client(account).get("state:run")


@pytest.mark.parametrize("count", [900, pytest.param(None, marks=pytest.mark.long)])
def test_every_package_is_processed_once_although_the_tenant_was_deleted(make_cluster, count):
    packages = {name.encode(): text.encode() for name, text in package_index(count).items()}
    third = len(packages) // 3
    tenants = with_cache(make_cluster(3, secured=True, start=False))
    acme, intern = tenants.create_tenant("acme"), tenants.create_user("acme/intern")
    tenants.allow("acme/intern", "--operation", "read", "--topic", "jobs", "--keyspace", "default")
    produce(acme, create_topic(acme, "packages", 1), packages.items())
    create_topic(acme, "jobs", 2)
    acme.etcd().put(b"owner", b"acme")
    schema = AdminAPI.of(acme).post("subjects/jobs/versions", {"schema": '"string"'})["id"]
    cache_cli(acme, "prefix", "set", "state:", "--mode", "durable", "--partitions", 2)
    wait_until(lambda: client(acme).set("state:run", 1), "the durable prefix", ignore=UNAVAILABLE)
    owner_etcd, intern_etcd = acme.etcd(), intern.etcd()
    assert intern_etcd.get(b"owner") == b"acme"

    with closing(Pipeline(acme)) as pipeline, closing(share_consumer(acme, "workers", "jobs")) as worker:
        pipeline.copy_until(third)
        processed = take(worker, third)
        admin = AdminClient(acme.kafka_config())
        admin.create_partitions([NewPartitions("jobs", 4)])["jobs"].result(60)
        wait_until(lambda: len(pipeline.producer.list_topics("jobs", 60).topics["jobs"].partitions) == 4)
        pipeline.copy_until(2 * third)
        assert pipeline.partitions == {0, 1, 2, 3}
        processed += take(worker, third // 2)

        acme.cli("user", "delete", "intern")
        pipeline.begin(BATCH)
        tenants.admin.cli("tenant", "delete", "acme")
        tenants.sync()
        assert_reads_nothing(acme, owner_etcd)
        with pytest.raises(KafkaException):
            pipeline.producer.commit_transaction(2)
        assert "acme" not in tenants.admin.cli("keyspace", "list").stdout
        assert "acme" not in tenants.admin.cli("user", "list").stdout
        assert "trash restore acme" in tenants.admin.cli("tenant", "create", "acme", check=False).stderr
        tenants.admin.cli("trash", "restore", "acme")
        tenants.sync()

    with closing(Pipeline(acme)) as pipeline, closing(share_consumer(acme, "workers", "jobs")) as worker:
        pipeline.copy_until(len(packages))
        processed += take(worker, len(packages) - len(processed))
        assert len(worker.poll(1)) == 0
    names = {text: name for name, text in packages.items()}
    assert_exactly_once([(names.get(text), text) for text, _ in processed], packages)

    assert_reads_nothing(intern, intern_etcd)
    assert acme.etcd().get(b"owner") == b"acme"
    assert AdminAPI.of(acme).get("subjects/jobs/versions/1")["id"] == schema
    assert wait_until(lambda: client(acme).get("state:run"), "the durable key", ignore=UNAVAILABLE) == b"1"
