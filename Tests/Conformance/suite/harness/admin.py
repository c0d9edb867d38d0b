"""A client of the admin API, and a secured cluster that serves it with TLS.

tenants = with_admin_api(make_module_cluster(3, secured=True, start=False)).degrade()
api = AdminAPI.of(tenants.root)
api.post("topics", {"name": "orders"})
api.get("topics", search="ord")["items"]
"""

import base64
import http.client
import json
from contextlib import closing
from urllib.parse import quote, urlencode, urlsplit

from ports import free_port

from .tenants import Tenants


def add_http_listeners(node):
    cluster = node.cluster
    for role, security in (("http-tls", "tls=on"), ("http-mtls", f"client-ca-file={cluster.ca.cert}")):
        port = node.ports[role] = free_port()
        node.flags += ["--listener", f"protocol=http,name={role},address={cluster.host}:{port},{security}"]


def with_admin_api(cluster):
    """Start a stopped, secured cluster with the ports `http-tls` and `http-mtls`. Returns its `Tenants`."""
    for node in cluster.nodes:
        add_http_listeners(node)
    return Tenants(cluster)


def console_url(node):
    """The root of a node's TLS port that takes passwords and tokens."""
    return f"https://{node.cluster.host}:{node.ports['http-tls']}"


def segment(name):
    """A name as one segment of a path."""
    return quote(name, safe="")


def basic(user, password):
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


class APIError(Exception):
    def __init__(self, status, body):
        super().__init__(f"{status} {body}")
        self.status, self.body = status, body


class AdminAPI:
    """`get`, `post` and the others return the JSON body, and raise APIError unless the status is 2xx."""

    def __init__(self, url, tls=None, headers=None):
        self.url, self.tls, self.headers = url, tls, headers or {}

    @classmethod
    def of(cls, account, node=None):
        """A client for one of `Tenants`' accounts."""
        node = node or account.cluster.running[0]
        if account.client_identity:
            return cls(f"https://{node.cluster.host}:{node.ports['http-mtls']}", account.ssl_context())
        headers = {"Authorization": basic(account.login, account.password)}
        return cls(console_url(node), account.ssl_context(), headers)

    def send(self, method, target, body=None, headers=None):
        """Return the status, headers and bytes of the response to a request for any path."""
        address = urlsplit(self.url).netloc
        if self.tls:
            connection = http.client.HTTPSConnection(address, timeout=90, context=self.tls)
        else:
            connection = http.client.HTTPConnection(address, timeout=90)
        with closing(connection):
            connection.request(method, target, body, self.headers | (headers or {}))
            response = connection.getresponse()
            return response.status, response.headers, response.read()

    def call(self, method, path, body=None, **query):
        query = {name: value for name, value in query.items() if value is not None}
        target = f"/api/v1/{path}" + (f"?{urlencode(query)}" if query else "")
        if body is None:
            status, _, data = self.send(method, target)
        else:
            status, _, data = self.send(
                method, target, json.dumps(body), {"Content-Type": "application/json"}
            )
        value = json.loads(data) if data else None
        if status >= 300:
            raise APIError(status, value)
        return value

    def get(self, path, **query):
        return self.call("GET", path, **query)

    def post(self, path, body, **query):
        return self.call("POST", path, body, **query)

    def put(self, path, body, **query):
        return self.call("PUT", path, body, **query)

    def patch(self, path, body, **query):
        return self.call("PATCH", path, body, **query)

    def delete(self, path, **query):
        return self.call("DELETE", path, **query)

    def status(self, method, path, body=None, **query):
        """The status of a request that is expected to fail, or 200 if it succeeds."""
        try:
            self.call(method, path, body, **query)
        except APIError as error:
            return error.status
        return 200

    def pages(self, path, **query):
        """All pages of a list."""
        pages = [self.get(path, **query)]
        while cursor := pages[-1].get("next_cursor"):
            assert len(pages) < 1000, f"{path} has no last page"
            pages.append(self.get(path, **query, cursor=cursor))
        return pages

    def items(self, path, **query):
        return [item for page in self.pages(path, **query) for item in page["items"]]
