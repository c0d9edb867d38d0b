"""The history of deleted keys, and reverts in the CLI, the admin API and the console."""

import json
import random
import re
import time
from collections import Counter
from datetime import UTC, datetime

import grpc
import pytest
from playwright.sync_api import expect

from harness import rpc, run, wait_until
from harness.admin import AdminAPI, console_url, with_admin_api
from harness.console import Console, chromium
from harness.values import TINY_CACHE, hash_of, wait_for_eviction
from released import FOURTH, stored_cluster


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    return with_admin_api(make_module_cluster(3, secured=True, start=False)).degrade()


def contents(etcd, prefix):
    return {pair.key: pair.value for pair in etcd.prefix(prefix)}


def quiet_moment():
    """Return a time that shares no span of the timeline with earlier or later writes."""
    time.sleep(0.5)
    moment = datetime.now(UTC).isoformat()
    time.sleep(0.3)
    return moment


def follow(cluster, text, purpose, env=None, check=True):
    """Run a suggested command as it was printed."""
    (command,) = re.findall(rf"{purpose}: (martlet .*)", text)
    return run("bash", "-c", f'martlet() {{ "$0" "$@"; }}; {command}', cluster.binary, env=env, check=check)


def refusal(account, *words, code=1):
    done = account.cli("kv", "revert", *words, check=False)
    assert done.returncode == code, done.stderr
    return done.stderr


def test_an_unknown_history_query_is_refused(make_cluster):
    """Release 0.2 plans a revert with field 7, and would take an empty page for nothing to do."""
    read = make_cluster(1).etcd().channel.unary_unary("/martlet.v1.History/ReadHistory")
    with pytest.raises(grpc.RpcError, match="missing or unknown"):
        read(b"\x0a\x01k\x3a\x00", timeout=30)


def test_a_deleted_prefix_is_found_and_reverted(tenants):
    root, etcd = tenants.root, tenants.root.etcd()
    prefix = "it's $(a) \\ \x1b/"
    first, second, new = (f"{prefix}{each}".encode() for each in "abc")
    etcd.put(first, b"1")
    etcd.put(second, b"2")
    moment = quiet_moment()
    deletion = root.cli("kv", "del", prefix, "--prefix")
    etcd.put(new, b"3")
    deleted = json.loads(root.cli("kv", "deleted", prefix, "-o", "json").stdout)["kvs"]
    assert len(deleted) == 2 and all(item["time"] < item["deleted_time"] for item in deleted)
    assert re.findall("DELETE|PUT", root.cli("kv", "history", first.decode()).stdout) == ["DELETE", "PUT"]

    revert = ("kv", "revert", prefix, "--prefix", "--to", moment)
    assert "would revert 3 keys" in root.cli(*revert, "--dry-run").stdout
    assert contents(etcd, b"it") == {new: b"3"}
    done = root.cli(*revert)
    assert contents(etcd, b"it") == {first: b"1", second: b"2"}
    assert "\x1b" not in done.stdout + done.stderr
    assert "reverted 0 keys" in follow(tenants.cluster, deletion.stderr, "undo this", root.env).stdout

    etcd.put(first, b"newer")
    undone = follow(tenants.cluster, done.stderr, "undo this", root.env, check=False)
    assert undone.returncode == 1 and "1 key changed" in undone.stderr and "\x1b" not in undone.stderr
    assert contents(etcd, b"it") == {first: b"newer", second: b"2"}
    follow(tenants.cluster, done.stderr.replace(" --from", " --skip-changed --from"), "undo this", root.env)
    assert contents(etcd, b"it") == {first: b"newer", new: b"3"}


def fill(etcd, prefix, count, value):
    for start in range(0, count, 100):
        puts = [
            rpc.PutRequest(key=prefix + b"%06d" % each, value=value) for each in range(start, start + 100)
        ]
        done = etcd.kv.Txn(rpc.TxnRequest(success=[rpc.RequestOp(request_put=put) for put in puts]))
    return done.header.revision


@pytest.mark.parametrize("front", ["cli", "api"])
def test_a_revert_is_one_revision(tenants, front):
    root, etcd, prefix = tenants.root, tenants.root.etcd(), f"whole-{front}/"
    good = fill(etcd, prefix.encode(), 1000, b"old" * 1000)
    before = contents(etcd, prefix.encode())
    root.cli("kv", "del", prefix + "0000", "--prefix")
    fill(etcd, prefix.encode() + b"new", 200, b"")
    last = etcd.put(prefix.encode() + b"000500", b"new").header.revision
    if front == "cli":
        done = json.loads(root.cli("kv", "revert", prefix, "--prefix", "--to", good, "-o", "json").stdout)
    else:
        body = {"prefix": {"data": prefix}, "to_revision": good}
        done = AdminAPI.of(root).post("keyspaces/default/revert", body)
    assert done["counts"] == {"recreate": 100, "overwrite": 1, "delete": 200, "conflict": 0, "lease_ended": 0}
    assert done["undo"] == {"to_revision": last, "from_revision": last + 1}
    assert contents(etcd, prefix.encode()) == before
    assert etcd.put(b"next", b"").header.revision == last + 2


