"""A connection counts against its quota on whichever shard it is."""

import grpc
import pytest

from harness import PASSWORD, USER, rpc, wait_until
from test_shards import per_shard


def test_a_denied_call_keeps_the_permit_of_a_moved_connection(make_cluster):
    cluster = make_cluster(1, flags=["--shards", "4"])
    cluster.cli("keyspace", "create", "away")
    client = cluster.etcd(keyspace="away")
    with cluster.etcd(keyspace="away") as admin:
        admin.auth.UserAdd(rpc.AuthUserAddRequest(name=USER, password=PASSWORD))
        admin.auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user=USER, role="root"))
        admin.auth.AuthEnable(rpc.AuthEnableRequest())
        client.metadata.append(("token", admin.login(USER, PASSWORD)))

    def wait_for_moved(count):
        wait_until(lambda: sum(per_shard(cluster.nodes[0], "connections")[1:]) == count, "the connections")

    wait_for_moved(0)
    for _ in range(2):
        client.put(b"k", b"")
    wait_for_moved(1)
    cluster.cli("quota", "set", "connections=1")
    # The first call on the new shard has the ID of the one that acquired the permit.
    client.metadata[-1] = ("token", "2.0.00")
    with pytest.raises(grpc.RpcError, match="invalid auth token"):
        client.get(b"k")
    with pytest.raises(grpc.RpcError, match="too many requests"):
        cluster.etcd().get(b"k")
