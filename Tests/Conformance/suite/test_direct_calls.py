"""The admin API answers alike on a node with a keyspace's replica and on one that forwards its calls."""

import json

import pytest

from harness import rpc, wait_until
from harness.admin import AdminAPI, APIError


def test_responses_and_errors_do_not_depend_on_the_node(make_cluster):
    cluster = make_cluster(4, flags=["--admin-api", "anonymous"])
    compare(cluster, *place_keyspace(cluster))


def place_keyspace(cluster):
    """Creates `orders` on three nodes. Returns one of them, and the fourth."""
    wait_until(lambda: cluster.cli("cluster", "rebalance", "--pause"), "placement", ignore=AssertionError)
    create = ("keyspace", "create", "orders", "--replicas", "3")
    wait_until(lambda: cluster.cli(*create), "the keyspace", ignore=AssertionError)
    summaries = json.loads(cluster.cli("keyspace", "list", "-o", "json").stdout)
    replicas = next(summary["replicas"] for summary in summaries if summary["name"] == "orders")
    nodes = sorted(cluster.nodes, key=lambda node: node.name not in replicas)
    return nodes[0], nodes[-1]


def compare(cluster, holder, origin):
    local, remote = (AdminAPI(f"http://{node.http}") for node in (holder, origin))
    path = "keyspaces/orders"
    wait_until(lambda: remote.get(f"{path}/keys"), "a leader", ignore=APIError)
    for value in ("1", "2", "x" * 1_000_000):
        revision = remote.put(f"{path}/key", {"value": {"data": value}}, key="k")["revision"]
    cluster.etcd(holder, "orders").kv.Compact(rpc.CompactionRequest(revision=revision - 1))
    position = {"after": revision - 1, "keyspace_id": local.get(f"{path}/keys")["keyspace_id"]}
    for route, query in [("keys", {}), ("key", {"key": "k"}), ("changes", position)]:
        found = remote.get(f"{path}/{route}", **query)
        assert "xxx" in str(found) and found == local.get(f"{path}/{route}", **query)

    def failure(api, *request, **query):
        with pytest.raises(APIError) as caught:
            api.call(*request, **query)
        return caught.value.status, caught.value.body

    for status, request, query in [
        (410, ("GET", f"{path}/changes"), {"after": 1}),
        (413, ("PUT", f"{path}/key", {"value": {"data": "x" * 1_600_000}}), {"key": "k"}),
        (404, ("GET", "keyspaces/missing/keys"), {}),
    ]:
        found = failure(remote, *request, **query)
        assert found[0] == status and found == failure(local, *request, **query)
