"""Data directories and backups written by the releases open whole. See released/generate.py."""

import json
import shutil
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from fixtures import fragments
from harness import MARTLET, PASSWORD, create_topic, produce, rpc, run, wait_until
from harness.kafka import ask_leader
from harness.values import hash_of, value_files
from released import (
    FIRST,
    FOLDER,
    FOURTH,
    LAST,
    SECOND,
    THIRD,
    encrypted,
    manifest,
    services,
    state,
    stored_cluster,
    unpack,
)
from released import values as stored
from released.services import values
from released.state import PREFIXES

pytestmark = pytest.mark.timeout(600)

DAY = 86_400_000
since_the_second_release = pytest.mark.parametrize(
    "commit", [*(pytest.param(commit, marks=pytest.mark.long) for commit in (SECOND, THIRD)), LAST]
)


def for_each_prefix(check):
    with ThreadPoolExecutor() as pool:
        list(pool.map(check, PREFIXES))


@pytest.mark.long
@pytest.mark.parametrize("size", [1, 3])
def test_data_directories_of_the_first_release_open_whole(make_cluster, size):
    check_state(stored_cluster(make_cluster, FIRST, size).start(), manifest(FIRST, size)["state"])


@pytest.mark.long
def test_a_full_stop_upgrade_ignores_the_hold_and_a_member_that_is_down(make_cluster):
    cluster = stored_cluster(make_cluster, FIRST, flags=["--hold-feature-level"])
    *started, absent = cluster.nodes
    for node in started:
        node.start(wait=False)
    for node in started:
        node.wait_ready()

    def is_upgraded():
        status = json.loads(cluster.cli("cluster", "upgrade", "status", "-o", "json").stdout)
        return status["level"] == status["newest_level"]

    wait_until(is_upgraded, "the newest level")
    cluster.etcd().put(b"upgraded", b"yes")
    absent.start()
    assert cluster.etcd(absent).get(b"upgraded") == b"yes"


@pytest.mark.long
@pytest.mark.parametrize("commit", [FIRST, THIRD])
def test_keyspaces_migrate_to_value_files_in_place(make_cluster, commit):
    size, flags = 1 if commit == FIRST else 3, ["--value-cache-bytes", "1KiB"]
    cluster = stored_cluster(make_cluster, commit, size, client_certs=commit != FIRST, flags=flags)
    if commit == FIRST:
        cluster.start()
    else:
        services.start(cluster)
    for node in cluster.nodes:
        wait_until(lambda node=node: any("groups/2/" in str(path) for path in value_files(node)), "files")
    for node in cluster.nodes:
        node.kill()
    cluster.start()
    for prefix, expected in manifest(commit, size)["state"].items():
        assert state.read_default_keyspace(cluster, prefix) == expected["default keyspace"]
    assert len({hash_of(cluster.etcd(node)) for node in cluster.nodes}) == 1


@since_the_second_release
def test_data_directories_with_tenants_and_services_open_whole(make_cluster, commit):
    cluster = stored_cluster(make_cluster, commit, client_certs=True)
    for node in cluster.nodes:
        node.env["MARTLET_SHARDS"] = ""
    tenants = services.start(cluster)
    for_each_prefix(lambda prefix: check_services(tenants, commit, prefix))
    for_each_prefix(lambda prefix: services.resume(tenants, prefix))
    check_state(cluster, manifest(commit)["state"])
    head = manifest(commit)["audit head"]
    assert services.verify_audit_log(tenants, "--head", head) != head


def check_services(tenants, commit, prefix, is_restored=False):
    expected = manifest(commit)["services"][prefix]
    # These releases counted the keyspace of the cache's rules.
    expected["tenant"]["keyspaces"] -= 1
    if is_restored:
        # Instances register again after a restore.
        expected["service"]["instances"] = []
    assert services.without_additions(services.read(tenants, prefix), expected) == expected


