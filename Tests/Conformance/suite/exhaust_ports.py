"""Ways for one tenant to exhaust the budgets of the etcd and Kafka ports; see test_budgets.py."""

import itertools
import select
import socket
import struct
import uuid
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial

import grpc
import h2.connection
import h2.events
import h2.settings
import pytest

from budget_site import delaying
from harness import consume, create_topic, rpc, wait_until
from harness.raw_produce import produce_once

WATCH, RANGE, PUT = "/etcdserverpb.Watch/Watch", "/etcdserverpb.KV/Range", "/etcdserverpb.KV/Put"
POLICY_VIOLATION, SHARE_SESSION_LIMIT_REACHED = 44, 133
COORDINATOR_IS_STARTING = (14, 15, 16)


class PausedClient:
    """A gRPC connection that opens no flow-control window beyond `window` bytes per stream."""

    def __init__(self, host, port, tls=None, metadata=(), window=100):
        self.socket = socket.create_connection((host, port), 60)
        if tls:
            tls.set_alpn_protocols(["h2"])
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self.headers = [(":method", "POST"), (":scheme", "http"), (":authority", host)]
        self.headers += [("content-type", "application/grpc"), *metadata]
        self.errors, self.answered, self.received = [], set(), 0
        self.http = h2.connection.H2Connection()
        self.http.initiate_connection()
        self.http.update_settings({h2.settings.SettingCodes.INITIAL_WINDOW_SIZE: window})
        if window > 65_535:
            self.http.increment_flow_control_window(window)
        self.sync()

    def close(self):
        self.socket.close()

    def call(self, path, body=b"", length=None, end=False):
        stream = self.http.get_next_available_stream_id()
        self.http.send_headers(stream, [(":path", path), *self.headers])
        data = struct.pack(">bi", 0, length or len(body)) + body
        for at in range(0, len(data), 16384):
            self.http.send_data(stream, data[at : at + 16384], end and at + 16384 >= len(data))

    def sync(self):
        """Send the calls, read until the server has seen them, and return the errors so far."""
        self.http.ping(bytes(8))
        self.socket.sendall(self.http.data_to_send())
        while data := self.socket.recv(1 << 20):
            events = self.http.receive_data(data)
            for event in events:
                self.errors += [v for k, v in getattr(event, "headers", ()) if k == b"grpc-message"]
                if isinstance(event, h2.events.DataReceived):
                    self.answered.add(event.stream_id)
                    self.received += len(event.data)
            if any(isinstance(event, h2.events.PingAckReceived) for event in events):
                return self.errors
        raise ConnectionError("the server closed the connection")

    def watch(self, key, streams):
        for _ in range(streams):
            self.call(WATCH, watch_request(key).SerializeToString())
        wait_until(lambda: self.sync() or len(self.answered) == streams, "the watches")


def watch_request(key):
    return rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=key))


def paused(site, stack, client):
    port, tls = site.hog.port("etcd"), site.hog.ssl_context()
    return stack.enter_context(closing(PausedClient(site.cluster.host, port, tls, client.metadata)))


def etcd_requests(site, stack):
    client = paused(site, stack, site.hog.etcd())
    for _ in range(40):
        client.call(PUT, bytes(500_000), length=1_000_000)
        client.sync()
    assert b"too many requests" in client.errors[0]


def etcd_responses(site, stack):
    client = site.hog.etcd()
    for _ in range(4):
        paused(site, stack, client).watch(b"busy", 50)
    for _ in range(3):
        client.put(b"busy", bytes(500_000))


def etcd_pages(site, stack):
    """Each page is a job for the workers, and is then held until the client reads it.

    Without room, a range is read piece by piece instead, whereas a transaction fails.
    """
    client = site.hog.etcd()
    for batch in range(5):
        puts = [rpc.PutRequest(key=b"k%d-%d" % (batch, n), value=bytes(1800)) for n in range(100)]
        client.kv.Txn(rpc.TxnRequest(success=[rpc.RequestOp(request_put=put) for put in puts]))
    reader = paused(site, stack, client)
    page = rpc.RangeRequest(key=b"k", range_end=b"l")
    for _ in range(400):
        reader.call(RANGE, page.SerializeToString(), end=True)
    wait_until(lambda: reader.sync() or len(reader.answered) == 400, "the pages")
    assert reader.errors == []
    read = rpc.TxnRequest(success=[rpc.RequestOp(request_range=page)])
    for _ in range(20):
        reader.call("/etcdserverpb.KV/Txn", read.SerializeToString(), end=True)
    assert b"too slow" in wait_until(reader.sync, "a rejection")[0]


