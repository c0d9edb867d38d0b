"""Deletions, password changes and deny rules hold for every kind of login on every front."""

import base64
import json
import time

import grpc
import pytest
import redis
from kafka.protocol.metadata import MetadataRequest
from kafka.protocol.sasl import SaslAuthenticateRequest, SaslHandshakeRequest

from harness import EtcdClient, Identity, RawKafka, cache, create_topic, rpc, run, wait_until
from harness.admin import AdminAPI, console_url
from harness.oidc import SigningKey, key_set, oidc_flags
from harness.tenants import Account
from test_oidc import log_in

JSON = {"Content-Type": "application/json"}
FAILURES = (OSError, grpc.RpcError, redis.RedisError)
TYPES = ("keyspace", "topic", "cache-key", "subject", "flag-set", "service")
ROUTES = {
    "keys": ("GET", "/api/v1/keyspaces/default/keys"),
    "records": ("GET", "/api/v1/topics/t/messages"),
    "cache API": ("GET", "/api/v1/cache/key?key=k"),
    "SQL": ("POST", "/api/v1/query", json.dumps({"sql": "SELECT * FROM t"})),
    "schemas": ("GET", "/subjects/s/versions"),
    "flags": ("GET", "/api/v1/flag-sets/f"),
    "discovery": ("GET", "/api/v1/services/s"),
}


@pytest.fixture(scope="module")
def site(make_module_cluster, tmp_path_factory):
    cluster = make_module_cluster(3, secured=True, start=False)
    key = SigningKey(tmp_path_factory.mktemp("keys"), "rsa")
    (cluster.folder / "jwks.json").write_text(key_set(key))
    for node in cluster.nodes:
        node.flags += oidc_flags(cluster.folder / "jwks.json")
    site = cache.with_cache(cluster).degrade()
    cache.settle(site)
    site.key, site.node, site.api = key, cluster.running[1], AdminAPI.of(site.admin)
    site.acme = fill(site, "acme")
    return site


def fill(site, tenant):
    """Create a tenant with one resource of each type, which all its users may use."""
    admin = site.create_tenant(tenant)
    api = AdminAPI.of(admin)
    create_topic(admin, "t")
    api.put("cache/key", {"value": {"data": "v"}}, key="k")
    api.post("subjects/s/versions", {"schema": '"int"'})
    api.put("flag-sets/f", {"flags": {}})
    api.put("services/s/instances/i", {"address": "::1", "port": 80, "ttl_seconds": 600, "session": "x"})
    change(site, tenant, "add", rules("*"))
    return admin


def rules(user, **more):
    return [
        {"user": user, "operation": "all", "resource_type": each, "resource_name": "*"} | more
        for each in TYPES
    ]


def change(site, tenant, action, acls):
    site.api.patch("acls", {action: acls}, tenant=tenant)
    site.sync()


def attempt(use):
    try:
        return bool(use())
    except FAILURES:
        return False


def http_uses(api):
    return {
        name: lambda route=route: api.send(*route[:2], *route[2:] or [None], JSON)[0] == 200
        for name, route in ROUTES.items()
    }


def etcd_uses(site, account, token=None):
    address = account.address("etcd", site.node)

    def connect():
        client = EtcdClient(address, account.ca.cert, account.client_identity)
        client.metadata += [("token", token)] if token else []
        return site.cluster._resources.enter_context(client)

    gateway = AdminAPI(f"https://{address}", account.ssl_context(), {"Authorization": token} if token else {})
    body, client = json.dumps({"key": base64.b64encode(b"k").decode()}), connect()
    return {
        "etcd, open": lambda: client.kv.Range(rpc.RangeRequest(key=b"k")),
        "etcd, new": lambda: connect().put(b"k", b"v"),
        "gateway": lambda: gateway.send("POST", "/v3/kv/range", body, JSON)[0] == 200,
    }


def kafka_uses(site, account, login, name="kafka"):
    def connect():
        connection = RawKafka(site.cluster.host, account.port("kafka", site.node), account.ssl_context())
        login(site.cluster._resources.enter_context(connection))
        return connection

    def sees_topic(connection):
        return connection.call(MetadataRequest(version=4, topics=None)).topics

    opened = connect()
    return {f"{name}, open": lambda: sees_topic(opened), f"{name}, new": lambda: sees_topic(connect())}


def redis_uses(site, account, **options):
    def connect(**more):
        return cache.client(account, site.node, **options, **more)

    opened = connect(single_connection_client=True)
    return {"redis, open": lambda: opened.get("k"), "redis, new": lambda: connect().get("k")}