def check_state(cluster, expected):
    def check(prefix):
        assert state.read(cluster, prefix) == expected[prefix]
        check_permissions(cluster, prefix)
        check_producer_sequence(cluster, prefix)
        check_open_transaction_is_aborted(cluster, prefix)

    for_each_prefix(check)
    check_retention_keeps_unset_timestamps(cluster, expected)

    # The directories now hold the writes of both versions.
    for node in cluster.nodes:
        node.kill()
    cluster.start()
    for prefix in PREFIXES:
        assert state.read_default_keyspace(cluster, prefix) == expected[prefix]["default keyspace"]
        assert values(cluster, f"{prefix}-idempotent") == [b"once", b"next"]


def check_permissions(cluster, prefix):
    reader = cluster.etcd(login=False)
    reader.login(prefix, PASSWORD)
    with pytest.raises(grpc.RpcError, match="permission denied"):
        reader.put(f"/{prefix}/versions".encode(), b"forbidden")


def check_producer_sequence(cluster, prefix):
    topic = f"{prefix}-idempotent"
    assert state.send_batch(cluster, topic, state.batch([b"once"], sequence=0)) == 0
    assert state.send_batch(cluster, topic, state.batch([b"next"], sequence=1)) == 1


def check_open_transaction_is_aborted(cluster, prefix):
    topic = f"{prefix}-transactions"
    producer = state.transactional_producer(cluster, prefix)
    producer.begin_transaction()
    producer.produce(topic, b"resumed")
    producer.commit_transaction(60)
    wait_until(lambda: values(cluster, topic) == [b"committed", b"after", b"resumed"], "the commit")
    assert state.read_offset(cluster, prefix, "transactional") == [1, ""]


def check_retention_keeps_unset_timestamps(cluster, expected):
    """Retention ends a day before the records' real time, so only reading -1 as a time deletes them."""
    retention = int(time.time() * 1000) - state.TIMESTAMP + DAY
    topics = {
        f"{prefix}-{name}": expected[prefix]["topics"][f"{prefix}-{name}"]["records"]
        for prefix in PREFIXES
        for name in ("unset-max-timestamp", "no-timestamps")
    }
    for topic in topics:
        cluster.cli("topic", "set", topic, f"retention.ms={retention}", "--accept=retention")
    cluster.cli("cluster", "config", "set", "log.retention.check.interval.ms=500")
    # Records that really are too old show when retention has run on every node.
    create_topic(cluster, "expired", len(cluster.nodes), 1, {"retention.ms": str(retention)})
    for partition in range(len(cluster.nodes)):
        produce(cluster, "expired", [b"old"], partition=partition, timestamp=state.TIMESTAMP - 2 * DAY)
    wait_until(lambda: not values(cluster, "expired"), "retention", interval=1)
    assert {topic: state.read_records(cluster, topic) for topic in topics} == topics


@pytest.mark.parametrize(("commit", "size"), [(FIRST, 1), (FIRST, 3), (SECOND, 1), (THIRD, 1), (LAST, 1)])
def test_a_keyspace_backup_restores(make_cluster, commit, size):
    cluster = make_cluster(size, start=False)
    for node in cluster.nodes:
        target = ["--data-dir", node.data, "--name", node.name, *node.membership]
        run(MARTLET, "snapshot", "restore", FOLDER / commit / "backup.snapshot", *target, "--keep-revisions")
    cluster.auth_enabled = True
    cluster.start()
    for prefix, expected in manifest(commit, 1 if commit == FIRST else 3)["state"].items():
        assert state.read_default_keyspace(cluster, prefix) == expected["default keyspace"]
        check_permissions(cluster, prefix)
    cluster.etcd().put(b"next", b"written")


@since_the_second_release
def test_a_cluster_backup_restores(make_cluster, commit):
    cluster = make_cluster(1, secured=True, client_certs=True, start=False)
    unpack("backups", cluster.folder, commit)
    tenants = services.start(cluster)
    services.backup(tenants, "restore", manifest(commit)["backup"], "--skip-existing")

    def check(prefix):
        expected = manifest(commit)["state"][prefix]
        for topic in (f"{prefix}-{name}" for name in ("codecs", "compacted", "trimmed")):
            assert state.read_records(cluster, topic) == expected["topics"][topic]["records"]
        assert {group: state.read_offset(cluster, prefix, group) for group in state.GROUPS} == expected[
            "offsets"
        ]
        check_services(tenants, commit, prefix, is_restored=True)
        admin = tenants.certificate(f"{prefix}/admin")
        services.resume_system_keyspaces(admin, is_restored=True)
        assert produce(admin, "cold", [b"three"])[0].offset() > 10**9

    for_each_prefix(check)