def etcd_calls(site, stack):
    login = site.hog.etcd()
    for _ in range(12):
        client = paused(site, stack, login)
        for _ in range(800):
            client.call(WATCH)
        client.sync()
    assert b"too many requests" in wait_until(client.sync, "a rejection")[0]


def etcd_watches(site, stack):
    client = stack.enter_context(site.hog.etcd())
    stream = client.watch.Watch(watch_request(b"%d" % n + bytes(50_000)) for n in range(400))
    stack.callback(stream.cancel)
    assert "too many requests" in list(itertools.islice(stream, 400))[-1].cancel_reason


def etcd_connections(site, stack):
    account = site.tenants.certificate(site.hog.login)
    with pytest.raises(grpc.RpcError, match="too many requests"):
        for _ in range(600):
            stack.enter_context(account.etcd()).get(b"key")


def kafka_connections(site, stack):
    account = site.tenants.certificate(site.hog.login)
    with pytest.raises(OSError):
        for _ in range(600):
            stack.enter_context(account.raw_kafka()).call_bytes(3, 1, bytes(4))


def connections_without_login(site, stack):
    poll = select.poll()
    for _ in range(600):
        idle = socket.create_connection((site.cluster.host, site.hog.port("kafka")), 60)
        poll.register(stack.enter_context(idle), select.POLLIN)
    assert wait_until(lambda: poll.poll(100), "an eviction")


def silent_connections(site, stack):
    """Some are closed before the 30 s after which any silent connection is."""
    poll = select.poll()
    for _ in range(600):
        idle = socket.create_connection((site.cluster.host, site.hog.port("etcd")), 60)
        poll.register(stack.enter_context(idle), select.POLLIN)
    assert poll.poll(25_000)


def kafka_requests(site, stack):
    """The other tenant's incomplete request is the largest of its address, and is not evicted."""
    body = bytes(4) + bytes(3 << 20)
    frame = struct.pack(">ihhih", 10 + len(body), 18, 0, 1, 0) + body
    patient = stack.enter_context(site.other.raw_kafka())
    patient.socket.sendall(frame[:-1])
    closed = select.poll()
    for _ in range(24):
        with suppress(OSError):
            connection = stack.enter_context(site.hog.raw_kafka())
            closed.register(connection.socket, select.POLLRDHUP)
            connection.socket.sendall(struct.pack(">i", 2 << 20) + bytes((2 << 20) - 1))
    assert closed.poll(60_000), "no connection was evicted"

    def check():
        patient.socket.settimeout(0.1)
        with pytest.raises(TimeoutError):
            patient.socket.recv(1)

    return check


def string(text):
    return struct.pack(">h", len(text)) + text.encode()


def compact(text):
    count = len(text) + 1
    return bytes([count] if count < 128 else [count & 127 | 128, count >> 7]) + text.encode()


def fetch_body(epoch, offset=0, bytes_max=1 << 24, topic="t"):
    """Fetch version 7."""
    body = struct.pack(">iiiibiii", -1, 0, 0, bytes_max, 0, 0, epoch, 1) + string(topic)
    return body + struct.pack(">iiqqii", 1, 0, offset, -1, bytes_max, 0)


def kafka_responses(site, stack):
    """The topic exceeds the record memory, so the fetches also queue disk reads."""
    create_topic(site.hog, "t")
    producer = stack.enter_context(site.hog.raw_kafka())
    for _ in range(45):
        wait_until(lambda: produce_once(producer, "t", bytes(900_000)) == 0, "an append")
    frame = struct.pack(">hhih", 1, 7, 1, 0) + fetch_body(-1)
    for _ in range(12):
        stack.enter_context(site.hog.raw_kafka()).socket.sendall(
            (struct.pack(">i", len(frame)) + frame) * 100
        )
    wait_until(lambda: len(producer.call_bytes(1, 7, fetch_body(-1))) < 1_000, "a fetch without records")
    return lambda: consume(site.other, "t")[0]


