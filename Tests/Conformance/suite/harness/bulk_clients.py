"""Pipelined gRPC and Kafka clients for many small requests, for which a library costs more than the node."""

import socket
import struct
import time
from collections.abc import Iterable
from typing import NamedTuple

from kafka.record.util import calc_crc32c

from .batches import batch, now
from .cluster import Cluster, Node
from .kafka import RawKafka

IN_FLIGHT = 100
DATA, HEADERS, RESET, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4


class Call(NamedTuple):
    method: str
    message: bytes
    keyspace: str = "default"


def named(method: str, name: str) -> Call:
    """A call of Martlet's own API whose only field is a name."""
    return Call(f"martlet.v1.{method}", bytes([10, len(name)]) + name.encode())


def etcd_call(method: str, request, keyspace: str = "default") -> Call:
    return Call(f"etcdserverpb.{method}", request.SerializeToString(), keyspace)


def _frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload


class BulkGRPC:
    """One HTTP/2 connection. The messages in flight must fit the initial window, and each one frame."""

    def __init__(self, node: Node) -> None:
        self._socket = socket.create_connection(("127.0.0.1", node.ports["etcd"]), 300)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls := node.cluster.ssl_context():
            tls.set_alpn_protocols(["h2"])
            self._socket = tls.wrap_socket(self._socket, server_hostname=node.cluster.host)
        self._input = self._socket.makefile("rb")
        self._stream = -1
        window = struct.pack(">I", 1 << 30)
        settings = _frame(SETTINGS, 0, 0, b"\0\4" + window) + _frame(WINDOW_UPDATE, 0, 0, window)
        self._socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + settings)

    def close(self) -> None:
        self._input.close()
        self._socket.close()

    def run(self, calls: Iterable[Call], streaming: bool = False, timeout: float = 300) -> None:
        """Repeat each call until it gets a message. A `streaming` call stays open."""
        calls = list(calls)
        for start in range(0, len(calls), IN_FLIGHT):
            pending, deadline = calls[start : start + IN_FLIGHT], time.monotonic() + timeout
            while failures := self._attempt(pending, streaming):
                assert time.monotonic() < deadline, failures[0]
                pending = [call for call, _ in failures]
                time.sleep(0.1)

    def _attempt(self, calls: list[Call], streaming: bool) -> list[tuple[Call, bytes]]:
        pending, frames, failures = {}, [], []
        for call in calls:
            self._stream += 2
            pending[self._stream] = call
            frames.append(self._encode(call, streaming))
        self._socket.sendall(b"".join(frames))
        while pending:
            if len(head := self._input.read(9)) < 9:
                raise ConnectionError("the node closed the connection")
            word, flags, stream = struct.unpack(">IBI", head)
            kind, payload = word & 255, self._input.read(word >> 8)
            if kind == DATA:
                pending.pop(stream, None)
            elif kind == GOAWAY:
                raise ConnectionError(payload)
            elif kind in (SETTINGS, PING) and not flags & ACK:
                self._socket.sendall(_frame(kind, ACK, 0, payload if kind == PING else b""))
            elif stream in pending and (kind == RESET or kind == HEADERS and flags & END_STREAM):
                call = pending.pop(stream)
                # An earlier attempt that timed out may have taken effect.
                if b"already" not in payload:
                    failures.append((call, payload))
        return failures

    def _encode(self, call: Call, streaming: bool) -> bytes:
        # HPACK without a dynamic table: POST, http, the content type as a literal, and so on.
        head = b"\x83\x86\x04%c/%s\x0f\x10\x10application/grpc\0\x10martlet-keyspace%c%s" % (
            len(call.method) + 1,
            call.method.encode(),
            len(call.keyspace),
            call.keyspace.encode(),
        )
        body = struct.pack(">BI", 0, len(call.message)) + call.message
        flags = 0 if streaming else END_STREAM
        return _frame(HEADERS, END_HEADERS, self._stream, head) + _frame(DATA, flags, self._stream, body)


class Request(NamedTuple):
    """A Kafka request for one item, whose response has its error code at the byte `error_at`."""

    api: int
    version: int
    body: bytes
    error_at: int
    accepted: tuple[int, ...] = (0,)


