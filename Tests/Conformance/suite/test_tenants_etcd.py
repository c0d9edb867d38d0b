"""Tenants on the etcd port: identities, ACLs and quotas, with etcdctl, gRPC and the JSON gateway.

A fourth node joins the secured cluster, so that one node forwards the keyspace acme/orders. One of the
keyspace's three holders is then killed.
"""

import http.client
import json
import queue
from contextlib import closing
from types import SimpleNamespace

import grpc
import pytest

from harness import rpc, wait_until
from harness.gateway import b64, fetch
from harness.tenants import Account, Tenants

ANONYMOUS = "etcdserver: user name is empty"
DENIED = "etcdserver: permission denied"
THROTTLED = "etcdserver: too many requests"
STALE_READ = {"key": b64("k"), "serializable": True}


def gateway(account, node, path, body=None, headers=None):
    """Return the status and text of a request, with the account's certificate if it has one."""
    connection = http.client.HTTPSConnection(
        account.address("etcd", node), timeout=60, context=account.ssl_context()
    )
    with closing(connection):
        method, data = ("GET", None) if body is None else ("POST", json.dumps(body))
        connection.request(method, path, data, headers or {})
        response = connection.getresponse()
        return response.status, response.read().decode()


def statuses_while_starting(node, read):
    """Start the node, and return the HTTP statuses of `read` from its first connection until it is ready."""
    statuses = set()

    def is_ready():
        assert node.is_running, node.log
        statuses.add(read()[0])
        return node.get("/readyz")[0] == 200

    node.start(wait=False)
    wait_until(
        is_ready, f"{node} to be ready", 120, ignore=(OSError, http.client.HTTPException), interval=0.01
    )
    return statuses


def failure(call, *arguments, **fields):
    with pytest.raises(grpc.RpcError) as raised:
        call(*arguments, **fields)
    return raised.value.details()


def served(call):
    """Retry while a new keyspace elects its leader or a node applies a change."""
    return wait_until(lambda: call() or True, "the call to be served", ignore=(grpc.RpcError, AssertionError))


@pytest.fixture(scope="module")
def world(make_module_cluster):
    tenants = Tenants(make_module_cluster(3, secured=True, start=False))
    cluster, admin = tenants.cluster, tenants.admin
    served(lambda: admin.cli("cluster", "rebalance", "--pause"))
    admin.cli("keyspace", "create", "plain")
    served(lambda: admin.etcd(keyspace="plain").put(b"k", b"secret"))

    joiner = cluster.new_node()
    tenants.add_certificate_listeners(joiner)
    served(lambda: admin.cli("cluster", "add", joiner.peer))
    while_joining = statuses_while_starting(
        joiner, lambda: fetch(joiner, "/v3/kv/range", STALE_READ, {"Martlet-Keyspace": "plain"})
    )

    acme, globex = (tenants.create_tenant(name) for name in ("acme", "globex"))
    acme.cli("keyspace", "create", "orders", "--replicas", "3")
    summaries = json.loads(acme.cli("keyspace", "list", "-o", "json").stdout)
    (replicas,) = (summary["replicas"] for summary in summaries if summary["name"] == "orders")
    (origin,) = (node for node in cluster.nodes if node.name not in replicas)
    down = next(node for node in cluster.nodes if node is not origin)
    of_acme, of_globex = tenants.certificate("acme/admin"), tenants.certificate("globex/admin")
    keyspaces = [(of_acme, "orders"), (of_acme, None), (of_globex, None), (admin, "plain"), (admin, None)]

    def wait_for_writes():
        for account, keyspace in keyspaces:
            for node in cluster.running:
                with account.etcd(node, keyspace) as client:
                    served(lambda client=client: client.put(b"ready", b""))

    wait_for_writes()
    down.kill()
    wait_for_writes()
    tenants.sync()
    return SimpleNamespace(
        tenants=tenants,
        cluster=cluster,
        acme=acme,
        globex=globex,
        origin=origin,
        down=down,
        while_joining=while_joining,
    )


def test_anonymous_callers_get_nothing(world):
    assert world.while_joining <= {400, 503}
    for node in world.cluster.running:
        for keyspace in ("default", "plain", "missing"):
            assert failure(world.cluster.etcd(node, keyspace).get, b"k") == ANONYMOUS
        assert [fetch(node, path)[0] for path in ("/livez", "/version", "/metrics")] == [200, 200, 401]
    assert ANONYMOUS in world.cluster.etcdctl("get", "k", login=False, check=False).stderr
    assert gateway(world.tenants.admin, None, "/metrics")[0] == 200
    assert gateway(world.tenants.certificate("acme/admin"), None, "/metrics")[0] == 403


def test_the_identity_selects_the_tenant(world):
    world.tenants.certificate("acme/admin").etcdctl("put", "k", "of acme")
    world.globex.etcdctl("put", "k", "of globex")
    for node in world.cluster.running:
        for account, value in ((world.acme, "of acme"), (world.globex, "of globex")):
            assert account.etcdctl("get", "k", "--print-value-only", node=node).stdout.strip() == value
    for name in ("orders", "plain", "missing"):
        assert failure(world.globex.etcd(keyspace=name).get, b"k").startswith(f"martlet: no keyspace {name};")
    assert "invalid keyspace name" in failure(world.globex.etcd(keyspace="acme/orders").get, b"k")


