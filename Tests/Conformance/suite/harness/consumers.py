"""Consumer group offsets, with librdkafka."""

from contextlib import closing

from confluent_kafka import Consumer, KafkaException, TopicPartition

from .system import wait_until


def commit_offset(cluster, group, topic, offset):
    """Commit an offset for partition 0, retrying while the group's coordinator is unavailable."""
    with closing(Consumer(cluster.kafka_config({"group.id": group}))) as consumer:
        offsets = [TopicPartition(topic, 0, offset)]
        wait_until(
            lambda: consumer.commit(offsets=offsets, asynchronous=False),
            f"{group} to commit",
            ignore=KafkaException,
        )


def committed_offset(cluster, group, topic):
    """The group's offset for partition 0, or None."""
    with closing(Consumer(cluster.kafka_config({"group.id": group}))) as consumer:
        (found,) = wait_until(
            lambda: consumer.committed([TopicPartition(topic, 0)], timeout=10),
            f"the offset of {group}",
            ignore=KafkaException,
        )
    return found.offset if found.offset >= 0 else None
