"""One request on a connection of its own, in each protocol.

An exchange logs in and encodes its `request`, which the test sends, possibly in parts. `answer` returns
"ok" or the protocol's error code, and keeps the response in `detail`.
"""

import http.client
import json
import re
import socket
import struct
import threading

import h2.connection
import h2.events
import yaml
from google.protobuf import json_format, message_factory
from kafka.protocol.sasl import SaslHandshakeRequest
from kafka.record.memory_records import MemoryRecordsBuilder

from .kafka_codec import APIS

KAFKA_FIELDS = yaml.safe_load("""{
name: t, topicNames: t, resourceType: 2, resourceName: t, groupId: g, groups: g, groupIds: g, key: g,
replicaId: -1, timeoutMs: 30000, partitionMaxBytes: 9999, principal: 'User:u', host: '*', operation: 3,
permissionType: 3, entityType: user}""")


class LoginError(Exception):
    """The protocol's own login, which precedes the request, has failed."""

    def __init__(self, answer):
        super().__init__(answer)
        self.answer = answer


class Exchange:
    """Without a token, the request is anonymous."""

    detail = None

    def __init__(self, site, row, token):
        self.site, self.host = site, next(site.hosts)
        address = site.node.cluster.host, site.node.ports[self.port]
        plain = socket.create_connection(address, 60, (self.host, 0))
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        site.tls.set_alpn_protocols(["h2"] if isinstance(self, GRPC) else [])
        self.socket = site.tls.wrap_socket(plain, server_hostname=address[0])
        self.file = self.socket.makefile("rb")
        try:
            self.request = self.prepare(row, token)
        except BaseException:
            self.__exit__()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.socket.close()

    def send(self, end=None):
        """Send the request, or its bytes before `end`."""
        part = self.request[:end]
        self.request = self.request[len(part) :]
        self.socket.sendall(part)

    def finish(self):
        try:
            self.send()
            return self.answer()
        except TimeoutError:
            raise
        except OSError:
            return "closed"

    def refuses(self, answer):
        """As in etcd, locks and elections report every error with the same code."""
        is_generic = answer in ("2", "500")
        return (
            answer in self.refusals
            or is_generic
            and re.search("permission denied|invalid auth token", str(self.detail))
        )

    def expect_login(self):
        if (answer := self.answer()) != "ok":
            raise LoginError(answer)

    def read(self, count):
        if len(data := self.file.read(count)) < count:
            raise ConnectionError
        return data


class GRPC(Exchange):
    # A stream ends with Unavailable, so that its client logs in again.
    port, refusals = "etcd", ("7", "14", "16")
    # The pool loads descriptors on first use, and is not thread-safe.
    descriptors_lock = threading.Lock()

    def prepare(self, row, token):
        service, name = row.operation.split("/")
        with self.descriptors_lock:
            method = self.site.descriptors.FindServiceByName(service).methods_by_name[name]
            message = message_factory.MessageFactory(self.site.descriptors).GetPrototype(method.input_type)()
            body = json_format.ParseDict(self.site.fields(row), message).SerializeToString()
        self.h2 = h2.connection.H2Connection()
        self.h2.initiate_connection()
        head = {
            ":method": "POST",
            ":scheme": "https",
            ":authority": "localhost",
            ":path": f"/{row.operation}",
        }
        head |= {"content-type": "application/grpc"} | ({"token": token} if token else {})
        self.h2.send_headers(1, list(head.items()))
        self.h2.send_data(1, struct.pack(">bi", 0, len(body)) + body, end_stream=True)
        return self.h2.data_to_send()

    def answer(self):
        """A stream's answer is its next message."""
        while True:
            head = self.read(9)
            for event in self.h2.receive_data(head + self.read(int.from_bytes(head[:3], "big"))):
                if isinstance(event, h2.events.DataReceived):
                    self.detail = event.data
                    return "ok"
                self.detail = dict(getattr(event, "headers", []))
                if status := self.detail.get(b"grpc-status"):
                    return status.decode()


class HTTP(Exchange):
    port, refusals = "http-tls", ("401", "403")

    def prepare(self, row, token):
        return self.encode(
            row.operation, token and f"Bearer {token}", json.dumps(self.site.fields(row)) if row.body else ""
        )

    def encode(self, line, authorization, body):
        head = f"{line} HTTP/1.1\r\nHost: localhost\r\n"
        head += f"Authorization: {authorization}\r\n" if authorization else ""
        head += f"If-None-Match: {self.site.variables['etag']}\r\n" if "wait_ms" in line else ""
        return f"{head}Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()

    def answer(self):
        with http.client.HTTPResponse(self.socket) as response:
            response.begin()
            self.detail = self.body(response)
        return "ok" if response.status < 300 else str(response.status)

    def body(self, response):
        return response.read()


class Gateway(HTTP):
    port, refusals = "etcd", ("401", "403", "503")

    def prepare(self, row, token):
        return self.encode(row.operation, token, json.dumps(self.site.fields(row)))

    def body(self, response):
        """A stream has a line for each message, and reports errors there."""
        line = response.readline()
        if status := re.search(rb'"http_code": ?(\d+)', line):
            response.status = int(status[1])
        return line


class Kafka(Exchange):
    port, refusals = "kafka", ("29", "30", "31", "53", "closed")
    # Fields of responses that later rows refer to.
    remembered = ("producerId", "topicId")

    def log_in(self, token):
        handshake = SaslHandshakeRequest(version=1, mechanism="OAUTHBEARER")
        handshake.with_header(0, "matrix")
        self.api = APIS["SaslAuthenticate"]
        self.socket.sendall(handshake.encode(header=True, framed=True))
        self.frame()
        self.socket.sendall(self.api.frame({"authBytes": f"n,,\1auth=Bearer {token}\1\1"}))
        self.expect_login()

    def prepare(self, row, token):
        if token:
            self.log_in(token)
        batch = MemoryRecordsBuilder(magic=2, compression_type=0, batch_size=1000)
        batch.append(None, None, b"value")
        batch.close()
        self.api = APIS[row.operation]
        return self.api.frame(KAFKA_FIELDS | {"records": bytes(batch.buffer())} | self.site.fields(row))

    def frame(self):
        return self.read(int.from_bytes(self.read(4), "big"))

    def answer(self):
        self.detail = self.frame()
        numbers = self.api.numbers(self.detail)
        self.site.variables |= {name: value for name, _, value in numbers if name in self.remembered}
        return next((str(value) for _, kind, value in numbers if kind == "error" and value), "ok")


class Cache(Exchange):
    port, refusals = "resp", ("NOPERM", "closed")

    def prepare(self, row, token):
        if token:
            self.socket.sendall(f"AUTH {token}\r\n".encode())
            self.expect_login()
        return f"{row.operation} {row.body.replace('$token', token or 'none')}\r\n".encode()

    def answer(self):
        self.detail = self.read(1) + self.file.readline()
        return self.detail[1:].split()[0].decode() if self.detail.startswith(b"-") else "ok"


EXCHANGES = {"etcd": GRPC, "gateway": Gateway, "kafka": Kafka, "http": HTTP, "cache": Cache}
