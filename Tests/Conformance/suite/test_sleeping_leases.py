"""A keyspace sleeps until its next lease expires, and a crash does not give the lease that time again."""

import time

import pytest

from harness import rpc, wait_until


def remaining(cluster, lease):
    with cluster.etcd() as client:
        return client.lease.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=lease)).TTL


def grant_and_sleep(cluster, seconds):
    with cluster.etcd() as client:
        lease = client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=seconds)).ID
        client.put(b"held", b"1", lease=lease)
    wait_until(lambda: not any(node.metric("martlet_groups_awake") for node in cluster.running), "sleep")
    return lease


def test_a_sleeping_keyspace_wakes_to_expire_its_lease(single):
    with single.etcd() as client:
        lasting = grant_and_sleep(single, 3600)
        began = time.monotonic()
        grant_and_sleep(single, 2)
        # A serializable read does not wake the group.
        wait_until(lambda: client.get(b"held", serializable=True) is None, "the expiry")
        assert time.monotonic() - began >= 1.99
        assert remaining(single, lasting) > 0


@pytest.mark.long
@pytest.mark.parametrize("size", [1, 3])
def test_a_crash_of_all_nodes_keeps_the_time_slept(make_cluster, size):
    cluster = make_cluster(size=size)
    began = time.monotonic()
    lease = grant_and_sleep(cluster, 3600)

    def has_saved_six_times(node):
        file = node.data / "shard-0" / "clocks" / "sleep"
        return file.exists() and file.stat().st_size > 6 * 12 + 8

    wait_until(lambda: all(map(has_saved_six_times, cluster.nodes)), "ten seconds of sleep")
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start(wait=False)
    for node in cluster.nodes:
        node.wait_ready()
    used = 3600 - remaining(cluster, lease)
    assert 8 <= used <= time.monotonic() - began + 1
