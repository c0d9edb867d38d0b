"""Share groups through librdkafka and `martlet queue`. `cluster` may also be an `Account`."""

import json
from contextlib import closing

from confluent_kafka import AcknowledgeType, ShareConsumer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType

from .system import wait_until


def queue(account, *words, **options):
    return account.cli("queue", *words, role="kafka", **options)


def describe(account, name):
    return json.loads(queue(account, "describe", name, "-o", "json").stdout)


def configure(cluster, group, settings):
    entries = [ConfigEntry(*each, incremental_operation=AlterConfigOpType.SET) for each in settings.items()]
    resource = ConfigResource(ResourceType.GROUP, group, incremental_configs=entries)
    admin = AdminClient(cluster.kafka_config())
    admin.incremental_alter_configs([resource])[resource].result(60)


def share_consumer(cluster, group, topic):
    config = {"group.id": group, "share.acknowledgement.mode": "explicit", "fetch.wait.max.ms": 100}
    consumer = ShareConsumer(cluster.kafka_config(config))
    consumer.subscribe([topic])
    return consumer


def take(consumer, count, decide=lambda _: AcknowledgeType.ACCEPT):
    """Acknowledge at least `count` records as `decide` says. Returns values and delivery counts."""
    found = []

    def poll():
        for message in consumer.poll(0.2):
            assert not message.error(), message.error()
            found.append((message.value(), message.delivery_count()))
            consumer.acknowledge(message, decide(message.value()))
        assert not any(consumer.commit_sync().values())
        return len(found) >= count

    wait_until(poll, f"{count} records", interval=0)
    return found


def drain(cluster, group, topic, count):
    with closing(share_consumer(cluster, group, topic)) as consumer:
        return take(consumer, count)
