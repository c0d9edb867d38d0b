"""HTTP/1 requests to the etcd port."""

import base64
import http.client
import json
from contextlib import closing, contextmanager


def b64(text):
    return base64.b64encode(text.encode()).decode()


@contextmanager
def request(node, path, body=None, headers=None):
    """Yield the response to a POST of `body` as JSON, or to a GET if there is no body."""
    if context := node.cluster.ssl_context():
        connection = http.client.HTTPSConnection(node.etcd, timeout=60, context=context)
    else:
        connection = http.client.HTTPConnection(node.etcd, timeout=60)
    with closing(connection):
        method, data = ("GET", None) if body is None else ("POST", json.dumps(body))
        connection.request(method, path, data, headers or {})
        yield connection.getresponse()


def fetch(node, path, body=None, headers=None):
    """Return the response's status and text."""
    with request(node, path, body, headers) as response:
        return response.status, response.read().decode()
