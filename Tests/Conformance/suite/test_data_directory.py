"""Data that a node or a snapshot does not contain is reported."""

import pytest

from harness import MARTLET, Process, etcd_program, run, wait_until
from harness.gateway import fetch


def assert_refused(node, system):
    before = sorted(node.data.rglob("*"))
    node.start(wait=False)
    wait_until(lambda: not node.is_running, "the node to exit")
    assert node.process.returncode == 1
    assert f"is a data directory of {system}" in node.log
    assert sorted(node.data.rglob("*")) == before


def test_etcd_directory_is_refused(make_cluster):
    (node,) = make_cluster(1, start=False).nodes
    peer = f"http://{node.peer}"
    command = [etcd_program("etcd"), "--data-dir", node.data, "--initial-cluster", f"default={peer}"]
    command += ["--listen-client-urls", node.url, "--advertise-client-urls", node.url]
    command += ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]
    with Process(command, node.folder / "etcd.log"):
        wait_until(lambda: fetch(node, "/health")[0] == 200, "etcd to start", ignore=OSError)
    assert_refused(node, "etcd")
    node.data /= "member"
    assert_refused(node, "etcd")


@pytest.mark.parametrize(("system", "file"), [("Kafka", "meta.properties"), ("ZooKeeper", "version-2/log.1")])
def test_other_foreign_directories_are_refused(make_cluster, system, file):
    (node,) = make_cluster(1, start=False).nodes
    (node.data / file).parent.mkdir(parents=True)
    (node.data / file).touch()
    assert_refused(node, system)


def test_unrelated_files_and_directories_in_use_are_accepted(make_cluster):
    cluster = make_cluster(1, start=False)
    (node,) = cluster.nodes
    (node.data / "lost+found").mkdir(parents=True)
    node.start()
    cluster.etcd().put(b"a", b"v")
    (node.data / "member" / "wal").mkdir(parents=True)
    node.restart()
    assert cluster.etcd().get(b"a") == b"v"
    assert "another system's data" in node.log


def test_snapshots_say_what_they_omit(single, tmp_path):
    file = tmp_path / "snapshot"
    single.cli("keyspace", "create", "tenant")
    single.cli("kv", "put", "a", "v", "--keyspace", "tenant")
    saved = single.cli("snapshot", "save", file, "--keyspace", "tenant")
    restored = run(MARTLET, "snapshot", "restore", file, "--data-dir", tmp_path / "data")
    assert saved.stdout.strip() == f"saved {file}: {file.stat().st_size} bytes"
    assert "only the keyspace 'tenant'" in saved.stderr
    assert restored.stdout.startswith("restored 1 keys")
    for omitted in ("other keyspaces", "topics", "offsets", "the cluster's users"):
        assert omitted in saved.stderr
        assert omitted in restored.stderr