@pytest.mark.long
def test_the_console_restores_deleted_keys(tenants):
    etcd = tenants.root.etcd()
    for key in (b"web/a", b"web/b", b"web/<i>"):
        revision = etcd.put(key, b"precious").header.revision
    tenants.root.cli("kv", "del", "web/", "--prefix")
    with chromium() as browser, Console(browser, console_url(tenants.cluster.running[0])) as console:
        console.open("/keyspaces/default?prefix=web/")
        console.log_in(tenants.root)
        console.follow("Deleted")
        console.row("Deleted keys", "web/<i>").get_by_role("button").click()
        expect(console.dialog).to_contain_text("recreates 1 key")
        assert console.accessibility_violations() == []
        console.confirm()
        assert list(contents(etcd, b"web/")) == [b"web/<i>"]

        console.follow("web/a")
        console.follow("History")
        console.click("Version 1")
        console.click("Restore this version")
        expect(console.dialog).to_contain_text("recreates 1 key")
        console.confirm()
        assert etcd.get(b"web/a") == b"precious"

        console.open("/keyspaces/default?prefix=web/")
        console.click("Revert")
        console.submit({"Revert to": "A revision", "Revision": str(revision)})
        expect(console.rows("Changes")).to_have_count(1)
        etcd.put(b"web/b", b"newer")
        console.submit()
        expect(console.dialog.get_by_role("alert")).to_contain_text("Nothing was reverted")
        assert etcd.get(b"web/b") == b"newer"


@pytest.mark.long
def test_refusals_change_nothing(tenants):
    acme = tenants.create_tenant("acme")
    etcd, api = acme.etcd(), AdminAPI.of(acme)
    etcd.lease.LeaseGrant(rpc.LeaseGrantRequest(ID=7, TTL=600))
    to = etcd.put(b"k", b"v", lease=7).header.revision
    assert "--accept leased-keys" in refusal(acme, "k", "--to", 1)
    assert api.delete("keyspaces/default/key", key="k", dry_run="true")["plan"]["effects"]
    assert etcd.get(b"k") == b"v"
    etcd.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=7))
    assert "--accept ended-leases" in refusal(acme, "k", "--to", to)
    acme.cli("kv", "revert", "k", "--to", to, "--accept", "ended-leases")
    assert "future" in refusal(acme, "k", "--to", 1_700_000_000_000)
    assert "future" in refusal(acme, "k", "--to", "2999-01-01")
    assert "record" in refusal(acme, "k", "--to", "1h")
    assert "--yes" in refusal(acme, "", "--prefix", "--to", to, code=64)
    api.post("subjects/s/versions", {"schema": '"int"'})
    assert "schema IDs" in refusal(acme, "registry", "--to", 1, "--keyspace", "__martlet_schemas")
    assert api.status("DELETE", "keyspaces/__martlet_schemas/key", key="registry") == 409
    reader = tenants.create_user("acme/reader")
    tenants.allow("acme/reader", "--keyspace", "default", "--operation", "read")
    assert "may not write" in refusal(reader, "k", "--to", to, "--dry-run", code=77)
    assert AdminAPI.of(reader).status("DELETE", "keyspaces/default/key", key="k", dry_run="true") == 403
    assert etcd.get(b"k") is None

    body = {"key": {"data": "k"}, "to_revision": to}
    assert api.status("POST", "keyspaces/default/revert", body) == 409
    done = api.post("keyspaces/default/revert", body | {"drop_ended_leases": True})
    assert done["undo"] == {"to_revision": to + 1, "from_revision": to + 2}
    assert [(pair.value, pair.lease) for pair in etcd.prefix(b"k")] == [(b"v", 0)]
    acme.cli("keyspace", "compact", "default")
    assert api.status("POST", "keyspaces/default/revert", body) == 410


