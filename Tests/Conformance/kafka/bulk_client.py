"""Writes large and small batches until told to stop, and then reads them from every replica.

One partition's records are deleted all the time, which frees the space between those of the others.
"""

import random
import sys
import threading
import time

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from saying import check, equal

BROKERS, *RACKS = sys.argv[1:]
TOPIC, KEPT, DELETED = "bulk", [0, 1], 2
RECORDS_MAX = 1_500
acknowledged = {}


def value(key):
    chance = random.Random(key)
    return chance.randbytes(chance.choice([100, 70_000, 200_000]))


def note(error, message):
    # The offset of a batch that was sent twice may be unknown.
    if error is None and message.partition() in KEPT and message.offset() is not None:
        acknowledged[message.partition(), message.offset()] = message.key()


def missing(rack):
    consumer = Consumer({"bootstrap.servers": BROKERS, "group.id": "auditor", "client.rack": rack})
    consumer.assign([TopicPartition(TOPIC, partition, 0) for partition in KEPT])
    left, deadline = dict(acknowledged), time.monotonic() + 60
    while left and time.monotonic() < deadline:
        for message in consumer.consume(100, 0.5):
            place, key = (message.partition(), message.offset()), message.key()
            if not message.error() and left.get(place) == key and message.value() == value(key):
                del left[place]
    consumer.close()
    return sorted(left)


admin = AdminClient({"bootstrap.servers": BROKERS, "log_level": 0})
admin.create_topics([NewTopic(TOPIC, 3, 3, config={"segment.bytes": str(1 << 20)})])[TOPIC].result(60)
producer = Producer({"bootstrap.servers": BROKERS, "reconnect.backoff.max.ms": 200, "log_level": 0})
stopping = threading.Event()
threading.Thread(target=lambda: (sys.stdin.readline(), stopping.set()), daemon=True).start()
print("writing", flush=True)
for number in range(RECORDS_MAX):
    if stopping.wait(0.01):
        break
    name = b"%d" % number
    producer.produce(TOPIC, value(name), name, partition=number % 3, on_delivery=note)
    if number % 10 == 0:
        producer.flush(120)
    if number % 50 == 0:
        admin.delete_records([TopicPartition(TOPIC, DELETED, -1)])
stopping.wait()
equal("every record has an outcome", producer.flush(120), 0)
check("records were acknowledged", len(acknowledged) > 50, len(acknowledged))
for each in RACKS:
    equal(f"{each} has every acknowledged record", missing(each)[:5], [])
