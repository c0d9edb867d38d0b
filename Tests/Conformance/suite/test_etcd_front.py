"""Keyspace selection, lease authorization, probes and half-closed connections on the etcd and HTTP ports."""

import json
import socket
import ssl
from contextlib import suppress
from pathlib import Path

import grpc
import h2.connection
import h2.events
import pytest

from harness import MARTLET, PASSWORD, USER, rpc, run, wait_until
from harness.gateway import b64, fetch, request


def create_keyspace(cluster, keyspace):
    cluster.cli("keyspace", "create", keyspace)
    headers = {"Martlet-Keyspace": keyspace}
    wait_until(
        lambda: all(fetch(node, "/readyz", headers=headers)[0] == 200 for node in cluster.running),
        "the keyspace to be ready",
    )


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    """Three secured nodes, one of them down, with the keyspace `tenant`."""
    cluster = make_module_cluster(3, secured=True, start=False)
    for node in cluster.nodes:
        node.identity = cluster.ca.issue(node.name, cluster.sans + ",DNS:*.keyspace.localhost")
    cluster.start()
    cluster.nodes[2].kill()
    for node in cluster.running:
        node.wait_ready()
    create_keyspace(cluster, "tenant")
    return cluster


@pytest.mark.parametrize(
    "headers",
    [
        {"Host": "Tenant.Keyspace.localhost"},
        {"Martlet-Keyspace": "tenant"},
        {"Grpc-Metadata-Martlet-Keyspace": "tenant"},
    ],
)
def test_gateway_writes_to_the_selected_keyspace(cluster, name, headers):
    assert fetch(cluster.nodes[1], "/v3/kv/put", {"key": b64(name), "value": b64("v")}, headers)[0] == 200
    assert cluster.etcd(keyspace="tenant").get(name.encode()) == b"v"
    assert cluster.etcd().get(name.encode()) is None


def test_discovered_endpoints_stay_in_the_keyspace(cluster):
    cluster.etcd(keyspace="tenant").put(b"mine", b"v")
    credentials = grpc.ssl_channel_credentials(Path(cluster.ca.cert).read_bytes())
    hosts = {node: f"tenant.keyspace.{node.etcd}" for node in cluster.nodes}
    expected = {node.name: [f"https://{host}"] for node, host in hosts.items()}
    for node in cluster.running:
        options = [
            ("grpc.ssl_target_name_override", hosts[node]),
            ("grpc.enable_http_proxy", 0),
            ("grpc.service_config_disable_resolution", 1),
        ]
        with grpc.secure_channel(node.etcd, credentials, options) as channel:
            members = rpc.ClusterStub(channel).MemberList(rpc.MemberListRequest(), timeout=60).members
            assert {member.name: list(member.clientURLs) for member in members} == expected
            assert rpc.KVStub(channel).Range(rpc.RangeRequest(key=b"mine"), timeout=60).count == 1
        _, text = fetch(node, "/v3/cluster/member/list", {}, {"Host": hosts[node]})
        assert {member["name"]: member["clientURLs"] for member in json.loads(text)["members"]} == expected


def test_commands_honour_the_keyspace_or_fail(single, name):
    create_keyspace(single, name)
    single.cli("bench", "kv", "--count", "3", "--keyspace", name)
    assert single.cli("bench", "kv", "--count", "3", "--keyspace", "absent", check=False).returncode == 1
    assert len(single.etcd(keyspace=name).prefix(b"bench/")) == 1
    assert single.etcd().prefix(b"bench/") == []
    assert "whole cluster" in single.cli("user", "list", "--keyspace", name, check=False).stderr
    mixed = f"{single.endpoints},a.keyspace.localhost:{single.nodes[0].ports['etcd']}"
    done = run(MARTLET, "kv", "get", "a", "--endpoints", mixed, check=False)
    assert done.returncode == 64
    assert "different keyspaces" in done.stderr


def test_lease_calls_need_a_login_and_permissions(cluster):
    root = cluster.etcd()
    root.lease.LeaseGrant(rpc.LeaseGrantRequest(ID=7, TTL=600))
    root.put(b"leased", b"", lease=7)
    for words in ("user add ann:secret", "role add app", "user grant-role ann app"):
        cluster.etcdctl(*words.split())

    def lease(*words):
        done = cluster.etcdctl("lease", *words, login=False, check=False, node=cluster.nodes[1])
        return done.stdout + done.stderr

    renew, ann = ("keep-alive", "--once", "7"), "--user=ann:secret"
    assert "user name is empty" in fetch(cluster.nodes[0], "/v3/lease/keepalive", {"ID": 7})[1]
    assert "permission denied" in lease("list", ann)
    cluster.etcdctl("role", "grant-permission", "app", "read", "leased")
    assert "found 1 leases" in lease("list", ann)
    assert "permission denied" in lease(*renew, ann)
    cluster.etcdctl("role", "grant-permission", "app", "write", "leased")
    assert "TTL(600)" in lease(*renew, ann)


