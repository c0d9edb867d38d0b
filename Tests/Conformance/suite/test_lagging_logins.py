"""A node that cannot tell whether its cluster has tenants serves none of their logins in `default`."""

import socket
from concurrent.futures import ThreadPoolExecutor

import grpc
import redis

from harness import cache, wait_until
from harness.admin import AdminAPI, add_http_listeners, console_url
from harness.oidc import SigningKey, key_set, oidc_flags
from harness.tenants import Account
from ports import free_port
from test_oidc import is_served


def works(use):
    try:
        return bool(use())
    except (OSError, grpc.RpcError, redis.RedisError):
        return False


def answers_after_half_close(node, certificate):
    context = node.cluster.ssl_context()
    context.load_cert_chain(*certificate)
    plain = socket.create_connection(("localhost", node.ports["etcd-mtls"]), 30)
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
    with context.wrap_socket(plain, server_hostname="localhost") as connection:
        connection.sendall(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
        socket.socket.shutdown(connection, socket.SHUT_WR)
        return connection.recv(100).startswith(b"HTTP/1.1 200")


def test_a_login_that_may_name_a_tenant_needs_a_quorum(make_cluster, tmp_path):
    key = SigningKey(tmp_path, "ec", "ES256")
    (tmp_path / "jwks.json").write_text(key_set(key))
    flags = [*oidc_flags(tmp_path / "jwks.json"), "--admin-api", "anonymous"]
    cluster = make_cluster(2, secured=True, start=False, flags=flags)
    node, other = cluster.nodes
    add_http_listeners(node)
    cache.add_listeners(node)
    for role in ("etcd", "kafka"):
        port = node.ports[f"{role}-mtls"] = free_port()
        listener = f"protocol={role},name=mtls,address=localhost:{port},client-ca-file={cluster.ca.cert}"
        node.flags += ["--listener", listener]
    other.start(wait=False)
    node.start()

    def reads(client):
        return client.get(b"a", serializable=True) is None

    def answers(api):
        return api.status("GET", "users", limit="many") == 400

    def by_certificate(file, name):
        account = Account(cluster, name, certificate=cluster.ca.issue(file, subject=f"/CN={name}"))
        return [
            lambda: reads(account.etcd(node)),
            lambda: answers(AdminAPI.of(account, node)),
            lambda: cache.client(account, node).ping(),
            lambda: is_served(account.raw_kafka(node)),
        ]

    token = key.token("alice", "acme")
    etcd = cluster.etcd(node, login=False)
    etcd.metadata.append(("token", token))
    api = AdminAPI(console_url(node), cluster.ssl_context(), {"Authorization": f"Bearer {token}"})
    ambiguous = [*by_certificate("alice", r"acme\/alice"), lambda: reads(etcd), lambda: answers(api)]
    for use in ambiguous:
        wait_until(lambda use=use: works(use), "the open cluster to serve the login")
    for file, name in [("carol", "carol"), ("dave", r"acme\/dave")]:
        assert answers_after_half_close(node, cluster.ca.issue(file, subject=f"/CN={name}")), name
    other.kill()
    with ThreadPoolExecutor(len(ambiguous)) as pool:
        assert list(pool.map(works, ambiguous)) == [False] * len(ambiguous)
    assert all(use() for use in by_certificate("bob", "bob")[:3])
