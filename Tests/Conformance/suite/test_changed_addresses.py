"""A stopped cluster restarts at other peer addresses, and records them."""

import grpc
import pytest

from harness import Authority, rpc, wait_until
from ports import free_port


def restart_with(cluster, ports, names_joiners=False, flags=(), scheme="http"):
    def entries(nodes):
        return ",".join(f"{node.name}={node.peer}" for node in nodes)

    founders = [node for node in cluster.nodes if node.membership[0] == "--cluster"]
    for node, port in zip(cluster.nodes, ports, strict=True):
        node.kill()
        node.ports["peer"] = port
    for node in founders:
        node.membership = ["--cluster", entries(founders)]
    for node in cluster.nodes:
        node.flags = ["--peer-addresses", entries(cluster.nodes)] if names_joiners else list(flags)
    client = cluster.start().etcd()

    def are_recorded():
        members = client.cluster.MemberList(rpc.MemberListRequest()).members
        return {m.name: list(m.peerURLs) for m in members} == {
            n.name: [f"{scheme}://{n.peer}"] for n in cluster.nodes
        }

    wait_until(are_recorded, "the new addresses", ignore=grpc.RpcError)
    assert wait_until(lambda: client.get(b"k"), "a read", ignore=grpc.RpcError) == b"v"


@pytest.mark.long
def test_founders_take_new_and_each_others_addresses(make_cluster):
    cluster = make_cluster(3)
    cluster.etcd().put(b"k", b"v")
    first, second, _ = (node.ports["peer"] for node in cluster.nodes)
    restart_with(cluster, [second, first, free_port()], flags=["--peer-addresses", f"N2=127.0.0.1:{first}"])
    wait_until(lambda: "unknown=N2" in cluster.nodes[0].log, "a warning about the misspelt name")


def test_peer_urls_follow_when_tls_is_turned_on(make_cluster):
    cluster = make_cluster(2)
    cluster.join()
    cluster.etcd().put(b"k", b"v")
    authority = Authority(cluster.folder, "peers")
    cert, key = authority.issue("peer", "IP:127.0.0.1")
    flags = ["--peer-cert-file", cert, "--peer-key-file", key, "--peer-ca-file", authority.cert]
    restart_with(cluster, [node.ports["peer"] for node in cluster.nodes], flags=flags, scheme="https")


@pytest.mark.long
def test_members_that_joined_are_found_by_name(make_cluster):
    cluster = make_cluster(1)
    for _ in range(2):
        cluster.join()
    cluster.wait_for_brokers()
    cluster.etcd().put(b"k", b"v")
    ports = [free_port() for _ in cluster.nodes]
    restart_with(cluster, ports, names_joiners=True)
    restart_with(cluster, ports)
