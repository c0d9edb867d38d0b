"""`mirror run --keep-revisions` makes a copy that clients cannot tell from its source."""

import json
import tarfile
import time
from types import SimpleNamespace

import grpc
import pytest

from fixtures import revision_mirrors
from harness import rpc, run, wait_until
from harness.kubernetes import KUBE_APISERVER, APIServer
from harness.mirror import Operator, wait_for_log
from harness.real_etcd import RealEtcd, describe


@pytest.fixture(scope="module")
def single(make_module_cluster, tmp_path_factory):
    flags = ["--backup-store", tmp_path_factory.mktemp("backups"), "--admin-api", "anonymous"]
    return make_module_cluster(1, flags=flags)


def sides(source, target, keyspaces="default"):
    return ["--source-etcd-endpoints", source, "--target-etcd-endpoints", target, "--keyspaces", keyspaces]


def grant(client, seconds):
    return client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=seconds)).ID


def leases(client):
    return {each.ID for each in client.lease.LeaseLeases(rpc.LeaseLeasesRequest()).leases}


def put_all(client, keys, lease=0):
    puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=key, lease=lease)) for key in keys]
    return client.kv.Txn(rpc.TxnRequest(success=puts)).header.revision


def write_history(client):
    kept, revoked = grant(client, 900), grant(client, 800)
    put_all(client, [b"z", b"a", b"m", b"__martlet_mirror/promoted"], kept)
    put_all(client, [b"m", b"n"], revoked)
    client.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"a", range_end=b"c"))
    client.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=revoked))
    return put_all(client, [b"b", b"a"])


def wait_until_equal(source, target):
    def is_equal():
        assert (describe(target), leases(target)) == (describe(source), leases(source))
        return True

    wait_until(is_equal, "an equal copy", 120, ignore=(AssertionError, grpc.RpcError), interval=0.3)


def test_a_copy_of_etcd_has_its_history_and_leases(single, tmp_path):
    with RealEtcd(tmp_path) as etcd, etcd.client() as source, Operator(tmp_path) as operator:
        words, target = sides(etcd.address, single.endpoints), single.etcd()
        compacted = write_history(source)
        # Before its first snapshot, the copy must not pass for an empty keyspace.
        operator.env["TMPDIR"] = str(tmp_path / "missing")
        mirror = operator.start(*words, "--keep-revisions")
        wait_for_log(mirror, "set TMPDIR")
        for read in (lambda: target.get(b"a"), lambda: target.kv.Txn(rpc.TxnRequest())):
            with pytest.raises(grpc.RpcError, match="has not finished"):
                read()
        with pytest.raises(grpc.RpcError, match="has not finished"):
            next(target.maintenance.Snapshot(rpc.SnapshotRequest()))
        assert "importing" in single.cli("keyspace", "list").stdout
        backup = operator.cli("backup", "create", "--endpoints", single.nodes[0].http)
        assert "keyspace default is left out" in backup.stdout + backup.stderr
        assert "incomplete" in operator.cli("mirror", "status", *words, check=False).stdout
        mirror.stop()
        del operator.env["TMPDIR"]
        mirror = operator.start(*words, "--keep-revisions")
        wait_until_equal(source, target)
        write_history(source)
        source.kv.Compact(rpc.CompactionRequest(revision=compacted, physical=True))
        wait_until_equal(source, target)
        assert "snapshot" not in mirror.log
        with pytest.raises(grpc.RpcError, match="read-only mirror"):
            target.put(b"k", b"v")

        mirror.stop()
        source.kv.Compact(rpc.CompactionRequest(revision=write_history(source), physical=True))
        last = write_history(source)
        mirror = operator.start(*words, "--resync-keyspaces")
        wait_until_equal(source, target)

        mirror.stop()
        without_keys = grant(source, 700)
        operator.cli("mirror", "promote", *words)
        assert target.put(b"k", b"v", lease=without_keys).header.revision == last + 1
        wait_for_log(operator.start(*words), "everything is promoted")