def pack(layout: str, *values: int | str | bytes) -> bytes:
    """Like `struct.pack`, with `s` for a Kafka string and `y` for bytes."""
    parts = []
    for code, value in zip(layout, values, strict=True):
        if code == "s":
            parts += [struct.pack(">h", len(value)), value.encode()]
        elif code == "y":
            parts += [struct.pack(">i", len(value)), value]
        else:
            parts.append(struct.pack(f">{code}", value))
    return b"".join(parts)


OFFSET_OUT_OF_RANGE, UNKNOWN_TOPIC, TOPIC_EXISTS, GROUP_NOT_FOUND = 1, 3, 36, 69


def create_topic(name: str, partitions: int) -> Request:
    body = pack("isihiiib", 1, name, partitions, 3, 0, 0, 30_000, 0)
    return Request(19, 4, body, 10 + len(name), (0, TOPIC_EXISTS))


def delete_topic(name: str) -> Request:
    return Request(20, 3, pack("isi", 1, name, 30_000), -2, (0, UNKNOWN_TOPIC))


def produce(topic: str, partition: int, records: bytes) -> Request:
    return Request(0, 7, pack("hhiisiiy", -1, -1, 30_000, 1, topic, 1, partition, records), 14 + len(topic))


def open_fetch_session(topic: str) -> Request:
    body = pack("iiiibii", -1, 0, 0, 1, 0, 0, 0) + pack("isiiqqii", 1, topic, 1, 0, 0, -1, 1, 0)
    return Request(1, 7, body, 24 + len(topic), (0, OFFSET_OUT_OF_RANGE))


def find_coordinator(group: str) -> Request:
    return Request(10, 2, pack("sb", group, 0), 4)


def commit_offset(group: str, topic: str) -> Request:
    return Request(8, 5, pack("sisisiiqs", group, -1, "", 1, topic, 1, 0, 1, ""), -2)


def join_group(group: str, topic: str) -> Request:
    subscription = pack("hisi", 0, 1, topic, -1)
    return Request(11, 3, pack("siissisy", group, 6000, 6000, "", "consumer", 1, "range", subscription), 4)


def delete_group(group: str) -> Request:
    return Request(42, 1, pack("is", 1, group), -2, (0, GROUP_NOT_FOUND))


def init_producer(transactional_id: str) -> Request:
    return Request(22, 1, pack("si", transactional_id, 10_000), 4)


def first_batch(initialized: bytes) -> bytes:
    """One record with sequence 0, from the producer in a response to `init_producer`."""
    data = bytearray(batch([(now(), None, b"record")]))
    data[43:57] = initialized[6:16] + bytes(4)
    struct.pack_into(">I", data, 17, calc_crc32c(bytes(data[21:])))
    return bytes(data)


class BulkKafka:
    """A connection to each broker. A request goes to one after the other until it succeeds."""

    def __init__(self, cluster: Cluster) -> None:
        self._brokers = [RawKafka(cluster.host, node.ports["kafka"]) for node in cluster.running]
        for broker in self._brokers:
            broker.socket.settimeout(300)

    def close(self) -> None:
        for broker in self._brokers:
            broker.socket.close()

    def run(self, requests: Iterable[Request]) -> list[bytes]:
        """Return the responses in the order in which the requests succeeded."""
        requests, responses = list(requests), []
        for start in range(0, len(requests), IN_FLIGHT):
            responses += self._complete(requests[start : start + IN_FLIGHT])
        return responses

    def _complete(self, pending: list[Request]) -> list[bytes]:
        responses, errors, deadline = [], set(), time.monotonic() + 300
        while True:
            for broker in self._brokers:
                sent, pending = pending, []
                frames = (
                    struct.pack(">ihhih", len(r.body) + 10, r.api, r.version, 0, 0) + r.body for r in sent
                )
                broker.socket.sendall(b"".join(frames))
                for request in sent:
                    response = broker.read_frame()[4:]
                    if (code := struct.unpack_from(">h", response, request.error_at)[0]) in request.accepted:
                        responses.append(response)
                    else:
                        errors.add((request.api, code))
                        pending.append(request)
                if not pending:
                    return responses
            assert time.monotonic() < deadline, f"requests keep failing with these APIs and codes: {errors}"
            time.sleep(0.1)