def test_token_metadata_takes_precedence_over_authorization(cluster):
    headers = {"Grpc-Metadata-Token": cluster.etcd().login(USER, PASSWORD), "Authorization": "Basic cHJveHk="}
    assert fetch(cluster.nodes[0], "/v3/kv/range", {"key": b64("a")}, headers)[0] == 200


@pytest.mark.long
def test_probes_and_hasleader_without_a_quorum(make_cluster):
    node, other = make_cluster(2).nodes
    headers = {"Grpc-Metadata-Hasleader": "true"}
    with request(node, "/v3/watch", {"create_request": {"key": b64("a")}}, headers) as watch:
        assert json.loads(watch.readline())["result"]["created"]
        other.kill()
        wait_until(lambda: "RAFT NO LEADER" in node.get("/health")[1], "the leader to be lost")
        assert json.loads(watch.readline())["error"]["message"] == "etcdserver: no leader"
    read = {"key": b64("a"), "serializable": True}
    assert fetch(node, "/v3/kv/range", read)[0] == 200
    assert fetch(node, "/v3/kv/range", read, headers)[0] == 503
    for path in ("/health?serializable=true", "/livez", "/readyz?exclude=linearizable_read"):
        assert node.get(path)[0] == fetch(node, path)[0] == 200, path
    assert node.get("/readyz")[0] == 503
    assert node.metric('etcd_server_healthcheck{name="linearizable_read",type="readyz"}') == 0


def half_close(node, port, data, ending="fin"):
    """Send `data` and the end of input together; return everything received until the node closes."""
    with socket.create_connection((node.cluster.host, node.ports[port]), 60) as connection:
        incoming, outgoing, tls = ssl.MemoryBIO(), ssl.MemoryBIO(), None
        if port == "etcd" and node.cluster.secured:
            tls = node.cluster.ssl_context().wrap_bio(incoming, outgoing, server_hostname="localhost")
            while not tls.version():
                try:
                    tls.do_handshake()
                except ssl.SSLWantReadError:
                    connection.sendall(outgoing.read())
                    assert incoming.write(connection.recv(65536))
            tls.write(data)
            if "notify" in ending:
                with suppress(ssl.SSLWantReadError):
                    tls.unwrap()
            data = outgoing.read()
        connection.sendall(data, socket.MSG_MORE if "fin" in ending else 0)
        if "fin" in ending:
            connection.shutdown(socket.SHUT_WR)
        received = b"".join(iter(lambda: connection.recv(65536), b""))
    if not tls:
        return received
    incoming.write(received)
    plain = bytearray()
    with suppress(ssl.SSLZeroReturnError):
        while part := tls.read(65536):
            plain += part
    return bytes(plain)


@pytest.fixture(
    params=[("single", "fin"), ("cluster", "fin"), ("cluster", "notify"), ("cluster", "notify+fin")],
    ids="-".join,
)
def closing_client(request):
    """A node, a token for it, and how the client ends its input: TCP FIN, TLS close_notify or both."""
    cluster = request.getfixturevalue(request.param[0])
    token = cluster.etcd().login(USER, PASSWORD) if cluster.secured else "none"
    return cluster.nodes[0], token, request.param[1]


def test_half_closed_probes_are_answered(cluster):
    node = cluster.nodes[0]
    assert half_close(node, "http", b"GET /health HTTP/1.1\r\nHost: h\r\n\r\n" * 3).count(b"200 OK") == 3
    assert half_close(node, "http", b"GET /hea").startswith(b"HTTP/1.1 400")
    assert half_close(node, "http", b"") == half_close(node, "etcd", b"") == b""


def test_half_closed_gateway_calls_are_answered(closing_client, name):
    node, token, ending = closing_client

    def post(path, **fields):
        body = json.dumps(fields)
        head = f"POST /v3/{path} HTTP/1.1\r\nHost: h\r\nAuthorization: {token}\r\n"
        return f"{head}Content-Length: {len(body)}\r\n\r\n{body}".encode()

    key, value = b64(name), b64("v" * 100_000)
    data = post("kv/put", key=key, value=value) + post("kv/range", key=key) * 3
    received = half_close(node, "etcd", data + post("watch", create_request={"key": key}), ending)
    assert received.count(value.encode()) == 3
    assert b"context canceled" in received[-200:]


def test_half_closed_grpc_calls_are_answered(closing_client, name):
    node, token, ending = closing_client
    client = h2.connection.H2Connection()
    client.initiate_connection()
    head = {":method": "POST", ":scheme": "http", ":authority": "h", ":path": "/etcdserverpb.KV/Put"}
    client.send_headers(1, [*head.items(), ("content-type", "application/grpc"), ("token", token)])
    message = rpc.PutRequest(key=name.encode(), value=b"v").SerializeToString()
    client.send_data(1, len(message).to_bytes(5, "big") + message, end_stream=True)
    events = client.receive_data(half_close(node, "etcd", client.data_to_send(), ending))
    trailers = [dict(event.headers) for event in events if isinstance(event, h2.events.TrailersReceived)]
    assert [one[b"grpc-status"] for one in trailers] == [b"0"]
    assert node.cluster.etcd().get(name.encode()) == b"v"
