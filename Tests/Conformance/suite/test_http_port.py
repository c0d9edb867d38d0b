"""The HTTP port: its routes, limits, TLS and shutdown."""

import http.client
import json
import signal
import socket
from contextlib import ExitStack, closing, suppress

import pytest

from harness import run, wait_until
from harness.gateway import fetch
from ports import free_port

HEALTH = b"GET /health HTTP/1.1\r\nHost: h\r\n\r\n"


def connect(node):
    return closing(http.client.HTTPConnection(node.http, timeout=30))


def send(connection, method, path, **options):
    connection.request(method, path, **options)
    response = connection.getresponse()
    return response, response.read()


def read_all(connection):
    return b"".join(iter(lambda: connection.recv(65536), b""))


@pytest.mark.parametrize(
    "path",
    ["/health", "/health?serializable=true", "/livez", "/readyz?verbose", "/readyz/non_learner", "/version"],
)
def test_probes_match_the_etcd_port(degraded, path):
    for node in degraded.running:
        status, body = node.get(path)
        assert status == 200
        assert (status, body) == tuple(fetch(node, path)[:2])


def test_one_connection_serves_methods_and_errors(degraded):
    with connect(degraded.running[0]) as connection:
        response, page = send(connection, "GET", "/metrics")
        assert response.getheader("Content-Type") == "text/plain; version=0.0.4; charset=utf-8"
        assert b"\netcd_server_has_leader 1\n" in page
        first = connection.sock
        length = len(send(connection, "GET", "/version")[1])
        response, body = send(connection, "HEAD", "/version")
        assert (response.getheader("Content-Length"), body) == (str(length), b"")
        response, body = send(connection, "DELETE", "/health")
        assert (response.status, response.getheader("Allow"), body) == (405, "GET", b"Method Not Allowed\n")
        for path in ("/unknown", "/readyz/unknown", "/v3/kv/range"):
            response, body = send(connection, "GET", path)
            assert (response.status, body) == (404, b"404 page not found\n")
        assert connection.sock is first
        assert send(connection, "GET", "/health", headers={"Cookie": "x" * 17000})[0].status == 431


def test_curl_may_ask_for_an_upgrade_to_http2(degraded):
    url = f"http://{degraded.running[0].http}/livez"
    assert run("curl", "-sS", "--http2", "-m", "30", url, url).stdout == "ok\nok\n"


def test_a_head_may_have_bare_line_feeds(degraded):
    with socket.create_connection((degraded.host, degraded.running[0].ports["http"]), 30) as connection:
        connection.sendall(b"GET /livez HTTP/1.0\n\n")
        assert read_all(connection).endswith(b"\r\n\r\nok\n")


def test_connections_are_counted_and_do_not_delay_a_shutdown(make_cluster):
    node = make_cluster(1, flags=["--log-format", "json", "--log-level", "debug"]).nodes[0]
    with ExitStack() as stack:
        connections = [stack.enter_context(connect(node)) for _ in range(5)]
        for connection in connections:
            send(connection, "GET", "/livez")
        wait_until(lambda: node.metric("martlet_connections") == 6, "five connections and the scrape's own")
        connections[0].sock.sendall(b"GET /hea")
        assert node.stop() == 0
        assert read_all(connections[1].sock) == b""
    records = [json.loads(line) for line in node.log.splitlines() if line.startswith("{")]
    assert records[-1]["msg"] == "stopped"
    assert "EventLoop" not in node.log


def test_tls_reloads_and_answers_a_half_close(make_cluster):
    cluster = make_cluster(1, secured=True, start=False)
    node, port = cluster.nodes[0], free_port()
    node.flags += ["--listen-metrics-urls", f"https://127.0.0.1:{port}"]
    node.start()

    def secure():
        plain = socket.create_connection(("127.0.0.1", port), 30)
        return cluster.ssl_context().wrap_socket(plain, server_hostname="localhost")

    def serial():
        with secure() as connection:
            connection.sendall(b"GET /livez HTTP/1.0\r\n\r\n")
            assert read_all(connection).endswith(b"\r\n\r\nok\n")
            return connection.getpeercert()["serialNumber"]

    before = serial()
    cluster.ca.issue(node.name, cluster.sans)
    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: serial() != before, "the new certificate")

    with secure() as connection:
        connection.sendall(HEALTH * 3)
        socket.socket.shutdown(connection, socket.SHUT_WR)
        assert read_all(connection).count(b"200 OK") == 3

    with socket.create_connection(("127.0.0.1", port), 30) as plain, suppress(ConnectionResetError):
        plain.sendall(HEALTH)
        assert b"200 OK" not in read_all(plain)
    wait_until(lambda: "rejected a connection" in node.log, "the failed handshake to be logged")
