"""A reverse proxy that terminates TLS and serves a node's HTTP port under a path."""

import http.client
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler

from .mock_http import MockServer


class PathProxy(MockServer):
    """It removes `prefix` from each request and adds `headers`. Responses pass unchanged."""

    request_queue_size = 64

    def __init__(self, upstream, prefix, identity):
        super().__init__(None, identity)
        self.RequestHandlerClass = _Handler
        self.upstream, self.prefix, self.headers = upstream, prefix, {}


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        with suppress(OSError):
            super().handle()

    def log_message(self, *_):
        pass

    def _forward(self):
        if not self.path.startswith(self.server.prefix):
            return self.send_error(404)
        target = self.path.removeprefix(self.server.prefix) or "/"
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with closing(http.client.HTTPConnection(self.server.upstream, timeout=90)) as connection:
            connection.request(self.command, target, body or None, dict(self.headers) | self.server.headers)
            response = connection.getresponse()
            self.send_response_only(response.status)
            for header in response.getheaders():
                self.send_header(*header)
            self.end_headers()
            self.wfile.write(response.read())

    do_GET = do_POST = do_DELETE = _forward
