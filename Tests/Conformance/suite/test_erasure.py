"""Deleted data leaves every file: markers are planted, deleted in each way, and searched for on disk."""

import contextlib
import os
import shutil
import time

import pytest
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AdminClient

from fixtures import references
from harness import consume, create_topic, find_paths, produce, rpc, run, wait_until
from harness.tenants import Tenants

MIB = 1 << 20
FLAGS = ["--shards", "1", "--record-memory-bytes", "8MiB", "--value-cache-bytes", "4096"]
# Data that stays in a snapshot, goes to a segment or a value file, and stays in a journal file.
SIZES = [40, 8_000, 200_000]


def delete_topic(cluster, name, secret):
    produce(cluster, create_topic(cluster, name), [secret])
    yield
    cluster.cli("topic", "delete", name, "--yes")
    cluster.cli("trash", "purge", name, "--yes")
    yield


def trim(cluster, name, offset):
    admin = AdminClient(cluster.kafka_config())
    (deletion,) = admin.delete_records([TopicPartition(name, 0, offset)]).values()
    deletion.result(90)


def trim_batches(cluster, name, secret):
    produce(cluster, create_topic(cluster, name), [secret])
    produce(cluster, name, [b"kept"])
    yield
    trim(cluster, name, 1)
    yield
    assert values(cluster, name) == [b"kept"]


def trim_within_a_batch(cluster, name, secret):
    produce(cluster, create_topic(cluster, name), [secret, b"kept"], {"linger.ms": 200})
    yield
    trim(cluster, name, 1)
    yield
    assert values(cluster, name) == [b"kept"]


def expire_records(cluster, name, secret):
    produce(cluster, create_topic(cluster, name), [secret])
    yield
    cluster.cli("topic", "set", name, "retention.ms=1", "--accept=retention")
    yield


def compact_topic(cluster, name, secret):
    create_topic(cluster, name, config={"cleanup.policy": "compact", "max.compaction.lag.ms": "100"})
    produce(cluster, name, [(b"key", secret)])
    yield
    produce(cluster, name, [(b"key", b"kept")])
    yield
    assert values(cluster, name) == [b"kept"]


def keyspace(cluster, name):
    cluster.cli("keyspace", "create", name)
    return cluster.etcd(keyspace=name)


def compacting(cluster, name, secret, delete):
    """Deletes a key with `delete`, beside enough live data that its file is not worth cleaning."""
    client, kept = keyspace(cluster, name), os.urandom(len(secret))
    lease = client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=3600)).ID
    client.put(b"key", secret, lease=lease)
    client.put(b"kept", kept)
    yield
    delete(client, lease)
    client.kv.Compact(rpc.CompactionRequest(revision=client.put(b"later", b"").header.revision))
    yield
    assert cluster.etcd(keyspace=name).get(b"kept") == kept


def delete_key(*place):
    return compacting(*place, lambda client, _: client.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"key")))


def overwrite_key(*place):
    return compacting(*place, lambda client, _: client.put(b"key", b"new"))


def revoke_lease(*place):
    return compacting(*place, lambda client, id: client.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=id)))


def expire_lease(*place):
    def expire(client, _):
        lease = client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=1)).ID
        client.put(b"key", b"", lease=lease, ignore_value=True)
        wait_until(lambda: client.get(b"key") is None, "the lease to expire")

    return compacting(*place, expire)


def drop_keyspace(cluster, name, secret):
    keyspace(cluster, name).put(b"key", secret)
    yield
    cluster.cli("keyspace", "drop", name, "--yes")
    cluster.cli("trash", "purge", name, "--yes")
    yield


WAYS = [delete_topic, trim_batches, trim_within_a_batch, expire_records, compact_topic]
WAYS += [delete_key, overwrite_key, revoke_lease, expire_lease, drop_keyspace]


def values(cluster, topic):
    return [message.value() for message in consume(cluster, topic)]


def search(cluster, secrets):
    """The files with either end of each secret. Random bytes stay literal in a compressed block."""
    found = {}
    for path in (path for node in cluster.nodes for path in find_paths(node.data, "*")):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            contents = path.read_bytes().rstrip(b"\0")
            for name, secret in secrets.items():
                if secret[:16] in contents or secret[-16:] in contents:
                    found.setdefault(name, []).append(path)
    return found


def wait_for_a_whole_pass(cluster):
    metric = "martlet_erasure_passes_total"
    wanted = {node: node.metric(metric) + 2 for node in cluster.nodes}
    wait_until(lambda: all(node.metric(metric) >= count for node, count in wanted.items()), "an erasure pass")


