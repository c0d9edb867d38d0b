"""Identities and pauses of deletion, as docs/operations/recovery.md#after-a-recovery describes them."""

import contextlib
import http.client
import json
import re
import time

import pytest

from harness import consume, create_topic, produce, wait_until
from harness.admin import AdminAPI
from released import FIRST, stored_cluster


def status(cluster):
    return json.loads(cluster.cli("cluster", "deletion", "status", "--output", "json").stdout)


def identity(cluster):
    return wait_until(lambda: status(cluster)["identity"], "an identity", ignore=AssertionError)


def keyspace_identity(cluster):
    call = cluster.etcd().channel.unary_unary("/martlet.v1.Keyspaces/ListKeyspaces")
    return wait_until(lambda: re.search(rb"[0-9a-f]{32}/\d+/\d+", call(b"", timeout=30)))[0].decode()


def test_a_wiped_majority_never_serves_beside_a_survivor(make_cluster):
    cluster = make_cluster(3)
    *wiped, survivor = cluster.nodes
    cluster.etcd(survivor).put(b"key", b"kept")
    identity(cluster)
    for node in wiped:
        node.kill()
        node.data = node.folder / "empty"
    # The survivor's pauses between dials grow beyond an election timeout.
    time.sleep(2)
    for node in wiped:
        node.start(wait=False)

    def has_exited(node):
        with contextlib.suppress(OSError, http.client.HTTPException):
            assert node.get("/readyz")[0] != 200, f"{node.name} serves an empty cluster"
        return not node.is_running

    wait_until(lambda: sum(map(has_exited, wiped)) == 2, "the wiped nodes to exit")
    for node in wiped:
        assert node.stop() == 3
        assert re.search("was wiped.*rebuilding the cluster", node.log)
    assert survivor.is_running


def test_an_old_node_cannot_stop_a_rebuilt_cluster(make_cluster):
    cluster = make_cluster(3)
    *rebuilt, old = cluster.nodes
    cluster.etcd(old).put(b"key", b"old")
    identities = [identity(cluster)]
    for node in cluster.nodes:
        node.kill()
    for node in rebuilt:
        node.data = node.folder / "rebuilt"
    cluster.nodes.remove(old)
    try:
        cluster.start()
    finally:
        cluster.nodes.append(old)
    identities.append(identity(cluster))
    cluster.etcd().put(b"key", b"new")

    old.start(wait=False)
    wait_until(lambda: all("ignoring node" in node.log for node in cluster.nodes), "both sides to notice")
    rebuilt[0].restart()
    for node in rebuilt:
        node.wait_ready()
        assert cluster.etcd(node).get(b"key") == b"new"

    # A forced survivor tells every node with its former cluster ID that it was removed.
    for node in cluster.nodes:
        node.kill()
    old.flags.append("--force-new-cluster")
    old.start()
    identities.append(identity(cluster))
    assert len(set(identities)) == 3
    assert status(cluster)["paused"] == "forced recovery"
    assert cluster.etcd(old).get(b"key") == b"old"
    for node in rebuilt:
        node.start(wait=False)
    for node in rebuilt:
        wait_until(lambda node=node: ": it belongs to another cluster" in node.log, "the verdict")
        node.wait_ready()
        assert cluster.etcd(node).get(b"key") == b"new"


@pytest.mark.long
def test_a_forced_recovery_of_the_first_release_can_be_resumed(make_cluster):
    cluster = stored_cluster(make_cluster, FIRST)
    cluster.nodes[0].flags.append("--force-new-cluster")
    cluster.nodes[0].start()
    assert status(cluster)["paused"] == "forced recovery"
    cluster.cli("cluster", "deletion", "resume")
    assert (status(cluster)["paused"], status(cluster)["topics"]) == (None, {})


def test_a_pause_keeps_expired_records_until_it_is_resumed(make_cluster):
    cluster = make_cluster(1, flags=["--admin-api", "anonymous"])
    (node,) = cluster.nodes
    api = AdminAPI(f"http://{node.http}")
    first = identity(cluster)
    assert keyspace_identity(cluster).startswith(first)
    for topic in ("keptTopic", "copy", "other"):
        create_topic(cluster, topic, config={"retention.ms": "-1"})
        produce(cluster, topic, [b"old"], timestamp=int(time.time() - 3600) * 1000)
    cluster.cli("cluster", "deletion", "pause", "--topic", "keptTopic")
    cluster.cli("topic", "set", "copy", "import.source=elsewhere")
    # An older mirror does not trim its copy.
    cluster.cli("topic", "set", "other", "import.source=mirror:a/b")
    for topic in ("keptTopic", "copy", "other"):
        cluster.cli("topic", "set", topic, "retention.ms=1000", "--accept=retention")
    node.restart()
    wait_until(lambda: not consume(cluster, "other"), "retention to run")
    assert len(consume(cluster, "keptTopic")) == len(consume(cluster, "copy")) == 1
    assert node.metric("martlet_deletion_paused") == 1
    assert "deletion is paused" in cluster.cli("cluster", "status").stderr
    assert "deletion is paused" in cluster.cli("doctor", check=False).stdout

    api.post("cluster/deletion/pause", {})
    for topic, code in {"": 400, "missing": 404, "keptTopic": 409}.items():
        assert api.status("POST", "cluster/deletion/resume", {"topic": topic}) == code
    cluster.cli("cluster", "deletion", "resume", "--dry-run")
    expected = {"identity": first, "paused": "operator", "topics": {"keptTopic": "operator"}}
    assert api.get("cluster/deletion") == status(cluster) == expected
    cluster.cli("cluster", "deletion", "resume")
    wait_until(lambda: not consume(cluster, "keptTopic"), "the records to expire")
    wait_until(lambda: node.metric("martlet_deletion_paused") == 0, "the metric")