@pytest.mark.long
def test_a_keyspaces_own_user_is_limited_to_its_roles(make_cluster):
    cluster = make_cluster(1)
    for line in (
        *("put a/1 v", "put a/2 v", "put b v", "del a c", "user add root:p", "user grant-role root root"),
        *("user add ann:p", "role add r", "user grant-role ann r", "role grant-permission r write a/1"),
        *("role grant-permission r read a/ --prefix", "auth enable"),
    ):
        cluster.etcdctl(*line.split())
    for line, code in {
        "history b": 77,
        "deleted": 77,
        "deleted a/": 0,
        "revert a/ --prefix --to 4 --dry-run": 77,
        "revert a/1 --to 4": 0,
    }.items():
        command = cluster.cli_command("kv", *line.split(), "--user", "ann")
        assert run(*command, env={"MARTLET_PASSWORD": "p"}, check=False).returncode == code, line


@pytest.mark.long
def test_a_revert_waits_until_the_upgrade_is_finalized(make_cluster):
    cluster = stored_cluster(make_cluster, FOURTH, flags=["--hold-feature-level"])
    cluster.start()
    etcd = cluster.etcd()
    good = etcd.put(b"k", b"old").header.revision
    etcd.put(b"k", b"new")
    assert "upgrade" in refusal(cluster, "k", "--to", good)
    assert etcd.get(b"k") == b"new"
    wait_until(lambda: cluster.cli("cluster", "upgrade", "finalize"), "finalize", ignore=AssertionError)
    wait_until(lambda: cluster.cli("kv", "revert", "k", "--to", good), "the revert", ignore=AssertionError)
    assert etcd.get(b"k") == b"old"


@pytest.mark.long
def test_times_survive_leader_changes_and_restarts(make_cluster):
    cluster, moments = make_cluster(3), {}
    for value in "abc":
        cluster.cli("kv", "put", "k", value)
        moments[value] = quiet_moment()
        stopped = cluster.nodes if value == "b" else [cluster.leader()]
        for node in stopped:
            node.kill()
        for node in stopped:
            node.start(wait=False)
        for node in cluster.nodes:
            node.wait_ready()
    for node, (value, moment) in zip(cluster.nodes, moments.items(), strict=True):
        cluster.cli("kv", "revert", "k", "--to", moment, node=node)
        assert cluster.etcd().get(b"k") == value.encode()


@pytest.mark.long
@pytest.mark.parametrize(
    ("flags", "cause", "status"),
    [
        (["--memory", "512MiB"], "one revert may write", 413),
        (["--quota-backend-bytes", "60000000"], "quota", 409),
    ],
)
def test_a_revert_beyond_a_limit_has_no_effect(make_cluster, flags, cause, status):
    cluster = make_cluster(1, flags=[*flags, "--admin-api", "anonymous"])
    etcd, api = cluster.etcd(), AdminAPI(f"http://{cluster.nodes[0].http}")
    good = fill(etcd, b"k/", 4000, bytes(10_000))
    cluster.cli("kv", "del", "k/", "--prefix")
    for words in ([], ["--dry-run"]):
        assert cause in refusal(cluster, "k/", "--prefix", "--to", good, *words)
    body = {"prefix": {"data": "k/"}, "to_revision": good}
    assert api.status("POST", "keyspaces/default/revert", body) == status
    assert etcd.put(b"no alarm", b"").header.revision == good + 2
    assert "reverted 1000 keys" in cluster.cli("kv", "revert", "k/001", "--prefix", "--to", good).stdout


@pytest.mark.long
def test_a_large_revert_from_disk_reaches_watchers_and_survives_a_kill(make_cluster):
    cluster = make_cluster(3, flags=TINY_CACHE)
    etcd, node = cluster.etcd(cluster.nodes[0]), cluster.nodes[0]
    fill(etcd, b"k/", 50_000, random.randbytes(1000))
    largest = rpc.PutRequest(key=b"k/large", value=bytes((3 << 19) - 13))
    assert largest.ByteSize() == 3 << 19
    etcd.kv.Put(largest)
    moment = quiet_moment()
    cluster.cli("kv", "del", "k/", "--prefix")
    wait_for_eviction(node)
    create = rpc.WatchCreateRequest(key=b"k/", range_end=b"k0")
    watch = etcd.watch.Watch(iter([rpc.WatchRequest(create_request=create)]))
    before = next(watch).header.revision
    cluster.cli("kv", "revert", "k/", "--prefix", "--to", moment, "--timeout", 60)
    revisions = Counter()
    while revisions.total() < 50_001:
        response = next(watch)
        assert not response.canceled
        revisions.update(event.kv.mod_revision for event in response.events)
    assert revisions == {before + 1: 50_001}
    expected = hash_of(etcd)
    node.kill()
    node.start()
    assert [hash_of(cluster.etcd(each)) for each in cluster.nodes] == [expected] * 3
    assert cluster.etcd(node).get(largest.key) == largest.value
