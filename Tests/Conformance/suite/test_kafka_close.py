"""Requests that the broker has received are processed after the client disconnects."""

import fcntl
import signal
import socket
import ssl
import struct
import termios
from contextlib import suppress

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from harness import consume, create_topic, produce, wait_until
from harness.raw_produce import partition_leader, produce_frame, produce_once

# Several times the number of requests that a connection may have in flight.
VALUES = [b"%d" % number for number in range(1500)]


def half_close(connection):
    connection.shutdown(socket.SHUT_WR)


def close(connection):
    connection.close()


def close_notify(connection):
    connection.setblocking(False)
    with suppress(ssl.SSLWantReadError):
        connection.unwrap()


def reset(connection):
    # A reset discards what the client's kernel has not delivered yet.
    wait_until(lambda: not any(fcntl.ioctl(connection, termios.TIOCOUTQ, bytes(4))), interval=0.001)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()


def connect(cluster, topic):
    """Create a topic whose leader cannot change, and return a socket that has produced to it."""
    create_topic(cluster, topic, replicas=1)
    connection = cluster.raw_kafka(partition_leader(cluster, topic))
    wait_until(lambda: produce_once(connection, topic, b"first") == 0, "the first record")
    return connection.socket


def assert_stored(cluster, topic, values):
    def stored():
        return [message.value() for message in consume(cluster, topic) if message.value() != b"first"]

    wait_until(lambda: len(stored()) >= len(values), "every record", interval=0.5)
    assert stored() == values


@pytest.mark.parametrize(
    ("kind", "disconnect"),
    [("single", how) for how in (close, half_close, reset)]
    + [("secured", how) for how in (close, half_close, reset, close_notify)],
)
def test_acks_0_records_are_stored(request, name, kind, disconnect):
    cluster = request.getfixturevalue(kind)
    connection = connect(cluster, name)
    incomplete = produce_frame(name, b"incomplete", acks=0)[:-1]
    connection.sendall(b"".join(produce_frame(name, value, acks=0) for value in VALUES) + incomplete)
    disconnect(connection)
    assert_stored(cluster, name, VALUES)


@pytest.mark.parametrize("kind", ["single", "secured"])
def test_requests_whose_responses_cannot_be_sent_are_processed(request, name, kind):
    cluster = request.getfixturevalue(kind)
    connection, process = connect(cluster, name), cluster.nodes[0].process
    api_versions = struct.pack(">ihhih", 10, 18, 0, 0, -1)
    values = VALUES[:200]
    process.freeze()
    try:
        connection.sendall(api_versions * 300 + b"".join(produce_frame(name, v, acks=1) for v in values))
        reset(connection)
    finally:
        process.send_signal(signal.SIGCONT)
    assert_stored(cluster, name, values)
    wait_until(lambda: cluster.nodes[0].metric("martlet_kafka_connections") <= 1, "connections to be freed")


def test_librdkafka_exits_after_acks_0_with_a_node_down(degraded, name):
    # One replica on a live broker: a leader change would lose acks=0 records legitimately.
    broker = next(number for number, node in degraded.brokers().items() if node.is_running)
    admin = AdminClient(degraded.kafka_config())
    admin.create_topics([NewTopic(name, 1, replica_assignment=[[broker]])])[name].result(90)
    produce(degraded, name, [b"first"])
    produce(degraded, name, VALUES, {"acks": 0, "enable.idempotence": False, "batch.num.messages": 1})
    assert_stored(degraded, name, VALUES)