def sweep(cluster, ways, sizes, after_planting=None, after_deleting=None):
    secrets, stories, neighbours = {}, [], []
    create_topic(cluster, "neighbour")
    for way in ways:
        for size in sizes:
            name = f"{way.__name__.replace('_', '-')}-{size}"
            secrets[name] = os.urandom(size)
            stories.append(way(cluster, name, secrets[name]))
            next(stories[-1])
            neighbours.append(os.urandom(60_000 + 2 * size))
            produce(cluster, "neighbour", neighbours[-1:])
    if after_planting:
        after_planting(cluster)
    wait_until(lambda: search(cluster, secrets).keys() == secrets.keys(), "the search to find live data")
    for story in stories:
        next(story)
    if after_deleting:
        after_deleting(cluster)
    for name, secret in secrets.items():
        if name.startswith(("expire-records", "compact-topic")):
            wait_until(lambda name=name, secret=secret: secret not in values(cluster, name), name)
    wait_for_a_whole_pass(cluster)
    assert search(cluster, secrets) == {}
    for story in stories:
        next(story, None)
    assert values(cluster, "neighbour") == neighbours


def kill_and_start(cluster):
    for node in cluster.nodes:
        node.kill()
    cluster.start()


def test_deleted_data_leaves_an_idle_node(make_cluster):
    cluster = make_cluster(1, flags=[*FLAGS, "--erase-after", "1s"])
    sweep(cluster, [trim_within_a_batch, delete_key], [8_000])


@pytest.mark.long
@pytest.mark.parametrize("nodes, after_deleting", [(1, None), (3, kill_and_start)])
def test_every_way_of_deleting(make_cluster, nodes, after_deleting):
    cluster = make_cluster(nodes, flags=[*FLAGS, "--erase-after", "6s"])
    sweep(cluster, WAYS, SIZES, wait_for_a_whole_pass, after_deleting)


@pytest.mark.long
def test_a_node_that_keeps_restarting(make_cluster):
    cluster = make_cluster(1, flags=[*FLAGS, "--erase-after", "1m"])
    (node,) = cluster.nodes
    secrets = {"record": os.urandom(40)}
    list(delete_topic(cluster, "events", secrets["record"]))
    assert search(cluster, secrets)

    def erases_in_a_short_run():
        kill_and_start(cluster)
        time.sleep(4)
        return (node.data / "shard-0" / "erased").exists()

    wait_until(erases_in_a_short_run, "an erasure pass", 90)
    assert search(cluster, secrets) == {}


@pytest.mark.long
def test_the_names_of_deleted_keys(make_cluster):
    cluster = make_cluster(1, flags=[*FLAGS, "--erase-after", "2s"])
    cluster.cli("cluster", "config", "set", "log.retention.check.interval.ms=1000")
    keys = {"topic": os.urandom(40), "keyspace": os.urandom(40)}
    config = {"cleanup.policy": "compact", "max.compaction.lag.ms": "100", "delete.retention.ms": "2000"}
    create_topic(cluster, "state", config=config)
    produce(cluster, "state", [(keys["topic"], b"value")])
    client = cluster.etcd()
    client.put(keys["keyspace"], os.urandom(200_000))
    wait_until(lambda: search(cluster, keys).keys() == keys.keys(), "the search to find live data")
    produce(cluster, "state", [(keys["topic"], None), (b"last", b"kept")])
    deletion = client.kv.DeleteRange(rpc.DeleteRangeRequest(key=keys["keyspace"]))
    client.kv.Compact(rpc.CompactionRequest(revision=deletion.header.revision))
    wait_for_a_whole_pass(cluster)
    client.kv.Compact(rpc.CompactionRequest(revision=client.put(b"later", b"").header.revision))
    wait_until(lambda: not search(cluster, keys), "the erasure")
    assert values(cluster, "state") == [b"kept"]


@pytest.mark.long
def test_a_deleted_consumer_group(make_cluster):
    cluster = make_cluster(1, flags=[*FLAGS, "--erase-after", "2s"])
    group = os.urandom(16).hex()
    with contextlib.closing(Consumer(cluster.kafka_config({"group.id": group}))) as consumer:
        consumer.commit(offsets=[TopicPartition(create_topic(cluster, "events"), 0, 0)], asynchronous=False)
    wait_for_a_whole_pass(cluster)
    assert search(cluster, {"group": group.encode()})
    cluster.cli("group", "delete", group, "--yes")
    wait_for_a_whole_pass(cluster)
    assert search(cluster, {"group": group.encode()}) == {}


@pytest.mark.long
def test_a_deleted_tenant(make_cluster):
    cluster = make_cluster(1, secured=True, start=False, flags=[*FLAGS, "--erase-after", "2s"])
    tenants = Tenants(cluster)
    acme = tenants.create_tenant("acme")
    secrets = {name: os.urandom(16).hex().encode() for name in ("record", "key")}
    produce(acme, create_topic(acme, "events"), [secrets["record"]])
    acme.etcd().put(b"key", secrets["key"])
    wait_for_a_whole_pass(cluster)
    wait_until(lambda: search(cluster, secrets).keys() == secrets.keys(), "the search to find live data")
    tenants.admin.cli("tenant", "delete", "acme", "--yes")
    tenants.admin.cli("trash", "purge", "acme", "--yes")
    wait_for_a_whole_pass(cluster)
    assert search(cluster, secrets) == {}


