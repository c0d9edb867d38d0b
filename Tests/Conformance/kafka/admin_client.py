"""What an operator asks, by kafka-python's administrator: of the cluster, of settings and offsets, and of a
transaction that hangs."""

import sys

import places
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import AbortTransactionSpec, ConfigResource, NewTopic
from kafka.errors import (
    GroupSubscribedToTopicError, InvalidConfigurationError, InvalidTopicError, NoError,
)
from kafka.structs import OffsetAndMetadata
from saying import check, equal, until

BROKERS = sys.argv[1].split(",")
NODES = len(BROKERS)
PLACE = TopicPartition("ops.log", 0)
admin = KafkaAdminClient(bootstrap_servers=BROKERS)


def refusal(topic):
    try:
        admin.create_topics([topic])
    except Exception as error:
        return type(error)
    return None


def of_the_cluster():
    described = admin.describe_topic_partitions([PLACE.topic], response_partition_limit=2)
    rest = admin.describe_topic_partitions([PLACE.topic], cursor=described["next_cursor"])
    equal("partitions are described page by page",
          [[one["partition_index"] for one in page["topics"][0]["partitions"]] for page in (described, rest)],
          [[0, 1], [2]])
    quorum = admin.describe_metadata_quorum()["topics"][0]["partitions"][0]
    voters = [voter["replica_id"] for voter in quorum["current_voters"]]
    check("the quorum has all nodes, and one leads", len(voters) == NODES and quorum["leader_id"] in voters,
          quorum)

    def held():
        return [len(topic["partitions"]) for broker in admin.describe_log_dirs({PLACE.topic: [0, 1, 2]})
                for folder in broker["log_dirs"] for topic in folder["topics"]]

    check("each node tells of its replicas", until("they do", lambda: held() == [3] * NODES))


def of_settings():
    def changed():
        found = admin.describe_configs([ConfigResource("topic", PLACE.topic)])["topic"][PLACE.topic]
        return {name: setting["value"] for name, setting in found.items()}

    for is_incremental, name in ((True, "retention.bytes"), (False, "max.message.bytes")):
        admin.alter_configs([ConfigResource("topic", PLACE.topic, {name: "2000000"})], incremental=is_incremental)
        check(f"{name} is changed, {'alone' if is_incremental else 'with all others'}",
              until("it is", lambda: changed().get(name) == "2000000"))
    check("the topic is among what has settings", PLACE.topic in admin.list_config_resources(["topic"])["topic"])
    equal("a name that differs in . and _ alone is refused", refusal(NewTopic("ops_log", 1, 1)), InvalidTopicError)
    equal("and so is a min.insync.replicas below 1",
          refusal(NewTopic("all", 1, NODES, topic_configs={"min.insync.replicas": "0"})), InvalidConfigurationError)


def of_offsets():
    consumer = KafkaConsumer(PLACE.topic, bootstrap_servers=BROKERS, group_id="ops", enable_auto_commit=False)
    until("the member has partitions", lambda: consumer.poll(200) or consumer.assignment())
    other = TopicPartition(PLACE.topic, 1)
    consumer.commit({place: OffsetAndMetadata(0, "", -1) for place in (PLACE, other)})
    equal("an offset stays while its topic is subscribed to",
          admin.delete_group_offsets("ops", [PLACE]), {PLACE: GroupSubscribedToTopicError})
    consumer.close()
    equal("then it is deleted", admin.delete_group_offsets("ops", [PLACE]), {PLACE: NoError})
    equal("and the other is left", list(admin.list_group_offsets("ops")["ops"]), [other])


def of_a_transaction_that_hangs():
    hanging = KafkaProducer(bootstrap_servers=BROKERS, transactional_id="hangs", transaction_timeout_ms=600_000)
    hanging.init_transactions()
    hanging.begin_transaction()
    hanging.send(PLACE.topic, b"undecided", partition=0).get(60)
    plain = KafkaProducer(bootstrap_servers=BROKERS, enable_idempotence=False, acks="all")
    plain.send(PLACE.topic, b"held back", partition=0).get(60)
    plain.close()
    listed = [one.transactional_id for found in admin.list_transactions(state_filters=["Ongoing"]).values()
              for one in found]
    equal("an open transaction is listed", listed, ["hangs"])
    equal("and described", admin.describe_transactions(["hangs"])["hangs"].topic_partitions, {PLACE})
    (producer,) = admin.describe_producers([PLACE])[PLACE].active_producers
    equal("its partition knows where it began", producer.current_transaction_start_offset, 0)

    reader = KafkaConsumer(bootstrap_servers=BROKERS, isolation_level="read_committed")
    reader.assign([PLACE])
    reader.seek(PLACE, 0)
    equal("nothing behind it is read", reader.poll(500), {})
    admin.abort_transaction(AbortTransactionSpec(PLACE, producer.producer_id, producer.producer_epoch))
    read = until("the reader goes on", lambda: reader.poll(200)) or {PLACE: []}
    equal("until it is aborted", [record.value for record in read[PLACE]], [b"held back"])
    reader.close()
    hanging.close(timeout=5)


until("all nodes are known", lambda: len(admin.describe_cluster()["brokers"]) == NODES)
admin.create_topics([NewTopic(PLACE.topic, 3, NODES)])
places.ends(BROKERS, [PLACE])
of_the_cluster()
of_settings()
of_offsets()
of_a_transaction_that_hangs()
admin.close()
