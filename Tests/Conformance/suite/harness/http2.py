"""One HTTP/2 connection over TLS that offers both protocols, as a proxy does."""

import socket
import ssl
from dataclasses import dataclass, field

import h2.config
import h2.connection
import h2.events


@dataclass
class Response:
    stream: int
    headers: dict = field(default_factory=dict)
    interim: dict | None = None
    body: bytes = b""
    is_complete: bool = False
    unsent_bytes: int = 0


class HTTP2Client:
    def __init__(self, port, ca, identity=None):
        context = ssl.create_default_context(cafile=ca)
        context.set_alpn_protocols(["http/1.1", "h2"])
        if identity:
            context.load_cert_chain(*identity)
        plain = socket.create_connection(("127.0.0.1", port), 60)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._socket = context.wrap_socket(plain, server_hostname="localhost")
        assert self._socket.selected_alpn_protocol() == "h2"
        self._http = h2.connection.H2Connection(h2.config.H2Configuration(header_encoding="utf-8"))
        self._http.initiate_connection()
        self._responses = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._socket.close()

    def begin(self, method, path, body=b"", headers=None):
        stream = self._http.get_next_available_stream_id()
        response = self._responses[stream] = Response(stream)
        head = {":method": method, ":scheme": "https", ":authority": "localhost", ":path": path}
        self._http.send_headers(stream, list((head | (headers or {})).items()), end_stream=not body)
        rest = memoryview(body)
        while rest and not response.is_complete:
            if size := min(self._http.local_flow_control_window(stream), 16384):
                self._http.send_data(stream, bytes(rest[:size]), end_stream=len(rest) <= size)
                rest = rest[size:]
            else:
                self._exchange()
        response.unsent_bytes = len(rest)
        return response

    def request(self, *arguments):
        response = self.begin(*arguments)
        self.read_until(lambda: response.is_complete)
        return response

    def cancel(self, response):
        self._http.reset_stream(response.stream)

    def read_until(self, condition):
        while not condition():
            self._exchange()

    def _exchange(self):
        self._socket.sendall(self._http.data_to_send())
        if not (data := self._socket.recv(1 << 16)):
            raise ConnectionResetError("the server closed the connection")
        for event in self._http.receive_data(data):
            match event:
                case h2.events.ResponseReceived() | h2.events.TrailersReceived():
                    self._responses[event.stream_id].headers |= dict(event.headers)
                case h2.events.InformationalResponseReceived():
                    self._responses[event.stream_id].interim = dict(event.headers)
                case h2.events.DataReceived():
                    self._responses[event.stream_id].body += event.data
                    self._http.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
                case h2.events.StreamEnded() | h2.events.StreamReset():
                    self._responses[event.stream_id].is_complete = True
