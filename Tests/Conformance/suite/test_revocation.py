"""Logins end on every port and node, also for the requests that are in progress."""

import http.client
import json
import os
import re
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import grpc
import pytest
import redis

from harness import cache, create_topic, wait_until
from harness.admin import AdminAPI, console_url
from harness.oidc import SigningKey, key_set, oidc_flags
from test_oidc import connect, is_served

JSON = {"Content-Type": "application/json"}
VALUE = {"value": {"data": "secret"}}


@pytest.fixture(scope="module")
def site(make_module_cluster, tmp_path_factory):
    cluster = make_module_cluster(4, secured=True, start=False)
    key = SigningKey(tmp_path_factory.mktemp("keys"), "rsa")
    (cluster.folder / "jwks.json").write_text(key_set(key))
    store = tmp_path_factory.mktemp("store")
    for node in cluster.nodes:
        node.flags += [*oidc_flags(cluster.folder / "jwks.json"), "--oidc-groups-claim", "groups"]
        node.flags += ["--backup-store", store]
    site = cache.with_cache(cluster)
    site.key, site.far, site.acme = key, cluster.nodes[1], site.create_tenant("acme")
    site.api = AdminAPI.of(site.acme)
    return site


def user_cli(site, *words):
    return json.loads(site.acme.cli("user", *words, "-o", "json", role="http-tls").stdout)


def api_with(site, node=None, **headers):
    return AdminAPI(console_url(node or site.far), site.root.ssl_context(), headers)


def acl(site, user, kind, name, change="add", **more):
    rule = {"user": user, "operation": "all", "resource_type": kind, "resource_name": name}
    assert sum(site.api.patch("acls", {change: [rule | more]}).values()) == 1
    site.sync()


def ports_of(site, user):
    return {item["protocol"] for item in site.api.get("connections", user=user)["items"]}


def test_logout_ends_only_that_session_on_every_node(site):
    login = json.dumps({"user": site.acme.login, "password": site.acme.password})
    ended, kept = (
        api_with(site).send("POST", "/api/v1/session", login, JSON)[1]["Set-Cookie"].split(";")[0]
        for _ in range(2)
    )
    for _ in range(2):
        api_with(site, Cookie=ended).delete("session")
    site.sync()
    for node in site.cluster.nodes:
        assert [api_with(site, node, Cookie=each).status("GET", "users") for each in (ended, kept)] == [
            401,
            200,
        ]


def test_a_revoked_token_ends_on_every_port(site, tmp_path):
    token, other = (site.key.token("admin", "acme", jti=each) for each in "ab")
    kafka, kept = (connect(site.cluster, each, site.far) for each in (token, other))
    resp = cache.client(site.acme, site.far, username=None, password=token)
    assert resp.ping()
    (tmp_path / "token").touch()
    empty = site.acme.cli("user", "revoke", "token", tmp_path / "token", role="http-tls", check=False)
    assert "does not contain a token" in empty.stderr
    (tmp_path / "token").write_text(token + "\n")
    revoked = user_cli(site, "revoke", "token", tmp_path / "token")["id"]
    assert revoked in [each["id"] for each in user_cli(site, "revocations")]
    site.sync()
    wait_until(lambda: not is_served(kafka), "the connection to close")
    assert is_served(kept)
    with pytest.raises(redis.RedisError):
        resp.ping()
    with pytest.raises(PermissionError, match="revoked"):
        connect(site.cluster, token)
    assert [
        api_with(site, Authorization=f"Bearer {each}").status("GET", "users")
        for each in (token, token + "==", other)
    ] == [401, 401, 200]


def test_an_etcd_token_is_revoked_by_its_id_but_not_by_another_tenant(site, name):
    user = site.create_user(f"acme/{name}")
    acl(site, name, "keyspace", "default")
    etcd = user.etcd(site.far)
    etcd.put(b"a", b"1")
    [[token]] = [each["credentials"] for each in user_cli(site, "connections", name)]
    stranger = AdminAPI.of(site.create_tenant("beta"))
    stranger.post("revocations", {"id": token})
    assert stranger.status("DELETE", "connections", tenant="acme", user=name) == 403
    site.sync()
    etcd.put(b"a", b"2")
    assert site.api.status("POST", "revocations", {"id": token[:-1]}) == 400
    user_cli(site, "revoke", "id", token)
    site.sync()
    with pytest.raises(grpc.RpcError, match="invalid auth token"):
        etcd.put(b"a", b"3")
    user.etcd(site.far).put(b"a", b"4")


def test_a_revoked_certificate_ends_on_every_port(site):
    stolen, renewed = site.certificate("acme/admin"), site.certificate("acme/admin")
    kafka, etcd, resp = stolen.raw_kafka(site.far), stolen.etcd(site.far), cache.client(stolen, site.far)
    uses = [lambda: etcd.put(b"a", b"1"), resp.ping, lambda: AdminAPI.of(stolen, site.far).get("users")]
    assert is_served(kafka) and all(use() for use in uses)
    user_cli(site, "revoke", "certificate", stolen.client_identity.cert)
    site.sync()
    assert not is_served(kafka) and not is_served(stolen.raw_kafka())
    for use in uses:
        with pytest.raises((OSError, grpc.RpcError, redis.RedisError)):
            use()
    assert is_served(renewed.raw_kafka(site.far))


