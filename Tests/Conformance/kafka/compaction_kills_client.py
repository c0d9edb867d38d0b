"""Overwrites and deletes keys of a compacted topic until told to stop, and reads all of it meanwhile.

Every record says in a header which version of its key it is, deletions too: whoever reads from the
beginning must end with a version that is not older than what was acknowledged when he began.
"""

import functools
import random
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from saying import check, equal, until

BROKERS, *RACKS = sys.argv[1:]
TOPIC, PARTITIONS, KEYS = "overwritten", 3, 200
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
# Deletions are to be seen by whoever began to read before; here for as long as it all takes.
SETTINGS = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0",
            "delete.retention.ms": "3600000"}

stopping = threading.Event()
acknowledged, failed, written = {}, [], []

# Writers whose librdkafka has given up, as it may when leaders change with batches under way
# (confluentinc/librdkafka#4953); what became of their last records nobody knows.
lost = set()


def gives_up(error):
    return error.fatal() or error.code() in (KafkaError._FATAL, KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER)


def write(number):
    """One of the writers, with keys and a codec of its own."""
    producer = Producer({"bootstrap.servers": BROKERS, "enable.idempotence": True, "linger.ms": 5,
                         "message.timeout.ms": 120_000, "compression.type": CODECS[number]})
    chance, version = random.Random(number), 0

    def note(version, error, message):
        if error is not None:
            if not gives_up(error):
                failed.append(str(error))
        else:
            acknowledged[message.key()] = version

    while not stopping.is_set():
        version += 1
        key = b"%d of writer %d" % (chance.randrange(KEYS // len(CODECS)), number)
        value = None if chance.random() < 0.1 else b"%d " % version * 20
        try:
            producer.produce(TOPIC, key=key, value=value, headers=[("version", b"%d" % version)],
                             on_delivery=functools.partial(note, version))
        except KafkaException as error:
            if not gives_up(error.args[0]):
                raise
            return lost.add(b"writer %d" % number)
        producer.poll(0)
        time.sleep(0.002)
    equal(f"every record of writer {number} has an outcome", producer.flush(120), 0)
    written.append(version)


def read_all(rack=None, wanted=None):
    """Every record as it is now: (partition, offset, key, version, value).

    A partition that is written to all the time shows no end: `wanted` are the versions that are enough.
    """
    consumer = Consumer({"bootstrap.servers": BROKERS, "group.id": "auditor", "log_level": 0,
                         "enable.auto.commit": False, "enable.partition.eof": True,
                         "auto.offset.reset": "error"} | ({"client.rack": rack} if rack else {}))
    consumer.assign([TopicPartition(TOPIC, partition, 0) for partition in range(PARTITIONS)])
    left, found = set(range(PARTITIONS)), []
    deadline = time.monotonic() + 120
    while left and time.monotonic() < deadline:
        for message in consumer.consume(5000, 0.5):
            if message.error() is None:
                found.append((message.partition(), message.offset(), message.key(),
                              int(message.headers()[0][1]), message.value()))
            elif message.error().code() == KafkaError._PARTITION_EOF:
                left.discard(message.partition())
        if wanted and not differences(found, wanted):
            left.clear()
    consumer.close()
    if left:
        check("everything can be read", False, f"partitions {left} have no end")
    return found


def differences(found, wanted):
    """Keys that end with an older version than wanted, and places out of order."""
    latest, ends, wrong = {}, {}, []
    for partition, offset, key, version, _ in found:
        if offset <= ends.get(partition, -1) or version <= latest.get(key, 0):
            wrong.append((partition, offset, key, version))
        ends[partition], latest[key] = offset, version
    return wrong + [(key, latest.get(key), version) for key, version in wanted.items()
                    if latest.get(key, 0) < version]


admin = AdminClient({"bootstrap.servers": BROKERS})
admin.create_topics([NewTopic(TOPIC, PARTITIONS, 3, config=SETTINGS)])[TOPIC].result(60)
writers = [threading.Thread(target=write, args=(number,)) for number in range(len(CODECS))]
for writer in writers:
    writer.start()
print("writing", flush=True)
threading.Thread(target=lambda: (sys.stdin.readline(), stopping.set()), daemon=True).start()
readings, wrong = 0, []
until("a record is acknowledged", lambda: acknowledged)
while not stopping.wait(1):
    wanted = dict(acknowledged)
    wrong += differences(read_all(wanted=wanted), wanted)
    readings += 1
for writer in writers:
    writer.join()
equal("no record is refused", failed[:3], [])
check("it was read meanwhile", readings > 0, readings)
equal("whoever read it found no value older than those acknowledged before", wrong[:5], [])
wanted = dict(acknowledged)
for rack in RACKS:
    # Every replica compacts by itself.
    check(f"{rack} keeps one record a key", until(
        f"compaction on {rack}", lambda: len(read_all(rack)) == len(wanted), 120), len(read_all(rack)))
replicas = [sorted(read_all(rack)) for rack in RACKS]
latest = {key: version for _, _, key, version, _ in replicas[0]}
wrong = [(key, latest.get(key), version) for key, version in wanted.items()
         if latest.get(key, 0) < version or latest[key] > version and key.partition(b" of ")[2] not in lost]
equal(f"each is the last that was acknowledged; writers that gave up: {len(lost)}", wrong[:5], [])
check("all replicas have the same", all(one == replicas[0] for one in replicas))
check("there was something to compact", sum(written) > 20 * KEYS, written)
