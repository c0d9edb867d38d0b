"""A compacted topic, written by one client and read from its beginning by all until only last values stay."""

import sys
import time

import places
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic, ResourceType
from kafka import KafkaConsumer, KafkaProducer
from kafka import TopicPartition as PythonPartition
from saying import check, equal, until

BROKERS = sys.argv[1]
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
KEYS = 20
ROUNDS = 50
SETTINGS = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0.01",
            "delete.retention.ms": "0", "min.compaction.lag.ms": "0"}


def end_of(consumer, topic):
    return consumer.get_watermark_offsets(TopicPartition(topic, 0), timeout=30)[1]


def confluent_reads(topic):
    consumer = Consumer({"bootstrap.servers": BROKERS, "group.id": "c", "enable.partition.eof": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    end, found = end_of(consumer, topic), []
    deadline = time.monotonic() + 60
    while (not found or found[-1][0] < end - 1) and time.monotonic() < deadline:
        found += [(one.offset(), one.key(), one.value()) for one in consumer.consume(1000, 0.2)]
    consumer.close()
    return found


def python_reads(topic):
    consumer = KafkaConsumer(bootstrap_servers=BROKERS, consumer_timeout_ms=60000)
    place = PythonPartition(topic, 0)
    consumer.assign([place])
    consumer.seek_to_beginning(place)
    end, found = places.ends(BROKERS, [place])[place], []
    for one in consumer:
        found.append((one.offset, one.key, one.value))
        if one.offset == end - 1:
            break
    consumer.close()
    return found


def write(topic):
    """Each key many times, by every codec; some are deleted. The last values of the others."""
    last = {}
    for number in range(ROUNDS):
        producer = Producer({"bootstrap.servers": BROKERS, "linger.ms": 20,
                             "compression.type": CODECS[number % len(CODECS)]})
        for key in range(KEYS):
            value = None if number == ROUNDS - 1 and key % 5 == 0 else b"%d of %d" % (number, key)
            producer.produce(topic, key=b"key %d" % key, value=value, partition=0)
            last[b"key %d" % key] = value
        producer.flush(30)
    producer = Producer({"bootstrap.servers": BROKERS})
    producer.produce(topic, key=b"end", value=b"end", partition=0)
    producer.flush(30)
    last[b"end"] = b"end"
    return {key: value for key, value in last.items() if value is not None}


def values(records):
    """The last value of each key; a deletion itself may be gone already, with all that it deleted."""
    last = {key: value for _, key, value in records}
    return {key: value for key, value in last.items() if value is not None}


admin = AdminClient({"bootstrap.servers": BROKERS})
admin.create_topics([NewTopic("compacted", 1, config=SETTINGS)])["compacted"].result(60)
resource = ConfigResource(ResourceType.TOPIC, "compacted")
described = list(admin.describe_configs([resource]).values())[0].result(30)
equal("the topic is compacted", described["cleanup.policy"].value, "compact")

producer = KafkaProducer(bootstrap_servers=BROKERS, compression_type="zstd")
refusal = None
try:
    producer.send("compacted", value=b"no key", partition=0).get(30)
except Exception as error:
    refusal = type(error).__name__
equal("a compressed record without a key is refused", refusal, "InvalidRecordError")
producer.close()

alive = write("compacted")
equal("every last value is there at once", values(confluent_reads("compacted")), alive)
check("old values go", until(
    "compaction", lambda: len(confluent_reads("compacted")) <= len(alive) + KEYS, 120))
for name, read in {"confluent-kafka": confluent_reads, "kafka-python": python_reads}.items():
    records = read("compacted")
    equal(f"{name} reads each key's last value", values(records), alive)
    equal(f"{name} finds the last record where it was", records[-1][0], ROUNDS * KEYS)
