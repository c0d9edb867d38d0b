"""A replica that leaves a node and returns under the same leader serves writes again."""

import json

import grpc
import pytest

from harness import wait_until


@pytest.mark.long
def test_a_returned_replica_does_not_repeat_its_proposal_numbers(make_cluster):
    cluster = make_cluster(4)
    wait_until(
        lambda: cluster.cli("keyspace", "create", "app", "--replicas", "3"),
        "placement",
        ignore=AssertionError,
    )
    wait_until(lambda: cluster.etcd(keyspace="app").put(b"ready", b""), "the keyspace", ignore=grpc.RpcError)
    rows = json.loads(cluster.cli("keyspace", "list", "-o", "json").stdout)
    (replicas,) = (row["replicas"] for row in rows if row["name"] == "app")
    (follower,) = (node for node in cluster.nodes if node.name == replicas[-1])
    (spare,) = (node for node in cluster.nodes if node.name not in replicas)
    client = cluster.etcd(follower, "app")
    first = client.put(b"k", b"").header.revision
    for node in (follower, spare):
        cluster.cli("cluster", "drain", node.name)
        cluster.cli("cluster", "undrain", node.name)
    assert client.put(b"k", b"").header.revision == first + 1
