"""Tiered topics. An `account` may also be a `Cluster`."""

from functools import cache

from kafka.protocol.consumer import ListOffsetsRequest

TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "0", "retention.ms": "-1"}


def local_start(account, name):
    """The earliest local offset, which librdkafka cannot ask for; None without a leader."""
    topic = ListOffsetsRequest.ListOffsetsTopic
    topics = [topic(name=name, partitions=[topic.ListOffsetsPartition(partition_index=0, timestamp=-4)])]
    for node in getattr(account, "cluster", account).running:
        response = connect(account, node).call(ListOffsetsRequest(version=8, replica_id=-1, topics=topics))
        if (answer := response.topics[0].partitions[0]).error_code == 0:
            return answer.offset
    return None


def connect(account, node):
    return connect_once(account, node, node.process)


@cache
def connect_once(account, node, _process):
    return account.raw_kafka(node)
