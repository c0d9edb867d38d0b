"""An HTTP server on loopback that answers from a function, and can act as a CONNECT proxy."""

import json
import select
import socket
import ssl
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class MockServer(ThreadingHTTPServer):
    """`answer(request)` returns a status, and text or a JSON value. With `identity` the server uses TLS.

    For an accepted CONNECT it returns 200 and the loopback port at which the tunnel ends.
    """

    def __init__(self, answer, identity=None):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.answer, self.requests = answer, []
        self.url = f"{'https' if identity else 'http'}://127.0.0.1:{self.server_port}"
        if identity:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*identity)
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    def handle(self):
        with suppress(OSError):
            super().handle()

    def log_message(self, *_):
        pass

    def _serve(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append(self)
        status, content = self.server.answer(self)
        self.send_response(status)
        if (self.command, status) == ("CONNECT", 200):
            self.end_headers()
            return self._tunnel(content)
        body = (content if isinstance(content, str) else json.dumps(content)).encode()
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = do_POST = do_CONNECT = _serve

    def _tunnel(self, port):
        with socket.create_connection(("127.0.0.1", port)) as server:
            other = {server: self.connection, self.connection: server}
            while (ready := select.select(other, [], [], 120)[0]) and (data := ready[0].recv(1 << 16)):
                other[ready[0]].sendall(data)
