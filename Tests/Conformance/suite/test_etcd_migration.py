"""Snapshots of real etcd, restored offline and imported into a running cluster."""

import hashlib
import json
import shutil
from types import SimpleNamespace

import grpc
import pytest

from fixtures import etcd_snapshots
from harness.cluster import MARTLET, PASSWORD, USER
from harness.etcd import rpc
from harness.kubernetes import KUBE_APISERVER, APIServer
from harness.real_etcd import ALICE_PASSWORD, RealEtcd, describe
from harness.runbook import Runbook
from harness.system import run, wait_until

GUIDE = "docs/operations/migrate.md"


@pytest.fixture(scope="module")
def saved(tmp_path_factory):
    """A snapshot of etcd 3.5 that takes several chunks, its description, and the member's own database."""
    folder = tmp_path_factory.mktemp("etcd")
    with RealEtcd(folder) as etcd:
        expected = etcd.populate_and_save(folder / "etcd.db", large_bytes=600_000)
        etcd.stop()
    return SimpleNamespace(path=folder / "etcd.db", expected=expected, database=etcd.data / "member/snap/db")


@pytest.fixture(scope="module")
def acme(tenants):
    return tenants.create_tenant("acme")


def restore(node, path, *flags, **options):
    words = ["snapshot", "restore", path, "--data-dir", node.data, "--name", node.name, *node.membership]
    return run(MARTLET, *words, *flags, **options)


def status(path):
    return json.loads(run(MARTLET, "snapshot", "status", path, "--output", "json").stdout)


def listed(account):
    return {row["name"]: row for row in json.loads(account.cli("keyspace", "list", "-o", "json").stdout)}


def eventually(call):
    return wait_until(call, "a response", ignore=grpc.RpcError)


def rejection(call):
    with pytest.raises(grpc.RpcError) as caught:
        call()
    return caught.value.details()


def check_logins(client, prefix=""):
    eventually(lambda: client.login(prefix + "alice", ALICE_PASSWORD))
    client.prefix(b"key/1")
    assert "permission denied" in rejection(lambda: client.get(b"key/2"))
    for user, password in (("alice", PASSWORD), ("certified", ""), ("nobody", ALICE_PASSWORD)):
        assert "authentication failed" in rejection(lambda u=user, p=password: client.login(prefix + u, p))


def first_watch_response(client, revision):
    create = rpc.WatchCreateRequest(key=b"\0", range_end=b"\0", start_revision=revision)
    stream = client.watch.Watch(iter([rpc.WatchRequest(create_request=create)]))
    response = next(each for each in stream if each.events or each.canceled)
    stream.cancel()
    return response


@pytest.mark.parametrize("version", [*etcd_snapshots.VERSIONS, "live"])
def test_a_restore_keeps_revisions_leases_users_and_the_hash(version, saved, make_cluster, tmp_path):
    path, expected = (
        (saved.path, saved.expected) if version == "live" else etcd_snapshots.unpack(version, tmp_path)
    )
    summary = status(path)
    assert all(summary[name] == expected[name] for name in ("hash", "revision", "compacted", "keys"))
    cluster = make_cluster(1, start=False)
    assert "authentication is enabled" in restore(cluster.nodes[0], path, "--keep-revisions").stderr
    client = cluster.start().etcd()
    assert "user name is empty" in rejection(lambda: client.get(b"key/1"))
    check_logins(client)
    client.login(USER, PASSWORD)
    assert describe(client) == expected
    assert first_watch_response(client, expected["compacted"] - 1).compact_revision == expected["compacted"]
    assert client.put(b"next", b"").header.revision == expected["revision"] + 1


def test_a_restore_with_the_options_of_etcdutl_tells_watchers_to_list_again(saved, make_cluster):
    cluster = make_cluster(1, start=False)
    node = cluster.nodes[0]
    for flags in (["--bump-revision=1000", "--keep-revisions"], ["--bump-revision=-1", "--mark-compacted"]):
        assert "--bump-revision" in restore(node, saved.path, *flags, check=False).stderr
        assert not node.data.exists()
    restore(node, saved.path, f"--bump-revision={10**15}", "--mark-compacted")
    client = cluster.start().etcd()
    eventually(lambda: client.login(USER, PASSWORD))
    found = describe(client)
    assert (bumped := found["revision"]) == found["compacted"] > 10**15
    assert found["digests"] == saved.expected["digests"][-1:]
    assert first_watch_response(client, saved.expected["revision"] + 50).compact_revision == bumped


