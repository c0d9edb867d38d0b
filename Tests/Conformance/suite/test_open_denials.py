"""Deny rules hold on the etcd port and in the admin API of a cluster that requires no login."""

from contextlib import contextmanager

import grpc
import pytest

from harness import rpc, wait_until
from harness.admin import AdminAPI


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    """A keyspace has three replicas, so one node forwards its calls."""
    return make_module_cluster(4, flags=["--admin-api", "anonymous"])


@pytest.fixture(scope="module")
def api(cluster):
    return AdminAPI(f"http://{cluster.nodes[0].http}")


@contextmanager
def denying(cluster, *rule):
    def change(*words):
        cluster.cli("acl", *words, "--deny", *rule)
        # A node lists the rules once it has all completed changes.
        for node in cluster.nodes:
            cluster.cli("acl", "list", node=node)

    change("add")
    try:
        yield
    finally:
        change("remove", "--yes")


def is_denied(call, *arguments, **options):
    try:
        call(*arguments, **options)
    except grpc.RpcError as error:
        assert error.code() == grpc.StatusCode.PERMISSION_DENIED, error
        return True
    return False


def new_keyspace(cluster, name):
    """A client for each node."""
    cluster.cli("keyspace", "create", name)
    clients = [cluster.etcd(node, name) for node in cluster.nodes]
    for client in clients:
        wait_until(lambda client=client: client.put(b"k", b"v"), "the keyspace", ignore=grpc.RpcError)
    return clients


@pytest.mark.parametrize(("user", "host"), [("*", "*"), ("ANONYMOUS", "127.0.0.0/8")])
def test_a_rule_on_a_keyspace_holds_for_anonymous_callers(cluster, api, name, user, host):
    clients = new_keyspace(cluster, name)
    request = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"k"))
    watches = [client.watch.Watch(iter([request])) for client in clients]
    assert all(next(watch).created for watch in watches)
    read = rpc.TxnRequest(success=[rpc.RequestOp(request_range=rpc.RangeRequest(key=b"k"))])
    with denying(cluster, user, "--host", host, "--operation", "read,delete", "--keyspace", name):
        for client, watch in zip(clients, watches, strict=True):
            client.put(b"k", b"secret")
            assert is_denied(client.get, b"k") and is_denied(client.kv.Txn, read)
            assert is_denied(client.put, b"k", b"v", prev_kv=True)
            with pytest.raises(grpc.RpcError):
                next(watch)
        assert api.status("GET", f"keyspaces/{name}/keys") == 403
        assert api.status("DELETE", f"keyspaces/{name}") == 403
        assert cluster.cli("keyspace", "drop", name, "--yes", check=False).returncode == 77
        assert api.status("GET", "keyspaces/default/keys") == 200
    with denying(cluster, user, "--host", "192.0.2.1", "--operation", "all", "--keyspace", name):
        assert {client.get(b"k") for client in clients} == {b"secret"}


def test_a_keyspaces_own_users_are_bound_unless_the_rule_is_for_anonymous_callers(cluster, name):
    clients = new_keyspace(cluster, name)
    auth = clients[0].auth
    auth.UserAdd(rpc.AuthUserAddRequest(name="root", password="secret"))
    auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user="root", role="root"))
    auth.AuthEnable(rpc.AuthEnableRequest())
    for client in clients:
        wait_until(lambda client=client: client.login("root", "secret"), "a token", ignore=grpc.RpcError)
    for user in ("*", "ANONYMOUS"):
        with denying(cluster, user, "--operation", "read", "--keyspace", name):
            assert {is_denied(client.get, b"k") for client in clients} == {user == "*"}


@pytest.mark.parametrize(
    ("kind", "keyspace", "method", "path", "body"),
    [
        ("subject", "schemas", "POST", "subjects/{}/versions", {"schema": '"int"'}),
        ("flag-set", "flags", "PUT", "flag-sets/{}", {"flags": {}}),
        ("service", "services", "PUT", "services/{}/instances/i", {"address": "::1", "port": 80}),
    ],
)
def test_a_services_keyspace_is_no_way_around_its_rules(cluster, api, kind, keyspace, method, path, body):
    api.call(method, path.format("closed"), body)
    with denying(cluster, "*", "--operation", "all", f"--{kind}", "closed"):
        for node in cluster.nodes:
            own = AdminAPI(f"http://{node.http}")
            assert [own.status(method, path.format(each), body) for each in ("closed", node.name)] == [
                403,
                200,
            ]
            assert own.status("GET", f"keyspaces/__martlet_{keyspace}/keys") == 403
            assert is_denied(cluster.etcd(node, f"__martlet_{keyspace}").prefix, b"\1")


def test_the_trash_is_no_way_around_a_rule(cluster, api):
    for topic in ("live", "trashed"):
        api.post("topics", {"name": topic})
        api.delete(f"topics/{topic}")
    api.post("topics", {"name": "live"})
    for topic, option in (("live", "--rename-existing"), ("trashed", "--as")):
        [item] = [each for each in api.items("trash") if each["name"] == topic]
        with denying(cluster, "*", "--operation", "read", "--topic", topic):
            assert cluster.cli("trash", "restore", topic, option, "moved", "--yes", check=False).returncode
            assert item["id"] not in [each["id"] for each in api.items("trash")]
    assert api.status("GET", "topics/moved") == 404
    cluster.cli("trash", "restore", "trashed", "--as", "moved")


def test_a_rule_on_the_cluster_holds_and_can_be_removed(cluster, api):
    with denying(cluster, "*", "--operation", "all", "--keyspace", "*"):
        with denying(cluster, "*", "--operation", "all", "--cluster"):
            for line in (
                "user list",
                "user create ann",
                "cluster health",
                "acl add --allow a --producer --topic t",
            ):
                assert cluster.cli(*line.split(), input="password\n", check=False).returncode == 77, line
            assert api.status("GET", "users") == 403
            assert api.status("POST", "users", {"name": "ann", "password": "password"}) == 403
            assert len(api.items("acls")) == 2
        cluster.cli("user", "list")
