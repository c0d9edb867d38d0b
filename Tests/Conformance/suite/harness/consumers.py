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


def committed_offsets(cluster, group, topic, partitions=1):
    """The group's offset for each partition, or None.

    A consumer asks, because librdkafka's AdminClient crashes if the coordinator has moved.
    """
    wanted = [TopicPartition(topic, partition) for partition in range(partitions)]
    with closing(Consumer(cluster.kafka_config({"group.id": group}))) as consumer:
        found = wait_until(
            lambda: consumer.committed(wanted, timeout=10), f"the offsets of {group}", ignore=KafkaException
        )
    return [place.offset if place.offset >= 0 else None for place in found]


def committed_offset(cluster, group, topic):
    """The group's offset for partition 0, or None."""
    return committed_offsets(cluster, group, topic)[0]