def test_a_members_database_is_read_and_damage_is_reported(saved, tmp_path):
    assert status(saved.database)["hash"] == saved.expected["hash"]
    assert "no SHA-256" in run(MARTLET, "snapshot", "status", saved.database).stderr
    whole = saved.path.read_bytes()
    for content, cause in (
        (whole[:-1], "truncated"),
        (whole[:16384], "truncated"),
        (whole[:9000] + bytes([whole[9000] ^ 1]) + whole[9001:], "digest does not match"),
        (b"", "too short"),
    ):
        (tmp_path / "bad.db").write_bytes(content)
        words = ["snapshot", "restore", tmp_path / "bad.db", "--data-dir", tmp_path / "data"]
        done = run(MARTLET, *words, check=False)
        assert done.returncode == 1
        assert cause in done.stderr
        assert not (tmp_path / "data").exists()


@pytest.mark.skipif(not KUBE_APISERVER, reason="needs kube-apiserver")
@pytest.mark.long
def test_kubernetes_restarts_on_martlet_with_identical_objects(make_cluster):
    cluster = make_cluster(3, start=False, secured=True, client_certs=True)
    first, identity = cluster.nodes[0], cluster.client_identity
    paths = ["/api/v1/namespaces", "/api/v1/configmaps", "/api/v1/secrets"]
    paths += ["/api/v1/namespaces/shop/events", "/apis/rbac.authorization.k8s.io/v1/clusterroles"]
    maps = "/api/v1/namespaces/shop/configmaps"

    def objects(server):
        # kube-apiserver rewrites its own objects in kube-system at each start.
        items = [item for path in paths for item in server.list(path)]
        return [item for item in items if item["metadata"].get("namespace") != "kube-system"]

    def change(server, method, path, body=None):
        code, result = server.call(method, path, body)
        assert code in (200, 201), result
        return result

    env = {"ETCDCTL_CERT": str(identity.cert), "ETCDCTL_KEY": str(identity.key)}
    with Runbook(cluster, GUIDE, "Replace an etcd cluster") as guide:
        with RealEtcd(cluster.folder, first) as etcd:
            etcd.client().channel.close()
            etcd.enable_authentication()
            only_etcd = SimpleNamespace(**vars(cluster) | {"nodes": [etcd]})
            with APIServer(only_etcd) as server:
                server.wait_ready()
                change(server, "POST", "/api/v1/namespaces", {"metadata": {"name": "shop"}})
                for number in range(30):
                    change(server, "POST", maps, {"metadata": {"name": f"m{number}"}, "data": {"a": "1"}})
                change(server, "PUT", f"{maps}/m1", {"metadata": {"name": "m1"}, "data": {"a": "2"}})
                change(server, "DELETE", f"{maps}/m2")
                secret = {"metadata": {"name": "s"}, "stringData": {"a": "b"}}
                change(server, "POST", "/api/v1/namespaces/shop/secrets", secret)
                # An event has a lease.
                event = {"metadata": {"name": "e"}, "involvedObject": {"namespace": "shop"}}
                change(server, "POST", "/api/v1/namespaces/shop/events", event)
                before = objects(server)
            guide.run("snapshot save", env=env)
            old_hash = guide.run("endpoint hashkv", env=env).stdout.split(",")[1].strip()
        assert guide.run("snapshot status").stdout.splitlines()[1].split()[0] == old_hash
        guide.run("snapshot restore")
        for node in cluster.nodes[1:]:
            restore(node, first.folder / "etcd.db", "--keep-revisions")
        # The third node stays down.
        cluster.nodes[1].start(wait=False)
        first.flags += ["--client-ca-file", cluster.ca.cert]
        guide.run("martlet start")
        cluster.nodes[1].wait_ready()
        assert guide.run("endpoint hashkv", env=env, retry=True).stdout.split(",")[1].strip() == old_hash

    with APIServer(SimpleNamespace(**vars(cluster) | {"nodes": cluster.running})) as server:
        server.wait_ready()
        assert len(before) > 30
        assert objects(server) == before
        # An update that is conditional on a resource version from etcd.
        old = next(item for item in before if item["metadata"]["name"] == "m1")
        new = change(server, "PUT", f"{maps}/m1", old | {"data": {"a": "3"}})
        assert int(new["metadata"]["resourceVersion"]) > int(old["metadata"]["resourceVersion"])
        assert server.call("PUT", f"{maps}/m1", old)[0] == 409


