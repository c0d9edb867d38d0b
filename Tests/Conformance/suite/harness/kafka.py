"""Common steps with librdkafka, and single requests encoded by kafka-python."""

import socket
import struct
import time
from contextlib import closing

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from kafka.net.sasl.scram import ScramClient
from kafka.protocol.sasl import SaslAuthenticateRequest, SaslHandshakeRequest

from .system import wait_until

MECHANISM = "SCRAM-SHA-256"
LEADERSHIP_ERRORS = {
    KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
    KafkaError.COORDINATOR_NOT_AVAILABLE,
    KafkaError.LEADER_NOT_AVAILABLE,
    KafkaError.NOT_COORDINATOR,
    KafkaError.NOT_LEADER_FOR_PARTITION,
    KafkaError.OFFSET_NOT_AVAILABLE,
}


def ask_leader(cluster, call, timeout=60):
    """Return `call(admin)`, which is repeated only if it meets a change of leader or coordinator.

    librdkafka's AdminClient does not retry then, and keeps the node that it has cached.
    """
    deadline = time.monotonic() + timeout
    while True:
        admin = AdminClient(cluster.kafka_config())
        try:
            return call(admin)
        except KafkaException as error:
            if error.args[0].code() not in LEADERSHIP_ERRORS or time.monotonic() > deadline:
                raise
        time.sleep(0.1)


def delete_records(cluster, topic, partition, before):
    """Return the partition's new log start offset."""

    def delete(admin):
        (future,) = admin.delete_records([TopicPartition(topic, partition, before)]).values()
        return future.result(90).low_watermark

    return ask_leader(cluster, delete)


def list_offset(cluster, topic, spec):
    """The offset in partition 0 that an `OffsetSpec` selects."""

    def find(admin):
        (future,) = admin.list_offsets({TopicPartition(topic, 0): spec}, request_timeout=30).values()
        return future.result(60).offset

    return ask_leader(cluster, find)


def wait_for_leaders(client, topic):
    """Return the topic's partition metadata by number, once every partition has a leader."""

    def partitions():
        found = client.list_topics(timeout=10).topics[topic].partitions
        return all(partition.leader >= 0 for partition in found.values()) and found

    return wait_until(partitions, f"leaders of {topic}", ignore=(KafkaException, KeyError))


def create_topic(cluster, name, partitions=1, replicas=-1, config=None):
    admin = AdminClient(cluster.kafka_config())
    admin.create_topics([NewTopic(name, partitions, replicas, config=config or {})])[name].result(90)
    wait_for_leaders(admin, name)
    return name


def produce(cluster, topic, records, config=None, **fields):
    """Send values or (key, value) pairs idempotently. Raises KafkaException if one is rejected."""
    producer = Producer(cluster.kafka_config({"enable.idempotence": True} | (config or {})))
    reports = []
    for record in records:
        key, value = record if isinstance(record, tuple) else (None, record)
        producer.produce(topic, value, key, on_delivery=lambda *report: reports.append(report), **fields)
    assert producer.flush(120) == 0, f"records for {topic} were not acknowledged"
    for error, _ in reports:
        if error:
            raise KafkaException(error)
    return [message for _, message in reports]


def consume(cluster, topic, config=None, timeout=120):
    """Return every committed message of a topic, ordered by partition and offset."""
    defaults = {
        "group.id": "harness",
        "enable.auto.commit": False,
        "enable.partition.eof": True,
        "auto.offset.reset": "earliest",
        "check.crcs": True,
        "fetch.wait.max.ms": 50,
    }
    with closing(Consumer(cluster.kafka_config(defaults | (config or {})))) as consumer:
        unread = set(wait_for_leaders(consumer, topic))
        consumer.assign([TopicPartition(topic, number, OFFSET_BEGINNING) for number in unread])
        messages, deadline = [], time.monotonic() + timeout
        while unread:
            assert time.monotonic() < deadline, f"{topic}: did not reach the end of partitions {unread}"
            if (message := consumer.poll(0.5)) is None:
                continue
            if not message.error():
                messages.append(message)
            elif message.error().code() == KafkaError._PARTITION_EOF:
                unread.discard(message.partition())
            else:
                raise KafkaException(message.error())
    return sorted(messages, key=lambda message: (message.partition(), message.offset()))


class RawKafka:
    """One connection to one broker, without retries or routing."""

    def __init__(self, host, port, tls=None):
        self.socket = socket.create_connection((host, port), timeout=60)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self._correlation_id = 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def login(self, user, password):
        """Authenticate with SCRAM. Raises PermissionError if the broker rejects the credentials."""
        assert self.call(SaslHandshakeRequest(version=1, mechanism=MECHANISM)).error_code == 0
        scram = ScramClient(user, password, MECHANISM)
        scram.process_server_first_message(self._authenticate(scram.first_message()))
        scram.process_server_final_message(self._authenticate(scram.final_message()))

    def _authenticate(self, message):
        response = self.call(SaslAuthenticateRequest(version=1, auth_bytes=message))
        if response.error_code:
            raise PermissionError(response.error_message)
        return bytes(response.auth_bytes)

    def send(self, request):
        """Send a `kafka.protocol` request that was built with `version=`."""
        self._correlation_id += 1
        request.with_header(self._correlation_id, "harness")
        self.socket.sendall(request.encode(header=True, framed=True))

    def call(self, request):
        self.send(request)
        return request.header.get_response_class().decode(self.read_frame(), header=True)

    def call_bytes(self, api_key, version, body, flexible=False):
        """Send an already encoded request body and return the response body."""
        self._correlation_id += 1
        tags = b"\0" if flexible else b""
        frame = struct.pack(">hhih", api_key, version, self._correlation_id, 0) + tags + body
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)
        return self.read_frame()[4 + len(tags) :]

    def read_frame(self):
        return self._read(int.from_bytes(self._read(4), "big"))

    def _read(self, count):
        data = bytearray()
        while len(data) < count:
            if not (chunk := self.socket.recv(count - len(data))):
                raise ConnectionError("the broker closed the connection")
            data += chunk
        return bytes(data)