def test_a_users_connections_are_listed_and_closed(site, name):
    user = site.create_user(f"acme/{name}")
    acl(site, name, "keyspace", "default")
    kafka, kept = user.raw_kafka(site.far), site.acme.raw_kafka(site.far)
    user.etcd().put(b"a", b"1")
    with cache.RawConnection.of(user, site.cluster.nodes[2]):
        assert ports_of(site, name) == {"etcd", "kafka", "resp"}
        assert len({each["node"] for each in user_cli(site, "disconnect", name)}) == 3
        wait_until(lambda: not ports_of(site, name), "the connections to close")
    assert not is_served(kafka) and is_served(kept) and is_served(user.raw_kafka())


@pytest.mark.parametrize(("loss", "status"), [("user", 401), ("password", 401), ("acl", 403)])
def test_a_slow_upload_is_checked_when_it_ends(site, name, loss, status):
    api = AdminAPI.of(site.create_user(f"acme/{name}"))
    acl(site, name, "flag-set", name)
    body = b'{"flags": {}}'
    with closing(
        http.client.HTTPSConnection(api.url.removeprefix("https://"), timeout=60, context=api.tls)
    ) as upload:
        upload.request(
            "PUT", f"/api/v1/flag-sets/{name}", body[:1], api.headers | JSON | {"Content-Length": len(body)}
        )
        wait_until(lambda: ports_of(site, name), "the upload to be admitted")
        {
            "user": lambda: site.api.delete(f"users/{name}"),
            "password": lambda: site.api.patch(f"users/{name}", {"password": "another-password"}),
            "acl": lambda: acl(site, name, "flag-set", name, "remove"),
        }[loss]()
        upload.send(body[1:])
        assert upload.getresponse().status == status
    assert site.api.status("GET", f"flag-sets/{name}") == 404


def test_a_deleted_users_tail_gets_no_later_record(site, name):
    api = AdminAPI.of(site.create_user(f"acme/{name}"))
    create_topic(site.acme, name)
    acl(site, name, "topic", name)
    with ThreadPoolExecutor() as pool:
        tail = pool.submit(api.status, "GET", f"topics/{name}/messages", order="oldest", wait_ms=30_000)
        wait_until(lambda: ports_of(site, name), "the tail to be admitted")
        site.api.delete(f"users/{name}")
        site.api.post(f"topics/{name}/messages", VALUE)
        assert tail.result() == 401


def test_acls_name_groups_and_ranges_and_a_restore_keeps_them(site, name):
    def statuses(**claims):
        token = site.key.token("carol", "acme", **claims)
        apis = [api_with(site, node, Authorization=f"Bearer {token}") for node in site.cluster.nodes]
        return {api.status("PUT", f"keyspaces/{name}/key", VALUE, key="a") for api in apis} | {
            api.status("POST", f"topics/{name}/messages", VALUE) for api in apis
        }

    # A node without a replica forwards the caller's groups.
    site.acme.cli("keyspace", "create", name, "--replicas", "3")
    create_topic(site.acme, name)
    for kind in ("keyspace", "topic"):
        site.acme.cli(
            "acl",
            "add",
            "--allow",
            "Group:dev",
            "--operation",
            "all",
            f"--{kind}",
            name,
            "--host",
            "127.0.0.0/8,::/127",
        )
        acl(site, "Group:remote", kind, name, host="192.0.2.0/24")
        acl(site, "Group:barred", kind, name, deny=True)
    assert statuses(groups=["x", "dev"]) == {200}
    for groups in (None, "remote", ["dev", "barred"]):
        assert statuses(groups=groups) == {403}
    assert statuses(groups=["dev", 1]) == {401}
    user_cli(site, "set-group", "dev", "carol")
    site.api.post("revocations", {"token": site.key.token("dave", "acme")})
    site.sync()
    assert statuses() == {200}

    root = AdminAPI.of(site.root)
    created = site.root.cli("backup", "create", role="http-tls")
    backup = re.search(r"\d{8}-\d{6}-\w{8}", created.stdout + created.stderr)[0]
    site.root.cli("backup", "restore", backup, "--tenant", "acme", "--as", "copy", role="http-tls")
    for path in ("user-groups", "revocations", "acls"):
        assert root.items(path, tenant="copy") == site.api.items(path) != []

    user_cli(site, "set-group", "dev", "--empty")
    site.sync()
    assert statuses() == {403} and user_cli(site, "groups") == []


def test_a_lagging_node_ends_the_logins_of_a_user_that_was_created_again(site, name):
    user = site.create_user(f"acme/{name}")
    kafka, resp = user.raw_kafka(site.far), cache.client(user, site.far)
    assert resp.ping()
    site.far.process.freeze()
    try:
        wait_until(lambda: site.api.status("DELETE", f"users/{name}") == 404, "the deletion")
        site.api.post("users", {"name": name, "password": "another-password"})
    finally:
        os.kill(site.far.process.pid, signal.SIGCONT)
    wait_until(lambda: not is_served(kafka), "the connection to close")
    with pytest.raises(redis.RedisError):
        wait_until(lambda: not resp.ping(), "the connection to close")