@since_the_second_release
def test_an_encrypted_cluster_backup_restores(make_cluster, commit):
    cluster = make_cluster(1, start=False, flags=encrypted.FLAGS)
    node = cluster.nodes[0]
    unpack("encrypted", cluster.folder, commit)
    shutil.rmtree(node.data)
    cluster.start()
    listed = run(MARTLET, "backup", "list", "--object-store", node.folder / "backups", "-o", "json")
    run(
        MARTLET,
        "backup",
        "restore",
        json.loads(listed.stdout)[0]["id"],
        "--endpoints",
        node.http,
        "--timeout",
        "30",
    )
    produce(cluster, "orders", [b"next"])
    assert values(cluster, "orders") == [*encrypted.RECORDS, b"next"]
    assert values(cluster, "cold") == [cluster.etcd().get(b"second")] == [encrypted.CANARY]


def test_tiered_manifests_and_an_encrypted_directory_open_whole(make_cluster):
    cluster = make_cluster(1, start=False, flags=encrypted.FLAGS)
    (node,) = cluster.nodes
    unpack("encrypted", cluster.folder, THIRD)
    unpack("nodes-3", cluster.folder / "plain", THIRD)
    # A running leader would replace its manifest.
    sealed = shutil.copytree(node.data / "objects", cluster.folder / "sealed")
    node.env["MARTLET_SHARDS"] = ""
    cluster.start()
    assert values(cluster, "orders") == encrypted.RECORDS
    assert values(cluster, "cold") == [cluster.etcd().get(b"first")] == [encrypted.CANARY]

    def recovered(store, topic):
        flags = ["--object-store", store, "--endpoints", cluster.bootstrap, "--timeout", "30"]
        flags += ["--encryption-key-file", node.folder / "wrapping.key"]
        run(MARTLET, "object-store", "recover", topic, "--as", store.name, *flags)
        return values(cluster, store.name)

    assert recovered(sealed, "cold") == [encrypted.CANARY]
    assert recovered(cluster.folder / "plain/objects", "snapshot/cold") == [b"one", b"two"]


def test_a_snapshot_in_fragments_opens_whole(make_cluster):
    cluster = make_cluster(1, start=False)
    unpack("fragments", cluster.folder, THIRD)
    cluster.nodes[0].env["MARTLET_SHARDS"] = ""
    cluster.start()
    name = fragments.GROUP
    group = ask_leader(cluster, lambda admin: admin.describe_consumer_groups([name])[name].result(60))
    assert len(group.members) == fragments.MEMBER_COUNT


def test_value_files_durable_rows_and_the_trash_open_whole(make_cluster):
    cluster = make_cluster(1, start=False)
    node = stored.prepare(cluster)
    unpack("values", cluster.folder, FOURTH)
    node.env["MARTLET_SHARDS"] = ""
    cluster.start()
    assert stored.read_keys(cluster) == stored.KEYS
    assert stored.read_rows(node) == stored.ROWS
    lease = cluster.etcd().lease.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=stored.LEASE, keys=True))
    assert lease.keys == [b"leased"] and stored.LEASE_SECONDS - 600 < lease.TTL <= stored.LEASE_SECONDS
    cluster.cli("trash", "restore", "deleted", "--yes")
    assert values(cluster, "deleted") == [b"kept"]
    assert values(cluster, "cold") == [b"tiered"]


@pytest.mark.long
def test_a_backup_with_runs_of_versions_and_durable_rows_restores(make_cluster):
    cluster = make_cluster(1, start=False)
    node = stored.prepare(cluster)
    unpack("values", cluster.folder, FOURTH)
    shutil.rmtree(node.data)
    cluster.start()
    cluster.cli("backup", "restore", "latest", "--timeout", "60")
    assert stored.read_keys(cluster) == stored.KEYS
    assert stored.read_rows(node) == stored.ROWS
    assert values(cluster, "cold") == [b"tiered"]
