"""Rows of test_budgets.py for the HTTP port, the cache and xDS."""

import json
import select
import socket
from contextlib import ExitStack, contextmanager, suppress

import grpc
import pytest

from harness import cache, wait_until
from harness.admin import AdminAPI
from harness.xds import ADSStream
from ports import free_port


def prepare(node):
    cache.add_listeners(node)
    node.ports["xds"] = free_port()
    node.flags += ["--xds", f"{node.cluster.host}:{node.ports['xds']}"]


def begin(stack, account, line, body=b"", length=0):
    """Send a request to the plain port, and leave its response unread."""
    connection = stack.enter_context(socket.socket())
    connection.settimeout(60)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    connection.connect((account.cluster.host, account.port("http")))
    login = AdminAPI.of(account).headers["Authorization"]
    head = f"{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: {login}\r\nContent-Length: {length}\r\n"
    connection.sendall(head.encode() + b"Content-Type: application/json\r\n\r\n" + body)
    return connection


def upload(account):
    return AdminAPI.of(account).status(
        "PUT", "keyspaces/default/key", {"value": {"data": "x" * 100_000}}, key="large"
    )


def check_http(site):
    assert upload(site.other) == 200
    assert AdminAPI.of(site.other).status("GET", "keyspaces/default/key", key="large") == 200
    assert AdminAPI.of(site.tenants.root).status("GET", "tenants") == 200


@contextmanager
def requests(site):
    tenant = site.hog.login.split("/")[0]
    with ExitStack() as stack:
        for index in range(5):
            user = site.tenants.create_user(f"{tenant}/u{index}")
            for _ in range(32):
                begin(stack, user, "POST /api/v1/topics", length=10)
        wait_until(lambda: AdminAPI.of(site.hog).status("GET", "users") == 429, "the tenant's share")
        yield lambda: check_http(site)


@contextmanager
def bodies(site):
    with ExitStack() as stack:
        for _ in range(8):
            begin(stack, site.hog, "POST /api/v1/topics", bytes(20_000), 8_000_000)
        wait_until(lambda: upload(site.hog) == 429, "the tenant's share")
        assert AdminAPI.of(site.hog).status("GET", "users") == 200
        yield lambda: check_http(site)


def register(api, subject, size):
    schema = json.dumps(
        {"type": "record", "name": subject.replace("-", "_"), "doc": "x" * size, "fields": []}
    )
    body, headers = json.dumps({"schema": schema}), {"Content-Type": "application/json"}
    return api.send("POST", f"/subjects/{subject}/versions", body, headers)[0]


@contextmanager
def responses(site):
    api = AdminAPI.of(site.hog)
    # Together they exceed what the kernel buffers.
    for index in range(12):
        wait_until(lambda index=index: register(api, f"s{index}", 500_000) == 200, "a schema")
    with ExitStack() as stack:
        assert any(b" 429" in begin(stack, site.hog, "GET /schemas").recv(12) for _ in range(8))
        yield lambda: check_http(site)


@contextmanager
def connections(site):
    with ExitStack() as stack:
        address = (site.cluster.host, site.node.ports["http"])
        idle = [stack.enter_context(socket.create_connection(address, 60)) for _ in range(900)]
        closed = select.poll()
        for connection in idle:
            closed.register(connection, select.POLLIN)
        assert closed.poll(20_000), "no connection was displaced"
        yield lambda: check_http(site)


@contextmanager
def cache_buffers(site):
    cache.settle(site.tenants)
    with ExitStack() as stack:
        clients = [
            stack.enter_context(cache.client(site.hog, single_connection_client=True)) for _ in range(10)
        ]
        # Each waits until the one before it has been disconnected.
        for client in clients:
            client.execute_command("MULTI")
            for _ in range(8):
                client.set("k", bytes(1_000_000))
        with pytest.raises(cache.UNAVAILABLE):
            clients[0].execute_command("EXEC")
        yield lambda: stack.enter_context(cache.client(site.other)).set("k", bytes(4_000_000))


@contextmanager
def xds_streams(site):
    with ExitStack() as stack:
        with suppress(grpc.RpcError):
            for _ in range(10):
                stream = stack.enter_context(ADSStream(site.hog))
                stream.names["cluster"] = ()
                stream.send("cluster", error="x" * 3_000_000)
                stream.next()
            pytest.fail("every stream was admitted")
        assert stream.failure()[0] == "RESOURCE_EXHAUSTED"
        yield lambda: stack.enter_context(ADSStream(site.other)).subscribe("cluster").next()


ROWS = {
    "http-requests": requests,
    "http-bodies": bodies,
    "http-responses": responses,
    "http-connections": connections,
    "cache-buffers": cache_buffers,
    "xds-streams": xds_streams,
}
