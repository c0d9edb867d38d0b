"""No way of removing a node discards what only that node has, unless the user names it."""

import json
import os
import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection

import pytest

from harness import MARTLET, find_paths, free_port, produce, run, wait_until
from harness.damage import flip_record
from harness.diagnosis import wait_for_check
from harness.mistakes import OUTAGES, WRONG_SETTINGS, Mistakes, Operation, advice
from harness.service_runbook import ServiceRunbook
from harness.tiering import local_start
from test_damage import FLAGS, fill, marker, values
from test_growth import leave_the_default_store
from test_tiered_damage import FAST, tier

OWN_DISK = "same-path-on-each-disk"

PAGE = "docs/operations/scale.md"


def members(cluster, node=None):
    listed = json.loads(cluster.etcdctl("member", "list", "-w", "json", node=node).stdout)["members"]
    return {member.get("name", ""): f"{member['ID']:x}" for member in listed}


def risks(cluster, name):
    def final_plan():
        output = cluster.cli("cluster", "remove", name, "--dry-run", "-o", "json").stdout
        is_pending = "not verified yet" in output or "not read in time" in output
        return not is_pending and json.loads(output)["plan"]

    plan = wait_until(final_plan, "a quorum and the comparison", ignore=AssertionError)
    return {risk["name"]: risk["kind"] for risk in plan["risks"]}


def blank(path):
    path.write_bytes(bytes(path.stat().st_size))


