"""Nodes find a new leader without the election timeout, and even if they have never heard of it."""

import grpc

from harness import wait_until
from harness.etcd import rpc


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


def test_a_node_follows_a_leader_that_joined_while_it_was_down(make_cluster):
    cluster = make_cluster(1)
    founder, absent = cluster.nodes[0], cluster.new_node()
    wait_until(lambda: cluster.cli("cluster", "add", "--learner", absent.peer), "add", ignore=AssertionError)

    def catch_up(value):
        wait_until(lambda: cluster.etcd(founder).put(b"k", value), "a write", ignore=grpc.RpcError)
        absent.start(wait=False)
        client, request = cluster.etcd(absent), rpc.RangeRequest(key=b"k", serializable=True)
        wait_until(
            lambda: client.kv.Range(request).kvs[0].value == value,
            "the learner to catch up",
            ignore=(grpc.RpcError, IndexError),
        )

    catch_up(b"before")
    absent.kill()
    newcomer = cluster.join()
    founder.flags += ["--heartbeat-interval", "50", "--election-timeout", "5000"]
    wait_until(lambda: founder.restart() or cluster.leader() is newcomer, "the newcomer to lead")
    catch_up(b"after")