def test_the_guide_imports_into_a_running_cluster(tenants, saved):
    shutil.copy(saved.path, tenants.cluster.nodes[0].folder / "etcd.db")
    with Runbook(tenants.cluster, GUIDE, "Import into a running cluster") as guide:
        guide.run("keyspace import")
        guide.run("keyspace list")
    client = tenants.cluster.etcd(tenants.cluster.nodes[1], keyspace="orders")
    check_logins(client)
    client.login(USER, PASSWORD)
    assert describe(client) == saved.expected
    lease = rpc.LeaseTimeToLiveRequest(ID=int(min(saved.expected["leases"])))
    assert client.lease.LeaseTimeToLive(lease).TTL > 3000

    again = tenants.admin.cli("keyspace", "import", "orders", saved.path, check=False)
    assert again.returncode == 1
    assert "never overwrites" in again.stderr
    assert describe(client) == saved.expected


def test_tenants_and_cluster_admins_import_for_a_tenant(tenants, acme, saved, tmp_path):
    acme.cli("keyspace", "import", "default", saved.path, "--keep-revisions")
    check_logins(tenants.cluster.etcd(login=False), "acme/")
    assert describe(acme.etcd()) == saved.expected

    # Martlet's own snapshot, with a bump.
    acme.cli("snapshot", "save", tmp_path / "own.snapshot")
    flags = ["--bump-revision", str(10**15), "--mark-compacted", "--output", "json"]
    done = tenants.admin.cli("keyspace", "import", "acme/copy", tmp_path / "own.snapshot", *flags)
    assert json.loads(done.stdout)["revision"] == saved.expected["revision"] + 10**15
    found = describe(acme.etcd(keyspace="copy"))
    assert found["digests"] == saved.expected["digests"][-1:]
    assert (found["leases"], found["users"]) == (saved.expected["leases"], saved.expected["users"])

    globex = tenants.create_tenant("globex")
    assert "permission denied" in globex.cli("keyspace", "import", "acme/x", saved.path, check=False).stderr
    assert "x" not in listed(acme)


def test_an_interrupted_import_is_visible_and_can_be_repeated_or_aborted(tenants, saved, tmp_path):
    initech = tenants.create_tenant("initech")
    # A key near the end of the history is malformed, and the digest is right.
    content = saved.path.read_bytes()[:-32].replace(b"\n\x07large/2", b"\x0f\x07large/2")
    (tmp_path / "bad.db").write_bytes(content + hashlib.sha256(content).digest())
    for name in ("first", "second"):
        done = initech.cli("keyspace", "import", name, tmp_path / "bad.db", check=False)
        assert done.returncode == 1
        assert "invalid key at revision" in done.stderr
    wait_until(lambda: listed(initech)["first"]["importing"], "the import to be listed")
    client = initech.etcd(keyspace="first")
    assert "has not finished" in rejection(lambda: client.get(b"key/1"))
    assert "has not finished" in rejection(lambda: client.put(b"a", b"1"))
    nodes = tenants.cluster.running
    wait_until(lambda: any("martlet_keyspace_importing{" in n.get("/metrics")[1] for n in nodes), "the gauge")

    initech.cli("keyspace", "import", "first", saved.path, "--keep-revisions")
    assert describe(client) == saved.expected
    assert "abort-import second" in tenants.admin.cli("cluster", "health", check=False).stdout
    initech.cli("keyspace", "abort-import", "second")
    assert initech.etcd(keyspace="second").put(b"a", b"1").header.revision == 2


def test_the_storage_quota_stops_an_import(tenants, saved):
    small = tenants.create_tenant("small")
    tenants.admin.cli("quota", "set", "--tenant", "small", "storage=1MiB")
    tenants.sync()
    for account, name in ((small, "one"), (tenants.admin, "small/two")):
        done = account.cli("keyspace", "import", name, saved.path, check=False)
        assert "database space exceeded" in done.stderr
    small.cli("keyspace", "drop", "one", "--yes")
