"""The migration guide against Apache Kafka.

SOURCE_KAFKA is the plaintext address of an empty, disposable broker with an authorizer, on which
User:ANONYMOUS is a super user.
"""

import os
import shlex
from contextlib import closing
from types import SimpleNamespace

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AclBinding, AdminClient

from harness import consume, create_topic, produce, wait_until
from harness.mirror import Operator
from harness.runbook import Runbook
from harness.tenants import Tenants

ADDRESS = os.environ.get("SOURCE_KAFKA")
CONFIG = {"bootstrap.servers": ADDRESS, "enable.metrics.push": False}
KAFKA = SimpleNamespace(kafka_config=lambda extra=None: CONFIG | (extra or {}))
SIDES = ("--source", "kafka", "--target", "martlet")

pytestmark = [pytest.mark.long, pytest.mark.skipif(not ADDRESS, reason="SOURCE_KAFKA is not set")]


def records(cluster, topic):
    found = consume(cluster, topic)
    return [(m.partition(), m.offset(), m.timestamp(), m.key(), m.value(), m.headers()) for m in found]


def billing(cluster):
    return closing(Consumer(cluster.kafka_config({"group.id": "billing", "enable.auto.commit": False})))


def begin_payment(producer):
    producer.begin_transaction()
    producer.produce("payments", b"in a transaction")
    assert producer.flush(60) == 0


def fill_kafka():
    """Returns a transactional producer."""
    create_topic(KAFKA, "orders", 3, config={"retention.ms": "-1"})
    create_topic(KAFKA, "payments", config={"message.timestamp.type": "LogAppendTime"})
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        orders = [(b"%d" % number, b"order" * number) for number in range(200)]
        produce(KAFKA, "orders", orders, {"compression.type": codec}, headers={"codec": codec})
    producer = Producer(KAFKA.kafka_config({"transactional.id": "pay", "transaction.timeout.ms": 600_000}))
    producer.init_transactions(60)
    for end in (producer.abort_transaction, producer.commit_transaction):
        begin_payment(producer)
        end(60)
    with billing(KAFKA) as consumer:
        offsets = [TopicPartition("orders", 0, 40)]
        wait_until(lambda: consumer.commit(offsets=offsets, asynchronous=False), ignore=KafkaException)
    admin = AdminClient(KAFKA.kafka_config())
    rules = [("TOPIC", "*", "ALLOW"), ("GROUP", "*", "ALLOW"), ("TOPIC", "payments", "DENY")]
    acls = [AclBinding(kind, name, "LITERAL", "User:bob", "*", "ALL", rule) for kind, name, rule in rules]
    for future in (admin.create_acls(acls) | admin.delete_records([TopicPartition("orders", 1, 7)])).values():
        future.result(60)
    return producer


def test_guide(make_cluster, tmp_path):
    tenants = Tenants(make_cluster(1, secured=True, start=False))
    bob, producer = tenants.create_user("bob"), fill_kafka()
    page = Runbook(tenants.cluster, "docs/operations/migrate.md", "From Kafka")
    with Operator(tmp_path) as operator, page:

        def follow(command, **options):
            done = page.run(command, env=operator.env, **options)
            print(f"$ {shlex.join(done.args[1:])}\n{done.stdout}{done.stderr}")

        operator.cli("context", "create", "kafka", "--kafka-endpoints", ADDRESS)
        operator.add_context("martlet", tenants.root)
        follow("import-acls")
        follow("preflight")
        mirror = operator.start_from(page)
        follow("status", retry=True)

        begin_payment(producer)
        produce(KAFKA, "payments", [b"behind an open transaction"] * 500)
        assert operator.cli("mirror", "status", *SIDES, "--wait", "5", check=False).returncode == 124
        assert operator.cli("mirror", "promote", *SIDES, "--yes", check=False).returncode == 1
        producer.abort_transaction(60)

        follow("--wait")
        follow("promote")
        mirror.finish()
        follow("group describe")

    for topic, count in (("orders", 993), ("payments", 501)):
        copied = records(tenants.root, topic)
        assert len(copied) == count and copied == records(KAFKA, topic)
    with billing(bob) as consumer:
        assert consumer.committed([TopicPartition("orders", 0)], 60)[0].offset == 40
    produce(bob, "orders", [b"after the switch"])
    with pytest.raises(KafkaException, match="AUTHORIZATION_FAILED"):
        produce(bob, "payments", [b"denied"], {"enable.idempotence": False})