def fetch_sessions(site, stack):
    def opens_session(connection):
        return connection.call_bytes(1, 7, fetch_body(0, topic="none"))[6:10] != bytes(4)

    for _ in range(4):
        connection = stack.enter_context(site.hog.raw_kafka())
        assert not all(opens_session(connection) for _ in range(1001))

    def check():
        assert opens_session(site.other.raw_kafka())

    return check


def fetch_session_partitions(site, stack):
    """A partition of a topic with such a name counts 118 times."""
    connection = stack.enter_context(site.hog.raw_kafka())
    partitions = b"".join(struct.pack(">iqqi", index, 0, -1, 1) for index in range(20))
    body = struct.pack(">iiiibiii", -1, 0, 0, 1, 0, 0, 0, 1) + string("n" * 30_000)
    body += struct.pack(">i", 20) + partitions + bytes(4)
    sessions = [connection.call_bytes(1, 7, body)[6:10] for _ in range(20)]
    assert sessions[0] != bytes(4) == sessions[-1]

    def check():
        assert site.other.raw_kafka().call_bytes(1, 7, fetch_body(0))[6:10] != bytes(4)

    return check


def settled(request, connection, size):
    """The error code of a request about a new ID, once its coordinator serves."""

    def attempt():
        code = request(connection, uuid.uuid4().hex, size)
        if code not in COORDINATOR_IS_STARTING:
            return [code]
        connection.call_bytes(10, 0, string("g"))

    return wait_until(attempt, "a coordinator")[0]


def commit_offset(connection, name, size):
    body = string(name + "g" * size) + struct.pack(">ihqi", -1, 0, -1, 1) + string("t")
    return int.from_bytes(connection.call_bytes(8, 2, body + struct.pack(">iiqh", 1, 0, 0, 0))[-2:], "big")


def init_producer(connection, name, size):
    body = string(name + "x" * size) + struct.pack(">i", 60_000)
    return int.from_bytes(connection.call_bytes(22, 0, body)[4:6], "big")


def join_share_group(connection, name, size):
    body = compact(name) + compact("m") + bytes(4) + compact("r" * (size // 2)) + b"\2" + compact("none")
    return int.from_bytes(connection.call_bytes(76, 1, body + b"\0", flexible=True)[4:6], "big")


def open_share_session(connection, name, size):
    partitions = [struct.pack(">ibb", index, 1, 0) for index in range(126)]
    topics = [uuid.uuid4().bytes + b"\x7f" + b"".join(partitions) + b"\0" for _ in range(size // 400)]
    body = compact(name) + compact("m") + struct.pack(">6ib", 0, 0, 0, 1000, 1, 1, len(topics) + 1)
    response = connection.call_bytes(78, 1, body + b"".join(topics) + b"\1\0", flexible=True)
    return int.from_bytes(response[4:6], "big")


def kafka_state(request, attempts, error, site, stack):
    create_topic(site.hog, "t")
    connections = itertools.cycle([stack.enter_context(site.hog.raw_kafka()) for _ in range(2)])
    codes = (settled(request, next(connections), 30_000) for _ in range(attempts))
    assert next(filter(None, codes), None) == error

    def check():
        with site.other.raw_kafka() as connection:
            assert not any(settled(request, connection, 0) for _ in range(40))

    return check


@contextmanager
def holding(exhaust, site):
    with ExitStack() as stack:
        yield exhaust(site, stack)


WAYS = {
    "etcd-requests": etcd_requests,
    "etcd-responses": delaying("streams", etcd_responses),
    "etcd-pages": etcd_pages,
    "etcd-calls": etcd_calls,
    "etcd-watches": etcd_watches,
    "etcd-connections": etcd_connections,
    "kafka-connections": kafka_connections,
    "connections-without-login": connections_without_login,
    "silent-connections": silent_connections,
    "kafka-requests": kafka_requests,
    "kafka-responses": kafka_responses,
    "fetch-sessions": fetch_sessions,
    "fetch-session-partitions": fetch_session_partitions,
    "share-sessions": partial(kafka_state, open_share_session, 100, SHARE_SESSION_LIMIT_REACHED),
    "transactional-ids": partial(kafka_state, init_producer, 1200, POLICY_VIOLATION),
    "groups": partial(kafka_state, commit_offset, 1200, POLICY_VIOLATION),
    "share-groups": partial(kafka_state, join_share_group, 2400, POLICY_VIOLATION),
}
ROWS = {name: partial(holding, exhaust) for name, exhaust in WAYS.items()}