def delete_node(node, target):
    with closing(HTTPConnection(node.http, timeout=30)) as connection:
        connection.request("DELETE", f"/api/v1/nodes/{target}", headers={"Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, json.loads(response.read() or "{}")


def grow(make_cluster, size, *flags):
    """A cluster whose first node tiered a record and took a backup while it was alone.

    Release 0.2.0 let such a node grow with its default store.
    """
    cluster = make_cluster(1, flags=["--admin-api", "anonymous", *flags])
    cluster.cli(*FAST)
    tier(cluster, "events", [b"first"])
    cluster.cli("backup", "create")
    (first,) = cluster.nodes
    own, first.flags = first.flags, ["--object-store", cluster.folder / "elsewhere"]
    first.restart()
    placeholder = cluster.cli("cluster", "add", "--learner", f"localhost:{free_port()}").stdout.split()[2]
    first.flags = own
    first.restart()
    for _ in range(size - 1):
        node = cluster.new_node()
        wait_until(lambda peer=node.peer: cluster.cli("cluster", "add", peer), "add", ignore=AssertionError)
        # A node needs the store to join, but may lose the mount afterwards.
        mount = node.folder / OWN_DISK
        mount.symlink_to(first.folder / OWN_DISK)
        node.start()
        mount.unlink()
    cluster.cli("cluster", "remove", placeholder)
    return cluster


def test_objects_on_the_node_block_its_removal_until_they_are_copied(make_cluster, tmp_path):
    cluster = grow(make_cluster, 2)
    first, second = cluster.nodes
    member = members(cluster)["n1"]
    for done in (
        cluster.cli("cluster", "remove", "n1", "--accept", "offline-partitions,backups", check=False),
        cluster.cli("cluster", "replace", "n1", second.http, check=False),
        cluster.etcdctl("member", "remove", member, node=second, check=False),
    ):
        assert done.returncode == 1 and "--accept tiered-records" in done.stderr, done.stderr
    status, body = delete_node(second, member)
    assert (status, [risk["name"] for risk in body["plan"]["risks"]]) == (409, ["tiered-records", "backups"])
    assert set(members(cluster)) == {"n1", "n2"}

    leave_the_default_store(cluster, tmp_path)
    segment, chunk = (min(find_paths(tmp_path / "objects", pattern)) for pattern in ("*.0", "data/*/*"))
    blank(segment)
    blank(chunk)
    assert risks(cluster, "n1") == {"tiered-records": "loss", "backups": "loss"}
    copy = (MARTLET, "object-store", "copy", first.data / "objects", "--object-store", tmp_path / "objects")
    assert f"{segment.name} with other contents" in run(*copy, check=False).stderr
    segment.write_bytes(b"truncated")
    chunk.unlink()
    run(*copy)
    assert risks(cluster, "n1") == {}
    with ServiceRunbook(cluster, PAGE, "Remove a node", {"n3": "n1"}) as book:
        for command in ("--dry-run", "cluster remove", "systemctl"):
            book.run(command)
    shutil.rmtree(first.data)
    assert values(cluster, "events") == [b"first"]
    (backup,) = (tmp_path / "objects/backups/manifests").iterdir()
    run(MARTLET, "backup", "verify", backup.name, "--object-store", tmp_path / "objects")


@pytest.mark.long
def test_a_partial_copy_of_a_configured_store_is_refused(make_cluster, tmp_path):
    source, target = tmp_path / "source", tmp_path / "target"
    cluster = make_cluster(1, flags=["--admin-api", "anonymous", "--object-store", source])
    cluster.cli(*FAST)
    tier(cluster, "events", [b"first"])
    shutil.copytree(source, target)
    produce(cluster, "events", [b"second"])
    wait_until(lambda: local_start(cluster, "events") == 2, "the upload")
    cluster.cli("backup", "create")
    cluster.flags = ["--object-store", target]
    cluster.join()
    assert risks(cluster, "n1") == {"tiered-records": "loss", "backups": "loss"}
    for risk, pattern, spoil in (
        ("tiered-records", "*.index", os.unlink),
        ("tiered-records", "*.0", lambda path: os.truncate(path, 1)),
        ("backups", "data/*/*", os.unlink),
        ("tiered-records", "*.0", blank),
    ):
        run(MARTLET, "object-store", "copy", source, "--object-store", target)
        assert risks(cluster, "n1") == {}
        spoil(min(find_paths(target, pattern)))
        assert risks(cluster, "n1") == {risk: "loss"}

    min(find_paths(target, "*.0")).unlink()
    run(MARTLET, "object-store", "copy", source, "--object-store", target)
    folder = min(find_paths(source, "*.0")).parent
    for number in range(10_000):
        (folder / f"filler-{number}").touch()
    assert risks(cluster, "n1") == {"tiered-records": "unknown"}
    target.rename(tmp_path / "former")
    target.symlink_to(source)
    assert risks(cluster, "n1") == {}


@pytest.mark.long
@pytest.mark.parametrize("flags", [(), ("--object-store", OWN_DISK)])
def test_a_dead_nodes_objects_must_be_named(make_cluster, flags):
    cluster = grow(make_cluster, 3, *flags)
    cluster.cli("cluster", "rebalance")
    assert risks(cluster, "n1") == {"tiered-records": "loss", "backups": "loss"}
    assert risks(cluster, "n2") == {}
    member = members(cluster)["n1"]
    cluster.nodes[0].kill()
    cluster.wait_for_brokers()
    assert risks(cluster, "n1") == {"tiered-records": "unknown", "backups": "unknown"}
    if flags:
        assert delete_node(cluster.nodes[1], f"{member}?accept=tiered-records,backups")[0] == 204
    else:
        cluster.cli(*advice(cluster.etcdctl("member", "remove", member, check=False).stderr)[-1].split()[1:])
    wait_until(lambda: "n1" not in members(cluster), "the removal")


@pytest.mark.long
def test_the_only_intact_replica_must_be_named(make_cluster):
    cluster = make_cluster(3, flags=FLAGS)
    fill(cluster, "orders")
    cluster.nodes[2].kill()
    for node in cluster.running:
        flip_record(node, marker(20))
    wait_for_check(cluster, "integrity", "critical")
    wait_until(lambda: risks(cluster, "n3") == {"damaged-replicas": "unknown"}, "the risk")
    assert cluster.etcdctl("member", "remove", members(cluster)["n3"], check=False).returncode == 1
    cluster.start()
    wait_until(lambda: risks(cluster, "n3") == {}, "the repair")


@pytest.mark.long
def test_a_lost_node_is_replaced_by_the_runbook(make_cluster):
    cluster = make_cluster(3, secured=True)
    cluster.nodes[2].kill()
    cluster.wait_for_brokers()
    for flags in (["--dry-run"], []):
        assert "would have no quorum" in cluster.cli("cluster", "remove", "n2", *flags, check=False).stderr
    book = ServiceRunbook(cluster, "docs/operations/recovery.md", "Replace a node without a token")
    with ThreadPoolExecutor() as pool:
        replacing = pool.submit(book.run, "cluster replace", timeout=240)
        wait_until(lambda: replacing.done() or "" in members(cluster), "the learner")
        book.run("martlet.yaml")
        book.run("systemctl", wait=False)
        replacing.result()
    assert set(members(cluster)) == {"n1", "n2", "n4"}


@pytest.mark.long
@pytest.mark.parametrize("last", ["killed", *OUTAGES])
def test_removal_under_mistakes(make_cluster, last):
    cluster = make_cluster(3, secured=True, start=False)
    with Mistakes(cluster) as mistakes:

        def names():
            return set(members(cluster, cluster.nodes[1]))

        # Without n1, the cluster needs n3 for its quorum.
        removal = Operation("martlet cluster remove n3", names, {"n1", "n2"}, may_refuse=True)
        replacement = Operation(f"martlet cluster replace n3 {cluster.nodes[2].http}", names, None)
        for mistake in (*WRONG_SETTINGS, "piped", "dry-run") if last == "killed" else ():
            mistakes.check(mistake, removal)
            mistakes.check(mistake, replacement)
        with mistakes.outage(last):
            mistakes.check(last, removal)
