"""Calls through a node without a replica continue when their holder stops, is drained or is cut off."""

import queue
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

from harness import rpc, wait_until
from harness.gateway import b64
from harness.partitions import PeerNetwork
from test_keyspace_forwarding import gateway, leader, listed, put, status


@pytest.fixture
def site(make_cluster):
    """The origin forwards to `holder`, which has given its leadership to the node of the `direct` client."""
    cluster = make_cluster(4, start=False)
    with PeerNetwork(cluster) as network:
        cluster.start()
        create = ("keyspace", "create", "app", "--replicas", "3")
        wait_until(lambda: cluster.cli(*create), "placement to be enabled", ignore=AssertionError)
        cluster.cli("cluster", "rebalance", "--pause")
        replicas = listed(cluster, "app")["replicas"]
        (origin,) = (node for node in cluster.nodes if node.name not in replicas)
        holder = leader(SimpleNamespace(etcd=cluster.etcd, running=set(cluster.nodes) - {origin}), "app")
        others = [node for node in cluster.nodes if node not in (origin, holder)]
        client, direct = cluster.etcd(origin, "app"), cluster.etcd(others[0], "app")
        put(client, b"other", b"")
        move = rpc.MoveLeaderRequest(targetID=status(direct).header.member_id)
        cluster.etcd(holder, "app").maintenance.MoveLeader(move)
        yield SimpleNamespace(
            network=network, origin=origin, holder=holder, others=others, client=client, direct=direct
        )


@pytest.mark.parametrize("size", [pytest.param(1, marks=pytest.mark.long), 1_100_000])
def test_a_compaction_does_not_overtake_a_watch(site, size):
    create = rpc.WatchCreateRequest(key=b"k", prev_kv=True)
    responses = site.client.watch.Watch(iter([rpc.WatchRequest(create_request=create)]), timeout=200)
    assert next(responses).created
    for node in site.others:
        site.network.between(site.origin, node).delay = 0.1
    with ThreadPoolExecutor() as pool:
        stopping = pool.submit(lambda: (site.holder.stop(), time.sleep(0.5)))
        while not stopping.done():
            # The watch needs none of these bytes, but they are part of the history that it must pass.
            site.direct.put(b"other", bytes(size))
            last = site.direct.put(b"k", b"v").header.revision
            site.direct.kv.Compact(rpc.CompactionRequest(revision=last))
    events = []
    while not events or events[-1].kv.mod_revision < last:
        response = next(responses)
        assert not response.canceled
        events += response.events
    assert [event.prev_kv.version for event in events] == list(range(len(events)))


@pytest.mark.parametrize("how", ["stop", pytest.param("drain", marks=pytest.mark.long)])
def test_a_waiter_gets_its_lock_in_a_full_keyspace(site, how):
    cluster, lock = site.origin.cluster, (site.origin, "app", "/v3/lock/lock", {"name": b64("l")})
    site.direct.put(b"l/first", b"")
    with ThreadPoolExecutor() as pool:
        waiter = pool.submit(gateway, *lock)
        wait_until(lambda: len(site.client.prefix(b"l/")) == 2, "the waiter's key")
        alarm = rpc.AlarmRequest(action=rpc.AlarmRequest.ACTIVATE, memberID=1, alarm=rpc.NOSPACE)
        site.client.maintenance.Alarm(alarm)
        if how == "stop":
            site.holder.stop()
        else:
            cluster.cli("cluster", "drain", site.holder.name, "--no-wait")
            cluster.cli("cluster", "rebalance", "--resume")
            wait_until(lambda: site.holder.name not in listed(cluster, "app")["replicas"], "the move", 120)
            cluster.cli("cluster", "rebalance", "--wait", "100")
        assert not waiter.done(), waiter.result()
        site.direct.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"l/first"))
        assert waiter.result()[0] == 200, waiter.result()
    assert len(site.direct.prefix(b"l/")) == 1


@pytest.mark.long
def test_the_shortest_lease_survives_a_holder_that_is_cut_off(site):
    requests = queue.SimpleQueue()
    renewals = site.client.lease.LeaseKeepAlive(iter(requests.get, None), timeout=200)
    lease = site.client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=2)).ID
    # etcd's Go client renews such a lease once a second.
    time.sleep(1.05)
    for node in site.others:
        site.network.between(site.holder, node).stall()
    requests.put(rpc.LeaseKeepAliveRequest(ID=lease))
    requests.put(None)
    assert next(renewals).TTL == 2
