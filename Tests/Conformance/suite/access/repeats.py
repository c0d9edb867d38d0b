"""Sends the request of an exchange again and again on its connection, several at a time."""

import struct

from .exchanges import GRPC, HTTP, Cache, Kafka

PREFACE_BYTES = 24
DATA, HEADERS, RESET, GO_AWAY, WINDOW_UPDATE = 0, 1, 3, 7, 8
END_STREAM = 1


def _frame(kind, flags, stream, payload):
    return len(payload).to_bytes(3, "big") + struct.pack(">bbi", kind, flags, stream) + payload


def _grpc(exchange, request):
    """The first call's frames are valid on any stream, and much cheaper to replay than to encode."""
    frames, rest = [], request[PREFACE_BYTES:]
    while rest:
        end = 9 + int.from_bytes(rest[:3], "big")
        if rest[3] in (DATA, HEADERS):
            frames.append((rest[3], rest[4], rest[9:end]))
        rest = rest[end:]
    exchange.socket.sendall(
        exchange.h2.data_to_send() + _frame(WINDOW_UPDATE, 0, 0, struct.pack(">i", 1 << 30))
    )
    last = 1

    def send(count):
        nonlocal last
        streams = range(last + 2, last + 2 * count + 1, 2)
        last, pending = streams[-1], set(streams)
        calls = (_frame(kind, flags, stream, data) for stream in streams for kind, flags, data in frames)
        exchange.socket.sendall(b"".join(calls))
        while pending:
            head = exchange.read(9)
            payload = exchange.read(int.from_bytes(head[:3], "big"))
            assert head[3] != GO_AWAY, payload
            if head[3] == RESET or head[3] == HEADERS and head[4] & END_STREAM:
                pending.discard(int.from_bytes(head[5:], "big"))

    return send


def _kafka(exchange, request):
    def send(count):
        exchange.socket.sendall(request * count)
        for _ in range(count - 1):
            exchange.frame()
        exchange.answer()

    return send


def _cache(exchange, request):
    def send(count):
        exchange.socket.sendall(request * count + b"ECHO done\r\n")
        while (line := exchange.file.readline()) != b"done\r\n":
            assert line, "the connection was closed"

    return send


def _http(exchange, request):
    def send(count):
        for _ in range(count):
            exchange.socket.sendall(request)
            exchange.answer()

    return send


def repeater(exchange):
    """Return the first answer, and a function that sends a number of copies and awaits their answers."""
    request = exchange.request
    if isinstance(exchange, HTTP):
        # The next response begins only after all of this one.
        exchange.body = lambda response: response.read()
    answer = exchange.finish()
    senders = {GRPC: _grpc, Kafka: _kafka, Cache: _cache}
    return answer, senders.get(type(exchange), _http)(exchange, request)
