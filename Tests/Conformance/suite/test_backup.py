"""Backups of an encrypted, secured cluster with a node down, restored into it and onto a single node."""

import json
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from types import SimpleNamespace

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource

from harness import consume, create_topic, free_port, produce, rpc, run, wait_until
from harness.admin import AdminAPI, with_admin_api
from harness.cluster import MARTLET, PASSWORD, USER
from harness.kafka import delete_records
from harness.tenants import Account

INPUTS = 4_000
CANARY = b"a value that must not be readable in the store"
OUTPUTS = ("ledger", "receipts")


def backup(account, *words, **options):
    """Run `martlet backup create` or `restore`."""
    return account.cli(
        "backup", *words, "-o", "json", role="http-tls", node=account.cluster.running[0], **options
    )


def create(account):
    return json.loads(backup(account, "create").stdout)


def offline(store, *words, **options):
    return run(MARTLET, "backup", *words, "--object-store", store, **options)


def restore_anonymously(cluster, backup_id):
    run(MARTLET, "backup", "restore", backup_id, "--endpoints", cluster.nodes[0].http, "--timeout", "30")


def new_key(path):
    path.write_text(os.urandom(32).hex())
    return path


def committed(account, group, topic, partitions):
    consumer = Consumer(account.kafka_config({"group.id": group}))
    try:
        return consumer.committed([TopicPartition(topic, index) for index in range(partitions)], 60)
    finally:
        consumer.close()


def records(account, topic):
    return [(m.partition(), m.offset(), m.key(), m.value(), m.timestamp()) for m in consume(account, topic)]


def topics(account):
    return {
        name for name in AdminClient(account.kafka_config()).list_topics(timeout=60).topics if name[0] != "_"
    }


class Job:
    """Copies one partition of `input` to both outputs in transactions, and aborts every fourth attempt."""

    def __init__(self, account, partition):
        self.account, self.partition = account, partition
        self.commits = 0
        self.stop = threading.Event()

    def run(self):
        consumer = Consumer(self.account.kafka_config({"group.id": "job", "enable.auto.commit": False}))
        consumer.assign([TopicPartition("input", self.partition, 0)])
        config = {"transactional.id": f"job-{self.partition}", "linger.ms": 0, "retry.backoff.ms": 10}
        producer = Producer(self.account.kafka_config(config))
        producer.init_transactions(60)
        for topic in OUTPUTS:
            producer.list_topics(topic, 60)
        while not self.stop.is_set():
            if (message := consumer.poll(0.2)) is None or message.error():
                continue
            for is_aborted in (True, False) if message.offset() % 3 == 1 else (False,):
                producer.begin_transaction()
                for topic in OUTPUTS:
                    producer.produce(topic, message.value(), partition=message.offset() % 2)
                position = TopicPartition("input", self.partition, message.offset() + 1)
                producer.send_offsets_to_transaction([position], consumer.consumer_group_metadata(), 60)
                producer.flush(60)
                (producer.abort_transaction if is_aborted else producer.commit_transaction)(60)
            self.commits += 1
        consumer.close()


def back_up_under_load(root, acme):
    """Return the IDs of backups taken while two jobs commit and another transaction stays open."""
    late = Producer(acme.kafka_config({"transactional.id": "late", "transaction.timeout.ms": 600_000}))
    late.init_transactions(60)
    late.begin_transaction()
    late.produce("ledger", b"committed after the backups", partition=0)
    late.flush(60)
    jobs, ids = [Job(acme, partition) for partition in range(2)], []
    with ThreadPoolExecutor() as pool:
        futures = [pool.submit(job.run) for job in jobs]
        try:
            for _ in range(3):
                goals = [job.commits + 3 for job in jobs]
                wait_until(
                    lambda goals=goals: (
                        any(future.done() for future in futures)
                        or all(job.commits >= goal for job, goal in zip(jobs, goals, strict=True))
                    ),
                    "more transactions",
                )
                ids.append(create(root)["id"])
        finally:
            for job in jobs:
                job.stop.set()
        for future in futures:
            future.result()
    late.commit_transaction(60)
    return ids


def check_exactly_once(account):
    """Both outputs hold exactly the inputs before the committed offsets. Returns their number."""
    offsets = committed(account, "job", "input", 2)
    done = sorted(f"{each.partition}-{n}".encode() for each in offsets for n in range(each.offset))
    assert len(done) >= 6
    for topic in OUTPUTS:
        assert sorted(message.value() for message in consume(account, topic)) == done
    return len(done)