def test_administration_is_limited_to_the_tenant(world):
    def names(account, noun):
        key = "user" if noun == "user" else "name"
        return [item[key] for item in json.loads(account.cli(noun, "list", "-o", "json").stdout)]

    assert names(world.globex, "keyspace") == ["default"]
    assert names(world.globex, "user") == ["admin"]
    assert {"acme/orders", "globex/default", "plain"} <= set(names(world.tenants.admin, "keyspace"))
    assert world.globex.cli("keyspace", "drop", "acme/orders", check=False).returncode != 0
    assert DENIED in world.acme.etcdctl("member", "remove", "1", check=False).stderr


def test_a_token_is_valid_on_every_node_until_the_password_changes(world):
    alice = world.tenants.create_user("acme/alice")
    world.tenants.allow("acme/alice", "--keyspace", "orders", "--operation", "read")
    selected = {"Martlet-Keyspace": "orders"}
    login = {"name": alice.login, "password": alice.password}
    token = json.loads(fetch(world.origin, "/v3/auth/authenticate", login, selected)[1])["token"]
    headers = selected | {"Authorization": f"Bearer {token}"}
    forwarded = world.origin.metric("martlet_forwarded_calls_total")
    for node in world.cluster.running:
        assert fetch(node, "/v3/kv/range", {"key": b64("k")}, headers)[0] == 200
        assert fetch(node, "/v3/kv/put", {"key": b64("k")}, headers)[0] == 403
    assert world.origin.metric("martlet_forwarded_calls_total") >= forwarded + 2
    world.acme.cli("user", "password", "alice", "--iterations", "4096", input="another-password\n")
    world.tenants.sync()
    for node in world.cluster.running:
        assert fetch(node, "/v3/kv/range", {"key": b64("k")}, headers)[0] == 401


def test_a_forwarded_watch_ends_with_its_acl(world):
    acl = ("--allow", "watcher", "--keyspace", "orders", "--operation", "read")
    world.acme.cli("acl", "add", *acl)
    world.tenants.sync()
    client = world.tenants.certificate("acme/watcher").etcd(world.origin, "orders")
    requests = queue.Queue()
    requests.put(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"watched")))
    try:
        responses = client.watch.Watch(iter(requests.get, None))
        assert next(responses).created
        world.acme.etcd(keyspace="orders").put(b"watched", b"1")
        assert [event.kv.value for event in next(responses).events] == [b"1"]
        world.acme.cli("acl", "remove", *acl)
        assert "permissions changed" in failure(next, responses)
    finally:
        requests.put(None)
    world.tenants.sync()
    assert failure(client.get, b"watched") == DENIED


def test_a_tenants_keyspace_has_users_of_its_own(world):
    globex = world.globex
    for step in (
        "user add root:r", "user grant-role root root", "user add bob:b", "role add shop",
        "role grant-permission shop readwrite --prefix /shop/", "user grant-role bob shop", "auth enable",
    ):  # fmt: skip
        globex.etcdctl(*step.split())
    bob = Account(world.cluster, "globex/bob", "b")
    served(lambda: bob.etcdctl("put", "/shop/a", "1"))
    assert DENIED in bob.etcdctl("get", "k", check=False).stderr
    assert globex.etcdctl("get", "/shop/a", "--print-value-only").stdout.strip() == "1"
    globex.etcdctl("auth", "disable")
    assert bob.etcdctl("get", "/shop/a", check=False).returncode != 0


def test_quotas_throttle_one_tenant(world):
    admin, account = world.tenants.admin, world.tenants.certificate("acme/admin")
    client = account.etcd(world.origin, "orders")
    lease = client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=600)).ID
    admin.cli("quota", "set", "--tenant", "acme", "write-rate=1")
    world.tenants.sync()
    # This puts the tenant in debt for minutes.
    client.put(b"large", bytes(10_000))
    assert failure(client.put, b"k", b"v") == THROTTLED
    status, text = gateway(
        account, world.origin, "/v3/kv/put", {"key": b64("k")}, {"Martlet-Keyspace": "orders"}
    )
    assert (status, json.loads(text)["message"]) == (429, THROTTLED)
    assert next(client.lease.LeaseKeepAlive(iter([rpc.LeaseKeepAliveRequest(ID=lease)]))).TTL == 600
    world.globex.etcdctl("put", "unaffected", "1")
    admin.cli("quota", "remove", "--tenant", "acme", "write-rate")

    admin.cli("quota", "set", "--tenant", "acme", "storage=1")
    world.tenants.sync()
    assert "database space exceeded" in failure(client.put, b"k", b"v")
    deleted = client.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"large"))
    assert deleted.deleted == 1
    client.kv.Compact(rpc.CompactionRequest(revision=deleted.header.revision))
    admin.cli("quota", "remove", "--tenant", "acme", "storage")
    served(lambda: client.put(b"k", b"v"))


def test_a_restarted_node_does_not_serve_by_its_old_metadata(world):
    account = world.tenants.certificate("acme/admin")
    world.tenants.admin.cli("tenant", "suspend", "acme")
    statuses = statuses_while_starting(
        world.down, lambda: gateway(account, world.down, "/v3/kv/range", STALE_READ)
    )
    assert statuses <= {403, 503}
    assert "suspended" in account.etcdctl("get", "k", node=world.down, check=False).stderr
