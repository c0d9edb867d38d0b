"""A keyspace sleeps until its next lease expires, and a crash does not give the lease that time again."""

import shutil
import signal
import time

import grpc
import pytest

from harness import rpc, run, wait_until


def remaining(cluster, lease):
    with cluster.etcd() as client:
        return client.lease.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=lease)).TTL


def grant_and_sleep(cluster, seconds):
    def attach():
        lease = client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=seconds)).ID
        client.put(b"held", b"1", lease=lease)
        return lease

    with cluster.etcd() as client:
        lease = wait_until(attach, "a put before the lease expires", ignore=grpc.RpcError)
    wait_until(lambda: not any(node.metric("martlet_groups_awake") for node in cluster.running), "sleep")
    return lease


def sleep_ten_seconds(cluster):
    def has_saved_six_times(node):
        file = node.data / "shard-0" / "clocks" / "sleep"
        return file.exists() and file.stat().st_size > 6 * 12 + 8

    wait_until(lambda: all(map(has_saved_six_times, cluster.nodes)), "ten seconds of sleep")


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
@pytest.mark.parametrize(("size", "lost"), [(1, None), (1, "clocks"), (1, "clocks.copy"), (3, "clocks")])
def test_a_crash_of_all_nodes_keeps_the_time_slept(make_cluster, size, lost):
    cluster = make_cluster(size=size)
    began = time.monotonic()
    lease = grant_and_sleep(cluster, 3600)
    sleep_ten_seconds(cluster)
    for node in cluster.nodes:
        node.kill()
        if lost:
            shutil.rmtree(node.data / "shard-0" / lost)
    for node in cluster.nodes:
        node.start(wait=False)
    for node in cluster.nodes:
        node.wait_ready()
    used = 3600 - remaining(cluster, lease)
    assert 8 <= used <= time.monotonic() - began + 1


@pytest.mark.long
@pytest.mark.parametrize("role", ["leader", "follower", "leaderless"])
def test_a_snapshot_keeps_the_time_slept(make_cluster, role, tmp_path):
    source, target = make_cluster(1 if role == "leader" else 3), make_cluster(1, start=False)
    began = time.monotonic()
    lease = grant_and_sleep(source, 3600)
    sleep_ten_seconds(source)
    file = tmp_path / "snapshot"
    own, *others = sorted(source.nodes, key=lambda node: node.metric("etcd_server_is_leader"))
    if role == "leaderless":
        for node in others:
            node.process.send_signal(signal.SIGSTOP)
        for node in others:
            node.kill()
        wait_until(lambda: not own.metric("etcd_server_has_leader"), "the loss of the leader")
    with source.etcd(own) as client:
        file.write_bytes(b"".join(part.blob for part in client.maintenance.Snapshot(rpc.SnapshotRequest())))
    (node,) = target.nodes
    words = ["--data-dir", node.data, "--name", node.name, *node.membership]
    run(node.binary, "snapshot", "restore", file, *words)
    target.start()
    assert 8 <= 3600 - remaining(target, lease) <= time.monotonic() - began + 1


@pytest.mark.long
@pytest.mark.parametrize("offline", [False, True], ids=["force-new-cluster", "recover"])
def test_a_forced_recovery_keeps_the_time_slept(make_cluster, offline):
    cluster = make_cluster(3)
    began = time.monotonic()
    lease = grant_and_sleep(cluster, 3600)
    sleep_ten_seconds(cluster)
    # A leader that outlived a follower would log the time.
    for node in cluster.nodes:
        node.process.send_signal(signal.SIGSTOP)
    for node in cluster.nodes:
        node.kill()
    own, other, _ = cluster.nodes
    if offline:
        for file in own.data.glob("shard-0/clocks*/sleep"):
            file.unlink()
        run(own.binary, "recover", *own.command[2:], "--from", other.data, "--accept", "missing-members")
    else:
        own.flags.append("--force-new-cluster")
    own.start()
    assert 8 <= 3600 - remaining(cluster, lease) <= time.monotonic() - began + 1
