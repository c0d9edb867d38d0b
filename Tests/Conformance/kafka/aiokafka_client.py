"""aiokafka 0.14: asyncio, older versions of each request, read by its own codecs."""

import asyncio
import sys

from aiokafka import (
    AIOKafkaConsumer, AIOKafkaProducer, ConsumerRebalanceListener, TopicPartition,
)
from aiokafka.admin import AIOKafkaAdminClient, NewPartitions, NewTopic, RecordsToDelete
from aiokafka.admin.config_resource import ConfigResource, ConfigResourceType
from saying import check, equal

BROKERS = sys.argv[1]
GROUP = {"bootstrap_servers": BROKERS, "group_id": "aio", "auto_offset_reset": "earliest",
         "enable_auto_commit": False, "heartbeat_interval_ms": 500}


class Rebalances(ConsumerRebalanceListener):
    """How often a member was given partitions."""

    count = 0

    def on_partitions_revoked(self, revoked):
        pass

    def on_partitions_assigned(self, assigned):
        self.count += 1


async def share(*members):
    """Waits until all partitions are with these members, evenly."""
    for _ in range(600):
        parts = [one.assignment() for one in members]
        if [len(part) for part in parts] == [2 // len(members)] * len(members) and (
                len(set().union(*parts)) == 2):
            return True
        await asyncio.sleep(0.1)
    return False


async def rebalances(consumer):
    """Beside the consumer, which is static, another member comes and goes."""
    other, heard = AIOKafkaConsumer(**GROUP), Rebalances()
    other.subscribe(["async"], listener=heard)
    await other.start()
    check("two members share the partitions", await share(consumer, other))
    had, count = consumer.assignment(), heard.count
    await consumer.stop()
    consumer = AIOKafkaConsumer("async", group_instance_id="i1", **GROUP)
    await consumer.start()
    check("a static member comes again", await share(consumer, other))
    equal("it has what it had, and the other hears nothing of it",
          (consumer.assignment(), heard.count), (had, count))
    await other.stop()
    check("who is left has all partitions", await share(consumer))
    await consumer.stop()


async def administration(admin):
    place = TopicPartition("async", 0)
    offsets = await admin.list_consumer_group_offsets("aio")
    equal("the group's offsets are listed", offsets[place].offset, 50)
    equal("records are deleted", await admin.delete_records({place: RecordsToDelete(10)}), {place: 10})
    await admin.create_partitions({"async": NewPartitions(3)})
    changed = ConfigResource(ConfigResourceType.TOPIC, "async", {"retention.ms": "3600000"})
    await admin.alter_configs([changed])
    # Any node may be asked, and hears of it a moment later.
    for _ in range(600):
        (topic,), (described,) = await admin.describe_topics(["async"]), await admin.describe_configs([changed])
        found = len(topic["partitions"]), described.resources[0][4][0][1]
        if found == (3, "3600000"):
            break
        await asyncio.sleep(0.1)
    equal("a topic grows, and gets other settings", found, (3, "3600000"))


async def main():
    admin = AIOKafkaAdminClient(bootstrap_servers=BROKERS)
    await admin.start()
    await admin.create_topics([NewTopic("async", 2, 1)])
    for _ in range(300):  # Another broker may answer, a moment behind.
        if "async" in (listed := await admin.list_topics()):
            break
        await asyncio.sleep(0.1)
    check("a topic is created and listed", "async" in listed)

    producer = AIOKafkaProducer(bootstrap_servers=BROKERS, enable_idempotence=True)
    await producer.start()
    placed = [await producer.send_and_wait("async", b"v%d" % n, partition=n % 2)
              for n in range(100)]
    await producer.stop()
    equal("an idempotent producer's offsets have no gaps",
          [one.offset for one in placed], [n // 2 for n in range(100)])

    consumer = AIOKafkaConsumer("async", group_instance_id="i1", **GROUP)
    await consumer.start()
    found = [await asyncio.wait_for(consumer.getone(), 60) for _ in range(100)]
    equal("a group reads everything once", sorted(one.value for one in found),
          sorted(b"v%d" % n for n in range(100)))
    await consumer.commit()
    for partition in range(2):
        place = TopicPartition("async", partition)
        equal(f"the commit of partition {partition} is kept", await consumer.committed(place), 50)
    late = asyncio.ensure_future(consumer.getone())
    await asyncio.sleep(0.5)
    check("a fetch waits for records", not late.done())
    producer = AIOKafkaProducer(bootstrap_servers=BROKERS, compression_type="gzip")
    await producer.start()
    await producer.send_and_wait("async", b"late", partition=1)
    await producer.stop()
    equal("and is told of them", (await asyncio.wait_for(late, 60)).value, b"late")
    await rebalances(consumer)
    await administration(admin)
    await admin.delete_topics(["async"])
    await admin.close()


asyncio.run(main())