def populate(tenants):
    root, acme = tenants.root, tenants.create_tenant("acme")
    bob = tenants.create_user("acme/bob")
    tenants.allow("acme/bob", "--consumer", "--topic", "input", "--group", "harness")
    root.cli("quota", "set", "--tenant", "acme", "partitions=100")
    root.cli("cluster", "config", "set", "num.partitions=2")
    for topic in ("input", *OUTPUTS):
        create_topic(acme, topic, 2)
    for partition in range(2):
        produce(acme, "input", [f"{partition}-{n}".encode() for n in range(INPUTS)], partition=partition)
    create_topic(root, "orders", 2, config={"retention.ms": "987654321", "min.insync.replicas": "2"})
    produce(root, "orders", [CANARY, *(os.urandom(2_000) for _ in range(200))], partition=0)
    produce(root, "orders", [(b"key", b"zipped" * 50)] * 20, {"compression.type": "zstd"}, partition=1)
    delete_records(root, "orders", 1, 7)
    consumer = Consumer(root.kafka_config({"group.id": "billing"}))
    offsets = [TopicPartition("orders", 0, 50, "note"), TopicPartition("orders", 1, 9_999)]
    consumer.commit(offsets=offsets, asynchronous=False)
    consumer.close()
    root.cli("keyspace", "create", "config")
    for value in ("one", "two"):
        root.cli("kv", "put", "a", value, "--keyspace", "config")
    root.cli("kv", "put", "greeting", CANARY.decode())
    acme.cli("kv", "put", "owner", "acme")
    paused = tenants.create_tenant("paused")
    produce(paused, create_topic(paused, "old"), [b"kept while suspended"])
    root.cli("tenant", "suspend", "paused")
    return acme, bob, paused


@pytest.fixture(scope="module")
def source(make_module_cluster, s3, tmp_path_factory):
    """The cluster, whose backups are in S3, and a directory with a copy of them."""
    folder = tmp_path_factory.mktemp("backups")
    key = new_key(folder / "wrapping.key")
    flags = [*s3.flags("source"), "--encryption-key-file", key]
    tenants = with_admin_api(make_module_cluster(3, secured=True, start=False, flags=flags)).degrade()
    acme, bob, paused = populate(tenants)
    ids = back_up_under_load(tenants.root, acme)
    for name in s3.objects("source/backups/"):
        path = folder / "store" / name.removeprefix("source/")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(s3.get(name))
    accounts = {"root": tenants.root, "acme": acme, "bob": bob, "paused": paused}
    return SimpleNamespace(tenants=tenants, ids=ids, key=key, store=folder / "store", **accounts)


@pytest.fixture(scope="module")
def restored(source, make_module_cluster):
    """The admin of a single node that was restored from the last backup."""
    key = ["--encryption-key-file", source.key]
    cluster = make_module_cluster(1, secured=True, start=False, flags=["--backup-store", source.store, *key])
    node, last = cluster.nodes[0], source.ids[-1]
    assert last in run(MARTLET, "backup", "list", "--object-store", source.store).stdout
    assert "is intact" in run(MARTLET, "backup", "verify", last, "--object-store", source.store, *key).stdout
    node.ports["http-tls"] = free_port()
    node.flags += [
        "--listener",
        f"protocol=http,name=admin,address=localhost:{node.ports['http-tls']},tls=on",
    ]
    node.start()
    root = Account(cluster, USER, PASSWORD)
    wait_until(lambda: cluster.cli("user", "create", USER, input=PASSWORD + "\n"), ignore=AssertionError)
    wait_until(lambda: root.cli("cluster", "secure", "--admin", USER), ignore=AssertionError)
    backup(root, "restore", last)
    return root


def moved(account, root, tenant=None):
    """The same login on the cluster of `root`, optionally in a tenant of another name."""
    login = f"{tenant}/{account.login.split('/')[1]}" if tenant else account.login
    return Account(root.cluster, login, account.password)


def test_records_keep_their_offsets_settings_and_consumers(source, restored):
    assert records(restored, "orders") == records(source.root, "orders")
    admin = AdminClient(restored.kafka_config())
    (described,) = admin.describe_configs([ConfigResource("topic", "orders")]).values()
    settings = described.result(60)
    assert settings["retention.ms"].value == "987654321"
    offsets = committed(restored, "billing", "orders", 2)
    end = produce(restored, "orders", [b"new"], partition=1)[0].offset()
    assert [(each.offset, each.metadata or "") for each in offsets] == [(50, "note"), (end, "")]
    assert end > 10**9


