"""kafka-python 3: a client with codecs of its own, strict about what it reads."""

import sys
import threading

import places
from kafka import (
    ConsumerRebalanceListener, KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition,
)
from kafka.admin import NewTopic
from saying import check, equal, until

BROKERS = sys.argv[1].split(",")

admin = KafkaAdminClient(bootstrap_servers=BROKERS)
admin.create_topics([NewTopic("events", num_partitions=3, replication_factor=1)])
check("a topic is created and listed", until("it is listed", lambda: "events" in admin.list_topics()))

producer = KafkaProducer(bootstrap_servers=BROKERS, acks="all", compression_type="gzip")
futures = [producer.send("events", key=b"%d" % n, value=b"v%d" % n, headers=[("h", b"%d" % n)])
           for n in range(300)]
producer.flush(60)
placed = [future.get(30) for future in futures]
check("offsets of each partition have no gaps", all(
    sorted(one.offset for one in placed if one.partition == p)
    == list(range(sum(one.partition == p for one in placed))) for p in range(3)))
producer.close()

GROUP = {"bootstrap_servers": BROKERS, "group_id": "kp", "auto_offset_reset": "earliest",
         "enable_auto_commit": False, "heartbeat_interval_ms": 500}
consumer = KafkaConsumer("events", group_instance_id="i1", consumer_timeout_ms=60000, **GROUP)
found = []
for record in consumer:
    found.append((record.key, record.value, record.headers[0][1]))
    if len(found) == 300:
        break
equal("a group reads everything once", sorted(found),
      sorted((b"%d" % n, b"v%d" % n, b"%d" % n) for n in range(300)))
consumer.commit()
ends = places.ends(BROKERS, [TopicPartition("events", p) for p in range(3)])
committed = {place: consumer.committed(place) for place in ends}
equal("commits are kept", committed, ends)
begin = places.beginnings(BROKERS, list(ends))
equal("logs begin at 0", set(begin.values()), {0})
times = places.at(BROKERS, list(ends), 0)
equal("the first record is the first by time", {one.offset for one in times.values()}, {0})


class Member(threading.Thread, ConsumerRebalanceListener):
    """Another member. It polls by itself: kafka-python joins anew if it is not asked for long."""

    def __init__(self):
        super().__init__()
        self.parts, self.count = set(), 0
        self.is_ending = threading.Event()
        self.start()

    def on_partitions_revoked(self, revoked):
        self.parts = set()

    def on_partitions_assigned(self, assigned):
        self.parts, self.count = set(assigned), self.count + 1

    def run(self):
        joined = KafkaConsumer(**GROUP)
        joined.subscribe(["events"], listener=self)
        while not self.is_ending.is_set():
            joined.poll(200)
        joined.close()


def shared(mine, theirs):
    """Whether both have a part, and together all."""
    mine.poll(200)
    mine = mine.assignment()
    return mine and theirs and not mine & theirs and mine | theirs == set(ends)


other = Member()
check("two members share the partitions", until(
    "a rebalance ends", lambda: shared(consumer, other.parts)))
had, count = consumer.assignment(), other.count
consumer.close()
consumer = KafkaConsumer("events", group_instance_id="i1", **GROUP)
# If its join ends between two polls, kafka-python joins again, which from the leader starts a rebalance.
consumer.poll(5000)
check("a static member comes again", until("it does", lambda: shared(consumer, other.parts)))
equal("it has what it had, and the other hears nothing of it",
      (consumer.assignment(), other.count), (had, count))
other.is_ending.set()
other.join()
check("who is left has all partitions", until(
    "a second rebalance ends", lambda: consumer.poll(200) or consumer.assignment() == set(ends)))
consumer.close()


def listed():
    """It asks the brokers that it knows of one by one, so it may miss a coordinator."""
    admin.list_topics()
    return admin.list_groups() if hasattr(admin, "list_groups") else admin.list_consumer_groups()


check("the group is listed", until("it is", lambda: "kp" in str(listed())))

admin.delete_topics(["events"])
check("a deleted topic is gone", until("it goes", lambda: "events" not in admin.list_topics()))
admin.close()