def by_password(site, account):
    def plain(connection):
        connection.call(SaslHandshakeRequest(version=1, mechanism="PLAIN"))
        message = f"\0{account.login}\0{account.password}".encode()
        connection.call(SaslAuthenticateRequest(version=1, auth_bytes=message))

    api = AdminAPI.of(account, site.node)
    login = json.dumps({"user": account.login, "password": account.password})
    cookie = api.send("POST", "/api/v1/session", login, JSON)[1]["Set-Cookie"].split(";")[0]
    session = http_uses(AdminAPI(api.url, api.tls, {"Cookie": cookie}))
    return (
        etcd_uses(site, account, dict(account.etcd(site.node).metadata)["token"])
        | kafka_uses(site, account, lambda each: each.login(account.login, account.password), "SCRAM")
        | kafka_uses(site, account, plain, "PLAIN")
        | redis_uses(site, account)
        | http_uses(api)
        | {f"console {name}": use for name, use in session.items()}
    )


def by_certificate(site, account):
    return (
        etcd_uses(site, account)
        | kafka_uses(site, account, lambda _: None)
        | redis_uses(site, account)
        | http_uses(AdminAPI.of(account, site.node))
    )


def by_token(site, login):
    tenant, user = login.split("/")
    token, account = site.key.token(user, tenant, iat=time.time()), Account(site.cluster, login)
    api = AdminAPI(console_url(site.node), account.ssl_context(), {"Authorization": f"Bearer {token}"})
    return (
        etcd_uses(site, account, token)
        | kafka_uses(site, account, lambda each: log_in(each, token))
        | redis_uses(site, account, username=None, password=token)
        | http_uses(api)
    )


def issue(site, login, folder):
    """A certificate from `martlet certs`, whose validity is backdated."""
    folder.mkdir()
    for suffix, source in (("pem", site.cluster.ca.cert), ("key", site.cluster.ca.key)):
        run("cp", source, folder / f"client-ca.{suffix}")
    run(site.cluster.binary, "certs", "issue", "--dir", folder, "--client", login)
    files = (str(next((folder / "clients").rglob(f"*.{suffix}"))) for suffix in ("pem", "key"))
    return Account(site.cluster, login, certificate=Identity(*files))


def logins(site, account, certificate):
    """Every use of every kind of login, after checking that each is served."""

    def log_in_everywhere():
        kinds = {
            "password": by_password(site, account),
            "certificate": by_certificate(site, certificate),
            "token": by_token(site, account.login),
        }
        uses = {(kind, name): use for kind, each in kinds.items() for name, use in each.items()}
        assert uses.keys() - served(uses) == set()
        return uses

    # The failed logins of an earlier user of this name are throttled for a moment.
    return wait_until(log_in_everywhere, "the logins", interval=2, ignore=Exception)


def served(uses):
    return {name for name, use in uses.items() if attempt(use)}


def watch(account, node):
    request = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"watched"))
    events = account.etcd(node).watch.Watch(iter([request]))
    assert next(events).created
    return events


def test_a_deleted_user_has_no_access_and_leaves_none_to_its_successor(site, name, tmp_path):
    login, api = f"acme/{name}", AdminAPI.of(site.acme)
    user, certificate = site.create_user(login), site.certificate(login)
    change(site, "acme", "add", rules(name))
    api.put("user-groups/staff", {"members": [name, "ann"]})
    site.admin.cli("tenant", "update", "acme", "--admin", "admin", "--admin", name)
    old = logins(site, user, certificate)
    old |= by_certificate(site, issue(site, login, tmp_path / "old"))
    watches = [watch(each, site.node) for each in (user, certificate)]

    api.delete(f"users/{name}")
    site.sync()
    site.acme.etcd().put(b"watched", b"secret")
    assert served(old) == set()
    assert not any(attempt(lambda each=each: next(each).events) for each in watches)
    renewed = AdminAPI.of(issue(site, login, tmp_path / "renewed"), site.node)
    assert served(http_uses(renewed)) == set()
    assert {each["user"] for each in api.items("acls")} == {"*"}
    assert [each["members"] for each in api.items("user-groups")] == [["ann"]]

    successor = site.create_user(login)
    logins(site, successor, issue(site, login, tmp_path / "new"))
    assert served(old) == set()
    assert AdminAPI.of(successor).status("GET", "acls") == 403


def test_a_user_without_a_password_can_be_deleted(site, name):
    change(site, "acme", "add", rules(name))
    uses = by_certificate(site, site.certificate(f"acme/{name}"))
    site.admin.cli("user", "delete", f"acme/{name}", "--dry-run")
    assert served(uses) == uses.keys()
    site.acme.cli("user", "delete", name)
    site.sync()
    assert served(uses) == set()


