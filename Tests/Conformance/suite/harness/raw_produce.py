"""Produce requests for partition 0, sent without a client's batching and retries."""

import struct
import time

from confluent_kafka.admin import AdminClient
from kafka.record.memory_records import MemoryRecordsBuilder

from .kafka import wait_for_leaders

PRODUCE, VERSION = 0, 7


def produce_frame(topic, value, acks, codec=0):
    """`value` may be a list, for a batch of several records."""
    builder = MemoryRecordsBuilder(magic=2, compression_type=codec, batch_size=1 << 20)
    for each in value if isinstance(value, list) else [value]:
        builder.append(int(time.time() * 1000), None, each)
    builder.close()
    return batch_frame(topic, bytes(builder.buffer()), acks)


def batch_frame(topic, batch, acks):
    frame = struct.pack(">hhih", PRODUCE, VERSION, 0, -1)
    frame += struct.pack(">hhiih", -1, acks, 30_000, 1, len(topic)) + topic.encode()
    frame += struct.pack(">iii", 1, 0, len(batch)) + batch
    return struct.pack(">i", len(frame)) + frame


def produce_once(connection, topic, value, encode=produce_frame):
    """Return the partition's error code."""
    connection.socket.sendall(encode(topic, value, acks=-1))
    return struct.unpack_from(">h", connection.read_frame(), 18 + len(topic))[0]


def partition_leader(cluster, topic):
    return cluster.brokers()[wait_for_leaders(AdminClient(cluster.kafka_config()), topic)[0].leader]
