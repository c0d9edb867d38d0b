"""A refused connection starts elections without the election timeout."""

import grpc

from harness import wait_until


def test_a_killed_leader_is_replaced_without_the_election_timeout(make_cluster):
    cluster = make_cluster(3, flags=["--shards", "2"])
    leader = cluster.leader()
    followers = [node for node in cluster.nodes if node is not leader]
    for node in followers:
        node.flags = [*node.flags, "--heartbeat-interval", "50", "--election-timeout", "50000"]
        node.restart()
        wait_until(lambda node=node: cluster.etcd(node).put(b"k", b"v"), "a write", ignore=grpc.RpcError)
    cluster.leader().kill()
    client = cluster.etcd(cluster.running[0])
    wait_until(lambda: client.put(b"k", b"w"), "a new leader", timeout=40, ignore=grpc.RpcError)