def test_users_acls_quotas_and_keys_are_restored(source, restored):
    bob = moved(source.bob, restored)
    assert len(consume(bob, "input")) == 2 * INPUTS
    with pytest.raises(KafkaException, match="AUTHORIZATION"):
        produce(bob, "input", [b"denied"])
    assert "100" in restored.cli("quota", "list", "--tenant", "acme").stdout
    assert "2" in restored.cli("cluster", "config", "get", "num.partitions").stdout
    assert "acme" in moved(source.acme, restored).cli("kv", "get", "owner").stdout
    assert CANARY.decode() in restored.etcdctl("get", "greeting").stdout
    assert json.loads(restored.etcdctl("get", "greeting", "-w", "json").stdout)["header"]["revision"] > 10**9
    paused = moved(source.paused, restored)
    assert "suspended" in paused.cli("kv", "get", "a", check=False).stderr
    restored.cli("tenant", "resume", "paused")
    assert [message.value() for message in consume(paused, "old")] == [b"kept while suspended"]


def test_every_backup_has_whole_transactions_with_their_offsets(source, restored):
    counts = []
    for number, backup_id in enumerate(source.ids[:-1]):
        backup(restored, "restore", backup_id, "--tenant", "acme", "--as", f"acme{number}")
        counts.append(check_exactly_once(moved(source.acme, restored, f"acme{number}")))
    counts.append(check_exactly_once(moved(source.acme, restored)))
    assert counts[0] < counts[1] < counts[2]


def test_a_topic_and_a_keyspace_are_restored_beside_their_originals(source):
    root, last = source.root, source.ids[-1]
    for selection in (["--topic", "orders"], ["--keyspace", "config"], ["--tenant", "acme"], []):
        assert "nothing was restored" in backup(root, "restore", last, *selection, check=False).stderr
    backup(root, "restore", last, "--topic", "orders", "--as", "copy", "--dry-run")
    assert "copy" not in topics(root)
    backup(root, "restore", last, "--topic", "orders", "--as", "copy")
    assert records(root, "copy") == records(root, "orders")
    backup(root, "restore", last, "--keyspace", "config", "--as", "copy", "--keep-revisions")
    assert "one" in root.cli("kv", "get", "a", "--keyspace", "copy", "--revision", "2").stdout


@pytest.mark.parametrize("use", ["lease", "user", "login"])
def test_a_keyspace_in_use_without_writes_is_found_before_anything_changes(source, restored, use):
    name = f"has-{use}"
    restored.cli("keyspace", "create", name)
    command = ["restore", source.ids[-1], "--keyspace", "config", "--as", name]
    backup(restored, *command, "--dry-run")
    client = restored.etcd(keyspace=name)
    if use == "lease":
        client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=600))
    else:
        client.auth.UserAdd(rpc.AuthUserAddRequest(name="root", password="secret"))
    if use == "login":
        client.auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user="root", role="root"))
        client.auth.AuthEnable(rpc.AuthEnableRequest())
    assert "nothing was restored" in backup(restored, *command, check=False).stderr


def test_the_next_backup_uploads_only_what_is_new(source, s3):
    root = source.root
    create_topic(root, "grows")
    produce(root, "grows", [os.urandom(1_000) for _ in range(1_000)])
    assert create(root)["uploaded_bytes"] > 1_000_000
    produce(root, "grows", [os.urandom(1_000) for _ in range(100)])
    second = create(root)
    assert 100_000 < second["uploaded_bytes"] < 300_000
    assert sum(s3.objects(f"source/backups/data/{second['id']}/").values()) < 300_000

    root.cli("topic", "delete", "grows", "--yes")
    source.tenants.sync()
    produce(root, create_topic(root, "grows"), [b"another topic"])
    backup(root, "restore", create(root)["id"], "--topic", "grows", "--as", "regrown")
    assert [message.value() for message in consume(root, "regrown")] == [b"another topic"]


@contextmanager
def damaged(path, how):
    original = path.read_bytes()
    if how == "missing":
        path.unlink()
    else:
        path.write_bytes(original[:-1] + (bytes([original[-1] ^ 1]) if how == "modified" else b""))
    try:
        yield
    finally:
        path.write_bytes(original)


def orders_chunk(source):
    return max(
        (source.store / "backups/data" / source.ids[0]).iterdir(), key=lambda path: path.stat().st_size
    )


@pytest.mark.parametrize("how", ["missing", "truncated", "modified"])
def test_damage_is_found_before_anything_changes(source, restored, how):
    last = source.ids[-1]
    for path in (orders_chunk(source), source.store / "backups/manifests" / last):
        with damaged(path, how):
            verified = offline(source.store, "verify", last, check=False)
            refused = backup(restored, "restore", last, "--topic", "orders", "--as", "broken", check=False)
        for done in (verified, refused):
            assert done.returncode == 1
            assert "is damaged" in done.stderr or "there is no backup" in done.stderr
    assert "broken" not in topics(restored)


