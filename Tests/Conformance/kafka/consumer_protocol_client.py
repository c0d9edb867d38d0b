"""confluent-kafka with `group.protocol=consumer` (KIP-848): the broker assigns, members follow."""

import sys

from confluent_kafka import Consumer, ConsumerGroupState, ConsumerGroupType, Producer
from confluent_kafka import KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic
from saying import check, equal, until

BROKERS = sys.argv[1]
PARTITIONS = 8
RECORDS = 800
admin = AdminClient({"bootstrap.servers": BROKERS})


def member(group, topics, **more):
    settings = {"bootstrap.servers": BROKERS, "group.id": group, "group.protocol": "consumer",
                "auto.offset.reset": "earliest", "enable.auto.commit": False}
    consumer = Consumer({**settings, **{key.replace("_", "."): more[key] for key in more}})
    consumer.subscribe(topics)
    return consumer


def settled(members, count, topic=None):
    """Whether all partitions are with these members, each with one, and evenly."""

    def look():
        for one in members:
            one.poll(0.1)
        shares = [[(each.topic, each.partition) for each in one.assignment()] for one in members]
        found = [place for share in shares for place in share if topic in (None, place[0])]
        even = max(map(len, shares)) - min(map(len, shares)) <= 1
        return len(found) == count == len(set(found)) and even

    return until(f"{len(members)} members share {count} partitions", look)


def records():
    # To ask for a topic before it is there would create it, with one partition.
    wanted = [NewTopic("shared", PARTITIONS, 1), NewTopic("shared-eu", 2, 1)]
    for created in admin.create_topics(wanted).values():
        created.result(30)
    admin_sees = lambda: len(admin.list_topics("shared-eu", 10).topics["shared-eu"].partitions) == 2
    until("topics are there", admin_sees)
    producer = Producer({"bootstrap.servers": BROKERS})
    for number in range(RECORDS):
        producer.produce("shared", value=b"%d" % number, partition=number % PARTITIONS)
    equal("records are produced", producer.flush(60), 0)


def rebalances():
    one = member("new", ["shared"])
    found = []

    def more():
        found.extend(message.value() for message in one.consume(500, 0.2) if not message.error())
        return len(found) >= RECORDS

    until("a member reads everything", more)
    equal("and once", len(found), len(set(found)))
    one.commit(asynchronous=False)
    places = [TopicPartition("shared", p) for p in range(PARTITIONS)]
    equal("its commits are kept", {each.offset for each in one.committed(places, 30)},
          {RECORDS // PARTITIONS})
    two = member("new", ["shared"])
    check("a second one gets half", settled([one, two], PARTITIONS))
    three = member("new", ["shared"])
    check("a third one its part", settled([one, two, three], PARTITIONS))
    describe(3)
    two.close()
    check("who leaves frees its partitions", settled([one, three], PARTITIONS))
    list(admin.create_partitions([NewPartitions("shared", 10)]).values())[0].result(30)
    check("partitions that come are given, too", settled([one, three], 10))
    one.close()
    three.close()
    try:
        list(admin.delete_consumer_groups(["new"]).values())[0].result(30)
        left = [group.group_id for group in admin.list_consumer_groups().result(30).valid]
        check("a group without members is deleted", "new" not in left, left)
    except KafkaException as error:
        check("a group without members is deleted", False, error)


def describe(count):
    found = admin.describe_consumer_groups(["new"])["new"].result(30)
    equal("the group is described",
          (found.state, found.type, len(found.members), found.partition_assignor),
          (ConsumerGroupState.STABLE, ConsumerGroupType.CONSUMER, count, "uniform"))
    parts = [place for one in found.members for place in one.assignment.topic_partitions]
    equal("with its members' partitions", sorted(each.partition for each in parts),
          list(range(PARTITIONS)))
    listed = admin.list_consumer_groups(types={ConsumerGroupType.CONSUMER}).result(30)
    check("and listed by its type", "new" in [each.group_id for each in listed.valid])


def patterns():
    one = member("patterns", ["^shared.*"])
    check("topics are found by an expression", settled([one], 12))
    list(admin.create_topics([NewTopic("shared-us", 1, 1)]).values())[0].result(30)
    check("and so are new ones", settled([one], 13))
    one.close()


def settings():
    one = member("ranges", ["shared"], group_remote_assignor="range")
    two = member("ranges", ["shared"], group_remote_assignor="range")
    check("ranges are shared", settled([one, two], 10))
    parts = sorted(each.partition for each in one.assignment())
    equal("and are neighbours", parts, list(range(parts[0], parts[0] + 5)))
    one.close()
    two.close()
    first = member("static-consumer", ["shared"], group_instance_id="i1")
    check("a static member has its partitions", settled([first], 10))
    first.close()
    second = member("static-consumer", ["shared"], group_instance_id="i1")
    check("and has them again", settled([second], 10))
    second.close()


records()
rebalances()
patterns()
settings()
