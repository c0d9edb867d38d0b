"""Listings show who votes, and `control.voters` lets seven members tolerate three failures."""

import json

import grpc
import pytest

from harness import wait_until


def query(cluster, *words):
    return json.loads(cluster.cli(*words, "-o", "json", check=False).stdout)


def standbys(cluster):
    members = json.loads(cluster.etcdctl("member", "list", "-w", "json").stdout)["members"]
    return [member for member in members if member.get("isLearner")]


def expect_voters(cluster, count):
    def is_reached():
        health = query(cluster, "cluster", "health")
        return health["voters"] == count and health["under_replicated"] == health["leaderless"] == 0

    wait_until(is_reached, f"{count} voters", 120, ignore=ValueError, interval=0.5)
    assert len(standbys(cluster)) == len(cluster.nodes) - count


def set_voters(cluster, count):
    setting = ("cluster", "config", "set", f"control.voters={count}")
    wait_until(lambda: cluster.cli(*setting), "the feature level", ignore=AssertionError)


@pytest.mark.long
def test_every_listing_shows_a_standby(make_cluster):
    cluster = make_cluster(6, flags=["--shards", "1", "--admin-api", "anonymous"])
    expect_voters(cluster, 5)
    wait_until(lambda: standbys(cluster)[0].get("name"), "the standby to register")
    [member] = standbys(cluster)
    [node] = [node for node in cluster.nodes if node.name == member["name"]]
    [endpoint] = json.loads(cluster.etcdctl("endpoint", "status", "-w", "json", node=node).stdout)
    assert endpoint["Status"]["isLearner"]
    cluster.etcd(node).put(b"key", b"a standby serves clients")

    wait_until(lambda: query(cluster, "cluster", "health")["tolerated_failures"] == 2, "all voters to vote")
    rows = query(cluster, "cluster", "status")
    assert [(row["name"], row["role"]) for row in rows if not row["voter"]] == [(node.name, "follower")]
    health = query(cluster, "cluster", "health")
    view = json.loads(node.get("/api/v1/cluster")[1])
    for report in health, view:
        assert report["tolerated_failures"] == 2
        assert [row["name"] for row in report["nodes"] if not row["voter"]] == [node.name]
    assert not any(row["learner"] for row in view["nodes"])
    for command in "status", "health":
        assert cluster.cli("cluster", command, check=False).stdout.count("standby") == 1
    assert "5 vote and 2 can fail" in cluster.cli("doctor", check=False).stdout

    cluster.etcdctl("member", "promote", format(member["ID"], "x"))
    assert "control.voters" in cluster.cli("cluster", "promote", node.name).stderr
    for value in "3", "6", "9", "many":
        assert (
            "5, 7" in cluster.cli("cluster", "config", "set", f"control.voters={value}", check=False).stderr
        )
    set_voters(cluster, 7)
    expect_voters(cluster, 6)
    cluster.cli("cluster", "config", "unset", "control.voters")
    expect_voters(cluster, 5)


@pytest.mark.long
def test_seven_voters_tolerate_three_failures(make_cluster):
    cluster = make_cluster(7, flags=["--shards", "1"])
    expect_voters(cluster, 5)
    cluster.cli("keyspace", "create", "placed")
    former = [member["name"] for member in standbys(cluster)]
    set_voters(cluster, 7)
    cluster.cli("cluster", "rebalance")
    expect_voters(cluster, 7)

    def write():
        for keyspace in None, "placed":
            client = cluster.etcd(keyspace=keyspace)
            wait_until(lambda client=client: client.put(b"key", b"value"), "a write", ignore=grpc.RpcError)

    lost = [node for node in cluster.nodes if node.name not in former][:3]
    for node in lost:
        node.kill()
    write()
    wait_until(lambda: query(cluster, "cluster", "health")["tolerated_failures"] == 0, "three nodes down")

    # Lowering the limit keeps the live voters, so one of them can fail again.
    set_voters(cluster, 5)
    assert {member["name"] for member in standbys(cluster)} < {node.name for node in lost}
    write()