@pytest.mark.long
def test_an_interrupted_restore_stays_read_only_and_resumes(source, restored):
    command = ["restore", source.ids[-1], "--topic", "orders", "--as", "resumed"]
    with damaged(orders_chunk(source), "modified"):
        for flags in ([], ["--keep-partial"]):
            assert "wrong checksum" in backup(restored, *command, "--skip-verify", *flags, check=False).stderr
            assert ("resumed" in topics(restored)) == bool(flags)
    with pytest.raises(KafkaException, match="POLICY"):
        produce(restored, "resumed", [b"too early"])
    backup(restored, *command, "--skip-existing")
    assert records(restored, "resumed") == records(source.root, "orders")


def test_a_tenants_keyspaces_are_restored_before_its_users_can_write_to_them(source, restored):
    command = ["restore", source.ids[-1], "--tenant", "default", "--as", "halted", "--skip-verify"]
    # This cluster has given root a password of its own.
    command += ["--accept=old-access"]
    with damaged(orders_chunk(source), "modified"):
        assert "wrong checksum" in backup(restored, *command, check=False).stderr
    admin = Account(restored.cluster, f"halted/{USER}", PASSWORD)
    assert "two" in admin.cli("kv", "get", "a", "--keyspace", "config").stdout


def test_the_store_is_useless_without_the_key(source, tmp_path):
    for path in (source.store / "backups").glob("**/*"):
        assert path.is_dir() or not any(
            text in path.read_bytes() for text in (CANARY, b"orders", b"receipts")
        )
    wrong = ["--encryption-key-file", new_key(tmp_path / "other.key")]
    assert "wrong key" in offline(source.store, "verify", source.ids[0], *wrong, check=False).stderr


def test_only_cluster_admins_start_jobs_and_they_are_audited(source):
    for words in (["create"], ["restore", source.ids[0], "--tenant", "acme", "--as", "stolen"]):
        assert backup(source.acme, *words, check=False).returncode == 77
    api = AdminAPI.of(source.root)
    wanted = {
        ("StartBackup", "admin", "denied"),
        ("StartBackup", USER, "succeeded"),
        ("CreateBackup", "martlet:backup", "succeeded"),
    }

    def logged():
        found = api.get("audit", search="Backup", limit=500)["items"]
        return {(each["action"], each.get("user"), each["outcome"]) for each in found}

    wait_until(lambda: wanted <= logged(), "the audit records")


@pytest.mark.long
def test_the_schedule_survives_its_node_and_expires_old_backups(make_cluster, tmp_path):
    flags = ["--backup-store", tmp_path, "--backup-interval", "1s", "--backup-keep", "2"]
    cluster = make_cluster(3, flags=[*flags, "--admin-api", "anonymous"])
    produce(cluster, create_topic(cluster, "events"), [b"early"])
    cluster.etcdctl("put", "a", "guarded")
    cluster.etcdctl("user", "add", f"{USER}:{PASSWORD}")
    cluster.etcdctl("user", "grant-role", USER, "root")
    cluster.etcdctl("auth", "enable")

    def listed():
        return json.loads(offline(tmp_path, "list", "-o", "json").stdout)

    def completed(node):
        return node.metric("martlet_backups_completed_total")

    first = wait_until(lambda: [each for each in listed() if each["topics"] == 1], "a backup")[0]
    wait_until(lambda: any(completed(node) for node in cluster.running), "its count")
    max(cluster.running, key=lambda node: node.metric("martlet_backup_last_success_timestamp_seconds")).kill()
    before = sum(map(completed, cluster.running))
    wait_until(lambda: sum(map(completed, cluster.running)) >= before + 2, "another node's backups")
    wait_until(lambda: first not in (found := listed()) and len(found) == 2, "the first backup to expire")
    connection = ["--endpoints", cluster.running[0].http, "--timeout", "30"]
    refused = run(MARTLET, "backup", "create", *connection, check=False)
    assert refused.returncode == 77
    for node in cluster.running:
        node.stop()
    last = listed()[-1]["id"]

    target = make_cluster(1, flags=["--backup-store", tmp_path, "--admin-api", "anonymous"])
    restore_anonymously(target, last)
    assert [message.value() for message in consume(target, "events")] == [b"early"]
    assert target.etcdctl("get", "a", check=False).returncode != 0
    assert "guarded" in target.etcdctl("--user", f"{USER}:{PASSWORD}", "get", "a").stdout
    for each in listed():
        offline(tmp_path, "delete", each["id"])
    assert listed() == []