def test_stored_snapshots_keep_the_state_of_their_mirrors(make_cluster, tmp_path):
    cluster = make_cluster(1, start=False)
    with tarfile.open(revision_mirrors.ARCHIVE) as archive:
        archive.extractall(cluster.folder)
    address = cluster.start().endpoints
    following, promoted = (cluster.etcd(keyspace=name) for name in ("following", "promoted"))
    assert following.get(b"k") == promoted.get(b"k") == b"stored"
    with pytest.raises(grpc.RpcError, match="read-only mirror"):
        grant(following, 60)
    assert promoted.put(b"k", b"own").header.revision == 3
    cluster.etcd().put(b"k", b"later")
    with Operator(tmp_path) as operator:
        operator.start(*sides(address, address, "default=following"))
        wait_for_log(operator.start(*sides(address, address, "default=promoted")), "everything is promoted")
        wait_until_equal(cluster.etcd(), following)


@pytest.mark.parametrize("mode", [[], ["--replace"]], ids=["empty", "written"])
def test_a_restore_and_its_dry_run_leave_an_unpromoted_copy(single, tmp_path, mode):
    def backup(*words):
        return run(
            single.binary, "backup", *words, "--endpoints", single.nodes[0].http, "-o", "json", check=False
        )

    source, copy = (f"{name}-{len(mode)}" for name in ("saved", "standby"))
    single.cli("keyspace", "create", source)
    if mode:
        single.etcd(keyspace=source).put(b"k", b"v")
    saved = json.loads(backup("create").stdout)["id"]
    with Operator(tmp_path) as operator:
        words = sides(single.endpoints, single.endpoints, f"{source}={copy}")
        operator.start(*words, "--keep-revisions")
        operator.cli("mirror", "status", *words, "--wait", "1m")
    for flags in (["--dry-run"], []):
        done = backup("restore", saved, "--keyspace", source, "--as", copy, *mode, *flags)
        assert done.returncode == 1 and "mirror's target" in done.stderr, done


@pytest.mark.long
def test_a_huge_revision_of_martlet_arrives_whole(single, tmp_path):
    single.cli("keyspace", "create", "source")
    source, target = single.etcd(keyspace="source"), single.etcd(keyspace="copy")
    for batch in range(66):
        put_all(source, [b"k/%d/%d" % (batch, number) for number in range(128)])
    with Operator(tmp_path) as operator:
        mirror = operator.start(*sides(single.endpoints, single.endpoints, "source=copy"), "--keep-revisions")
        wait_until(lambda: target.get(b"k/0/0"), "the copy", ignore=grpc.RpcError)
        source.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"k/", range_end=b"k0"))
        wait_for_log(mirror, "too large for one request")
        wait_until(lambda: not target.get(b"k/0/0"), "the deletion")
        wait_until_equal(source, target)


@pytest.mark.skipif(not KUBE_APISERVER, reason="needs kube-apiserver")
@pytest.mark.long
def test_kubernetes_switches_to_a_copy_of_its_etcd(make_cluster, tmp_path):
    cluster = make_cluster(1, secured=True, client_certs=True)
    maps, identity = "/api/v1/namespaces/default/configmaps", cluster.client_identity
    with RealEtcd(tmp_path) as etcd, etcd.client() as source, Operator(tmp_path) as operator:
        words = [*sides(etcd.address, cluster.endpoints), "--target-cacert", cluster.ca.cert]
        words += ["--target-cert", identity.cert, "--target-key", identity.key]
        with APIServer(SimpleNamespace(**vars(cluster) | {"nodes": [etcd]})) as server:
            server.wait_ready()
            operator.start(*words, "--keep-revisions")
            operator.catch_up(*words)
            for number in range(20):
                assert server.call("POST", maps, {"metadata": {"name": f"m{number}"}})[0] == 201
            event = {"metadata": {"name": "e"}, "involvedObject": {"namespace": "default"}}
            assert server.call("POST", "/api/v1/namespaces/default/events", event)[0] == 201
            before = list(server.list(maps))
        stopped = time.monotonic()
        operator.catch_up(*words)
        operator.cli("mirror", "promote", *words)
        print(f"promoted after {time.monotonic() - stopped:.1f} s")
        assert describe(cluster.etcd()) | {"users": {}, "roles": {}} == describe(source)
    with APIServer(cluster) as server:
        server.wait_ready()
        print(f"ready after {time.monotonic() - stopped:.1f} s")
        assert list(server.list(maps)) == before
        # An update is conditional on the resource version that etcd gave.
        assert [server.call("PUT", f"{maps}/m0", before[0] | {"data": {"a": v}})[0] for v in "12"] == [
            200,
            409,
        ]
