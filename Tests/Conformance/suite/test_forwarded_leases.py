"""A lease that is renewed through a node without a replica survives a partition of the replicas."""

import time
from itertools import combinations

import pytest

from harness import rpc, wait_until
from harness.partitions import PeerNetwork
from test_keyspace_forwarding import listed, put

TTL = 6


@pytest.mark.long
def test_renewals_leave_a_holder_that_misses_an_election(make_cluster):
    cluster = make_cluster(4, start=False)
    with PeerNetwork(cluster) as network:
        cluster.start()
        create = ("keyspace", "create", "app", "--replicas", "3")
        wait_until(lambda: cluster.cli(*create), "placement to be enabled", ignore=AssertionError)
        cluster.cli("cluster", "rebalance", "--pause")
        replicas = listed(cluster, "app")["replicas"]
        holders = [node for node in cluster.nodes if node.name in replicas]
        (origin,) = set(cluster.nodes) - set(holders)
        client, pairs = cluster.etcd(origin, "app"), list(combinations(holders, 2))
        # Each holder is left out once, because the test cannot tell where the renewal waits.
        for majority in pairs:
            put(client, b"k", b"v")
            lease = client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=TTL)).ID
            for pair in pairs:
                network.between(*pair).stall()
            renewals = client.lease.LeaseKeepAlive(iter([rpc.LeaseKeepAliveRequest(ID=lease)]))
            # The renewal's timeout doubles from 1 s to 8 s meanwhile.
            time.sleep(7.5)
            network.between(*majority).restore()
            assert next(renewals).TTL == TTL
            for pair in pairs:
                network.between(*pair).restore()