def test_a_dry_run_finds_a_user_that_is_only_a_groups_member(site, name):
    assert "add a deny rule" in site.acme.cli("user", "delete", name, "--dry-run", check=False).stderr
    api = AdminAPI.of(site.acme)
    api.put(f"user-groups/{name}", {"members": [name]})
    for account, user in ((site.acme, name), (site.admin, f"acme/{name}")):
        assert "would delete" in account.cli("user", "delete", user, "--dry-run").stdout
    assert {"name": name, "members": [name]} in api.items("user-groups")
    site.acme.cli("user", "delete", name, "--yes")


def test_a_new_password_ends_only_what_used_the_old_one(site, name):
    user = site.create_user(f"acme/{name}")
    uses = logins(site, user, site.certificate(user.login))
    site.admin.cli("user", "password", user.login, input="another-password\n")
    site.sync()
    assert served(uses) == {each for each in uses if each[0] != "password"}


def test_a_deleted_tenants_logins_return_only_with_the_tenant(site, tmp_path):
    admin, certificate = fill(site, "gone"), site.certificate("gone/admin")
    old = logins(site, admin, certificate)
    site.api.delete("tenants/gone")
    site.sync()
    assert served(old) == set()
    site.admin.cli("trash", "restore", "gone")
    wait_until(lambda: attempt(old["certificate", "etcd, new"]), "the restored tenant")

    site.api.delete("tenants/gone")
    site.admin.cli("trash", "purge", "gone", "--yes")
    logins(site, fill(site, "gone"), issue(site, "gone/admin", tmp_path / "new"))
    assert served(old) == set()


@pytest.mark.parametrize(("user", "principal"), [("bob", "bob"), ("admin", "*")])
def test_a_deny_rule_holds_on_every_front(site, user, principal):
    account = site.acme if user == "admin" else site.create_user(f"acme/{user}")
    uses = logins(site, account, site.certificate(account.login))
    change(site, "acme", "add", rules(principal, deny=True))
    try:
        assert served(uses) == set()
        for keyspace in ("__martlet_schemas", "__martlet_flags", "__martlet_services"):
            assert not attempt(lambda keyspace=keyspace: account.etcd(keyspace=keyspace).prefix(b"\1") or 1)
    finally:
        AdminAPI.of(site.acme).patch("acls", {"remove": rules(principal, deny=True)})
        site.sync()


def test_a_deny_rule_wins_over_the_right_to_create_in_the_cluster(site, name):
    api = AdminAPI.of(site.create_user(f"acme/{name}"))
    denials = [each | {"operation": "create", "resource_name": "no"} for each in rules(name, deny=True)[:2]]
    change(site, "acme", "add", [{"user": name, "operation": "create", "resource_type": "cluster"}, *denials])
    assert [api.status("POST", path, {"name": "no"}) for path in ("topics", "keyspaces")] == [403, 403]
    api.post("keyspaces", {"name": "yes"})


def test_a_deny_rule_holds_for_a_keyspaces_own_users(site):
    site.acme.cli("keyspace", "create", "own")
    auth = site.acme.etcd(keyspace="own").auth
    auth.UserAdd(rpc.AuthUserAddRequest(name="root", password="secret"))
    auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user="root", role="root"))
    auth.AuthEnable(rpc.AuthEnableRequest())
    accounts = Account(site.cluster, "acme/root", "secret"), site.certificate("acme/root")
    clients = [each.etcd(site.node, "own") for each in accounts]
    denial = {"user": "root", "operation": "read", "resource_type": "keyspace", "resource_name": "own"}
    change(site, "acme", "add", [denial | {"deny": True}])
    for client in clients:
        client.put(b"k", b"v")
        assert not attempt(lambda client=client: client.get(b"k"))
        assert not attempt(lambda client=client: client.put(b"k", b"v", prev_kv=True))


def test_a_deny_rule_on_cache_keys_leaves_admins_the_prefixes(site):
    api = AdminAPI.of(site.acme)
    rule = {"user": "*", "resource_type": "cache-key", "resource_name": "frozen", "deny": True}
    write, read = ([rule | {"operation": each}] for each in ("write", "read"))
    change(site, "acme", "add", write + read)
    api.put("cache/prefix", {"mode": "durable", "partitions": 1}, prefix="d:")
    assert api.status("DELETE", "cache/prefix", prefix="d:", accept="durable-data") == 403
    change(site, "acme", "remove", write)
    api.delete("cache/prefix", prefix="d:", accept="durable-data")
    change(site, "acme", "remove", read)


def test_a_deny_rule_that_would_not_hold_is_rejected(site, single):
    for resource in ("--keyspace k", "--subject s", "--flag-set f", "--service s", "--cluster"):
        done = single.cli("acl", "add", "--deny", "bob", "--operation", "all", *resource.split(), check=False)
        assert done.returncode and "cluster secure" in done.stderr
    done = site.acme.cli("acl", "add", "--deny", "*", "--operation", "alter", "--cluster", check=False)
    assert done.returncode and "cannot restrict the admin" in done.stderr
