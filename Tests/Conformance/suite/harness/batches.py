"""Record batches that no well-behaved client would build, and a partition to send them to."""

import struct
import time

from kafka import codec
from kafka.protocol.consumer import FetchRequest, ListOffsetsRequest
from kafka.protocol.producer import ProduceRequest
from kafka.record.util import calc_crc32c, encode_varint

from .kafka import create_topic
from .system import wait_until

# In the order of their IDs.
CODECS = {
    "uncompressed": bytes,
    "gzip": codec.gzip_encode,
    "snappy": codec.snappy_encode,
    "lz4": codec.lz4_encode,
    "zstd": codec.zstd_encode,
}
# Errors that say the request was not carried out because this node does not lead the partition.
NOT_LEADER = (3, 5, 6, 78)


def now():
    return int(time.time() * 1000)


def _varint(number):
    encoded = bytearray()
    encode_varint(number, encoded.append)
    return bytes(encoded)


def _sized(data):
    return _varint(-1) if data is None else _varint(len(data)) + data


def batch(records, compression="uncompressed", max_timestamp=None, compress=None, producer=(-1, -1, -1)):
    """Encode (timestamp, key, value) triples. `compress` replaces the codec's own encoder.

    `producer` is an ID, an epoch and a sequence number.
    """
    first, count = records[0][0], len(records)
    payload = b"".join(
        _sized(b"\0" + _varint(timestamp - first) + _varint(index) + _sized(key) + _sized(value) + b"\0")
        for index, (timestamp, key, value) in enumerate(records)
    )
    if max_timestamp is None:
        max_timestamp = max(record[0] for record in records)
    attributes = list(CODECS).index(compression)
    body = struct.pack(">hiqqqhii", attributes, count - 1, first, max_timestamp, *producer, count)
    body += (compress or CODECS[compression])(payload)
    return struct.pack(">qiibI", 0, len(body) + 9, -1, 2, calc_crc32c(body)) + body


class Partition:
    """The only partition of a new topic. Requests go to whichever node leads it."""

    def __init__(self, cluster, topic, config=None, account=None):
        self.cluster = cluster
        self._client = account or cluster
        self.topic = create_topic(self._client, topic, config=config)
        self._connections = {}

    def _call(self, request, field):
        def attempt():
            for node in self.cluster.running:
                if node.process not in self._connections:
                    self._connections[node.process] = self._client.raw_kafka(node)
                answer = field(self._connections[node.process].call(request))
                if answer[0].error_code not in NOT_LEADER:
                    return answer
            return None

        return wait_until(attempt, f"the leader of {self.topic}")[0]

    def produce(self, data):
        topic = ProduceRequest.TopicProduceData
        topics = [topic(name=self.topic, partition_data=[topic.PartitionProduceData(index=0, records=data)])]
        request = ProduceRequest(version=9, acks=-1, timeout_ms=30_000, topic_data=topics)
        return self._call(request, lambda response: response.responses[0].partition_responses)

    def offset(self, timestamp):
        topic = ListOffsetsRequest.ListOffsetsTopic
        partitions = [topic.ListOffsetsPartition(partition_index=0, timestamp=timestamp)]
        request = ListOffsetsRequest(
            version=7, replica_id=-1, topics=[topic(name=self.topic, partitions=partitions)]
        )
        answer = self._call(request, lambda response: response.topics[0].partitions)
        assert answer.error_code == 0
        return answer.offset

    @property
    def log_start(self):
        return self.offset(-2)

    def fetch(self, offset=0):
        """Return the stored bytes of the batch that holds `offset`, or of the next one."""
        topic = FetchRequest.FetchTopic
        partitions = [topic.FetchPartition(partition=0, fetch_offset=offset, partition_max_bytes=1)]
        request = FetchRequest(
            version=10,
            max_wait_ms=10_000,
            min_bytes=1,
            topics=[topic(topic=self.topic, partitions=partitions)],
        )
        answer = self._call(request, lambda response: response.responses[0].partitions)
        assert answer.error_code == 0
        return bytes(answer.records)