@pytest.mark.long
def test_an_encrypted_node_keeps_no_shared_records(make_cluster):
    cluster = make_cluster(1, start=False)
    (node,) = cluster.nodes
    (node.folder / "wrapping.key").write_text(references.WRAPPING_KEY)
    node.flags = [*FLAGS, *references.KINDS["encrypted"]]
    cluster.start()
    records = [os.urandom(300_000) for _ in range(40)]
    produce(cluster, create_topic(cluster, "events"), records)
    wait_until(lambda: find_paths(node.data, "*.refs"), "references")
    node.flags += ["--erase-after", "2s"]
    node.restart()
    wait_for_a_whole_pass(cluster)
    assert not find_paths(node.data, "records-*")
    assert values(cluster, "events") == records


@pytest.mark.long
@pytest.mark.parametrize("nodes", [1, 3])
def test_files_that_are_moved_away_and_back_lose_nothing_and_are_erased(make_cluster, tmp_path, nodes):
    cluster = make_cluster(nodes, flags=[*FLAGS, "--erase-after", "2s"])
    records = {create_topic(cluster, topic): [] for topic in ("kept", "deleted")}
    for topic in list(records) * 12:
        records[topic].append(os.urandom(300_000))
        produce(cluster, topic, records[topic][-1:])
    wait_for_a_whole_pass(cluster)
    kept = search(cluster, dict(enumerate(records["kept"])))
    files = {path for paths in kept.values() for path in paths if path.name.startswith("records-")}
    for number, path in enumerate(files):
        path.rename(tmp_path / f"moved-{number}")
    cluster.cli("topic", "delete", "deleted", "--yes")
    cluster.cli("trash", "purge", "deleted", "--yes")
    wait_until(lambda: all("records are lost" in node.log for node in cluster.nodes), "the loss", 120)
    for number, path in enumerate(files):
        (tmp_path / f"moved-{number}").rename(path)
    assert values(cluster, "kept") == records["kept"]
    wait_until(lambda: not search(cluster, dict(enumerate(records["deleted"]))), "the erasure")


@pytest.fixture
def btrfs(tmp_path):
    image, folder = tmp_path / "image", tmp_path / "btrfs"
    folder.mkdir()
    run("truncate", "-s", "400M", image)
    if not shutil.which("mkfs.btrfs"):
        pytest.skip("mkfs.btrfs is not installed")
    run("mkfs.btrfs", "-q", image)
    if (mount := run("mount", "-o", "loop", image, folder, check=False)).returncode:
        pytest.skip(f"cannot mount Btrfs: {mount.stderr.strip()}")
    yield folder
    run("umount", "--lazy", folder)
    image.unlink()


def start_on(folder, make_cluster):
    cluster = make_cluster(1, start=False, flags=FLAGS)
    cluster.nodes[0].data = folder / "data"
    cluster.start()
    return cluster


def used_bytes(folder):
    run("sync", "-f", folder)
    return shutil.disk_usage(folder).used


@pytest.mark.long
def test_btrfs_frees_a_deleted_topic_beside_a_slow_one(btrfs, make_cluster):
    cluster = start_on(btrfs, make_cluster)
    slow = [os.urandom(60_000) for _ in range(25)]
    for topic in "busy", "slow":
        create_topic(cluster, topic)
    for record in slow:
        produce(cluster, "busy", [os.urandom(900_000)] * 4)
        produce(cluster, "slow", [record])
    before = used_bytes(btrfs)
    cluster.cli("topic", "delete", "busy", "--yes")
    cluster.cli("trash", "purge", "busy", "--yes")
    wait_until(lambda: used_bytes(btrfs) < before - 40 * MIB, "space to be freed")
    kill_and_start(cluster)
    assert values(cluster, "slow") == slow


@pytest.mark.long
def test_a_node_starts_on_a_full_btrfs(btrfs, make_cluster):
    cluster = start_on(btrfs, make_cluster)
    (node,) = cluster.nodes
    cluster.etcd().put(b"key", b"value")
    node.stop()
    for number, size in enumerate(["1M", "4k", "4k"]):
        run("dd", "if=/dev/zero", f"of={btrfs}/filler-{number}", f"bs={size}", check=False)
        run("sync", "-f", btrfs)
    node.start(wait=False)
    wait_until(lambda: node.get("/metrics")[0] == 200, "the node to start", ignore=OSError)
    (btrfs / "filler-0").unlink()
    node.wait_ready()
    assert cluster.etcd().get(b"key") == b"value"
