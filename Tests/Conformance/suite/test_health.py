"""Causes each condition of the health model, and follows the fix that is printed for it.

test_diagnosis.py has the checks of the quorum and the machines.
"""

import json
import re
import secrets
import signal
import socket
import time
from contextlib import ExitStack, suppress
from pathlib import Path

import grpc
import pytest
from confluent_kafka import KafkaException

from harness import MARTLET, Process, cache, create_topic, free_port, produce, rpc, wait_until
from harness.admin import AdminAPI, with_admin_api
from harness.diagnosis import read_bundle, wait_for_check
from harness.tiering import TIERED, local_start
from harness.vault import ROOT_TOKEN, VAULT, Vault

STATUSES = ("ok", "unknown", "warning", "critical")
SMALL_QUOTA = ["--quota-backend-bytes", "300000"]


def expect(client, name, status, text=""):
    return wait_for_check(client, name, status, text)[name]


def expect_metric(node, name, status):
    sample = f'martlet_health_status{{check="{name}"}}'
    wait_until(lambda: STATUSES[int(node.metric(sample))] == status, f"{name} to be {status}", 240)


def follow(client, check, **placeholders):
    commands = re.findall(r"'martlet ([^']+)'", check["fix"])
    assert commands, check
    for command in commands:
        client.cli(*re.sub(r"[A-Z]{4,}", lambda word: placeholders[word[0]], command).split())


def fill(etcd):
    with suppress(grpc.RpcError):
        for _ in range(6):
            etcd.put(b"big", bytes(100_000))
    with pytest.raises(grpc.RpcError, match="space exceeded"):
        etcd.put(b"big", bytes(100_000))


def problems(account):
    report = AdminAPI.of(account).get("health")
    assert report["status"] == max((check["status"] for check in report["checks"]), key=STATUSES.index)
    return {check["name"]: check for check in report["checks"] if check["status"] != "ok"}


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    return cache.with_cache(make_module_cluster(1, secured=True, start=False, flags=SMALL_QUOTA))


def test_every_view_shows_a_full_keyspace(tenants, tmp_path):
    admin, node = tenants.admin, tenants.cluster.nodes[0]
    fill(admin.etcd())
    check = expect(admin, "keyspaces", "critical", "keyspace default rejects puts")
    done = admin.cli("cluster", "health", "-o", "json", check=False)
    report = json.loads(done.stdout)
    assert (done.returncode, report["healthy"], report["status"]) == (2, False, "critical")
    assert check in report["problems"]
    admin.cli("cluster", "health", "--replicas-only")
    assert problems(admin)["keyspaces"] == check
    admin.cli("debug", "bundle", tmp_path / "bundle")
    assert check in json.loads(read_bundle(tmp_path / "bundle")["doctor.json"])["checks"]
    expect_metric(node, "keyspaces", "critical")
    wait_until(lambda: check["fix"] in node.log, "the log line")

    follow(admin, check)
    admin.etcd().put(b"key", b"value")
    assert "keyspaces" not in problems(admin)
    admin.cli("cluster", "health")


def test_a_tenant_sees_only_its_own(tenants):
    acme, other = tenants.create_tenant("acme"), tenants.create_tenant("other")
    fill(acme.etcd())
    own = wait_until(lambda: problems(acme).get("keyspaces"), "the alarm")
    assert problems(tenants.admin)["keyspaces"]["finding"] == f"tenant acme: {own['finding']}"
    assert problems(other).keys() <= {"disk"}
    assert AdminAPI.of(tenants.certificate("acme/bob")).status("GET", "health") == 403
    assert tenants.admin.cli("cluster", "health").stdout.startswith("needs attention")
    follow(acme, own)
    assert "keyspaces" not in problems(acme)


def test_tenants_that_fill_their_shares_of_the_memory(make_cluster):
    tenants = with_admin_api(make_cluster(1, secured=True, start=False, flags=["--memory", "128MiB"]))
    admin, acme = tenants.admin, tenants.create_tenant("acme")
    for account in (admin, acme):
        etcd = account.etcd()
        with suppress(grpc.RpcError):
            for _ in range(100):
                etcd.put(b"k" * 400_000, b"")
        assert problems(account)["memory"]["status"] == "critical"
    assert admin.cli("cluster", "health", check=False).returncode == 2
    for account in (acme, admin):
        follow(account, problems(account)["memory"], NAME="default")
    wait_until(lambda: "share" not in problems(admin).get("memory", {}).get("finding", ""), "room")


@pytest.mark.long
def test_files_that_cannot_be_reloaded(make_cluster, tmp_path):
    (keys := tmp_path / "keys").write_text('{"keys": []}')
    flags = ["--oidc-issuer", "https://localhost", "--oidc-audience", "martlet", "--oidc-jwks", keys]
    cluster = make_cluster(1, secured=True, flags=flags)
    key = Path(cluster.nodes[0].identity.key)
    away = key.rename(tmp_path / "away")
    expect(cluster, "certificates", "warning", key.name)
    expect(cluster, "key-service", "warning", "no usable key")
    away.rename(key)
    expect(cluster, "certificates", "ok")


@pytest.mark.long
def test_a_store_that_is_away_between_two_backups(make_cluster, tmp_path):
    (store := tmp_path / "store").mkdir()
    cluster = make_cluster(1, flags=["--backup-store", store, "--backup-interval", "1h"])
    wait_until(lambda: "a backup job finished" in cluster.nodes[0].log, "the first backup")
    # The expiry that follows a backup must not be what fails.
    cluster.nodes[0].restart()
    away = store.rename(tmp_path / "away")
    store.touch()
    expect(cluster, "backups", "warning", "failed")
    store.unlink()
    away.rename(store)
    expect(cluster, "backups", "ok")


@pytest.mark.long
def test_kafka_addresses_do_not_matter_without_topics(make_cluster):
    cluster = make_cluster(2)
    first, second = cluster.nodes
    second.flags += ["--kafka-advertised", first.kafka]
    second.restart()
    wait_until(lambda: list(cluster.brokers(second).values()) == [first, first], "the new address")
    expect(cluster, "addresses", "ok")


@pytest.mark.long
def test_a_wrong_advertised_address(make_cluster):
    cluster = make_cluster(1)
    create_topic(cluster, "events")
    node, wrong = cluster.nodes[0], f"127.0.0.1:{free_port()}"
    node.flags += ["--kafka-advertised", wrong]
    node.restart()
    assert "--kafka-advertised" in expect(cluster, "addresses", "warning", wrong)["fix"]
    words = ("produce", "events", "a", "--timeout", "1")
    wait_until(lambda: wrong in cluster.cli(*words, check=False).stderr, "the address in the error")
    node.flags[-1] = node.kafka
    node.restart()
    expect(cluster, "addresses", "ok")


@pytest.mark.long
def test_a_keyspace_near_its_quota_and_a_corrupt_alarm(tenants):
    account = tenants.create_tenant("near")
    for _ in range(5):
        account.etcd().put(b"big", bytes(50_000))
    follow(account, expect(tenants.admin, "keyspaces", "warning", "of its quota"))
    tenants.admin.etcd().maintenance.Alarm(rpc.AlarmRequest(action="ACTIVATE", memberID=1, alarm="CORRUPT"))
    follow(tenants.admin, expect(tenants.admin, "keyspaces", "critical", "CORRUPT"))
    expect(tenants.admin, "keyspaces", "ok")


@pytest.mark.long
def test_the_quotas_of_a_tenant(tenants):
    admin, account = tenants.admin, tenants.create_tenant("small")
    first = account.etcd()
    produce(account, create_topic(account, "events"), [bytes(500_000)] * 5)
    admin.cli("quota", "set", "--tenant", "small", "storage=10KiB")
    follow(admin, expect(admin, "storage-quotas", "critical", "tenant small: writes are"), SIZE="1GiB")
    expect(admin, "storage-quotas", "ok")
    first.put(b"key", b"")

    admin.cli("quota", "set", "--tenant", "small", "connections=1")
    assert account.cli("kv", "get", "key", "--timeout", "1", check=False).returncode != 0
    follow(admin, expect(admin, "connections", "warning", "tenant small"), COUNT="10")
    account.cli("kv", "get", "key")
    assert tenants.cluster.nodes[0].metric('martlet_connections_rejected_total{limit="quota"}') > 0
    expect_metric(tenants.cluster.nodes[0], "connections", "ok")


@pytest.mark.long
def test_cache_writes_that_cannot_be_flushed(tenants):
    account = tenants.create_tenant("cached")
    cache.cache_cli(account, "prefix", "set", "back:", "--mode", "write-back", "--delay", "20s")
    client, etcd = cache.client(account), account.etcd()
    wait_until(lambda: client.set("back:key", b"value"), "a write", ignore=cache.UNAVAILABLE)
    etcd.maintenance.Alarm(rpc.AlarmRequest(action="ACTIVATE", memberID=1, alarm="NOSPACE"))
    expect(tenants.admin, "write-back", "critical", "cannot reach keyspace default")
    follow(account, problems(account)["keyspaces"])
    expect(tenants.admin, "write-back", "ok")


@pytest.mark.long
def test_the_open_file_limit(make_cluster):
    cluster = make_cluster(1, start=False)
    node = cluster.nodes[0]
    node.wrapper = ["sh", "-c", 'ulimit -n 384 && exec "$@"', "sh"]
    cluster.start()
    with ExitStack() as stack:
        for _ in range(400):
            stack.enter_context(socket.create_connection((cluster.host, node.ports["kafka"]), 60))
        wait_until(lambda: node.metric('martlet_connections_rejected_total{limit="files"}'), "a rejection")
    expect(cluster, "connections", "warning", "the open file limit")


@pytest.mark.long
def test_missing_nodes(make_cluster):
    tenants = with_admin_api(make_cluster(3, secured=True, start=False))
    admin, acme, nodes = tenants.admin, tenants.create_tenant("acme"), tenants.cluster.nodes
    create_topic(acme, "strict", 1, 3, {"min.insync.replicas": "3"})
    create_topic(tenants.root, "private", 330, 1)
    tenants.degrade()
    check = expect(admin, "min-isr", "critical", "topic strict rejects")
    finding = wait_until(lambda: problems(acme).get("replication"), "the tenant's view")["finding"]
    assert "topic strict" in finding and "private" not in finding
    wait_until(lambda: problems(acme)["replication"]["status"] == "warning", "only its own groups to count")
    follow(acme, check)
    produce(acme, "strict", [b"accepted"])
    expect(admin, "min-isr", "ok")

    bob = tenants.certificate("bob")
    nodes[1].kill()
    wait_for_check(admin, "audit", "warning", "wait", before=lambda: bob.cli("doctor", check=False))
    expect_metric(nodes[0], "quorum", "critical")
    nodes[1].start()
    expect(admin, "audit", "ok")

    nodes[2].flags += ["--kafka-advertised", nodes[0].kafka]
    nodes[2].start()
    expect(admin, "addresses", "critical", "n1, n3 advertise the same")


@pytest.mark.long
@pytest.mark.timeout(600)
def test_missing_stores_and_a_missing_key(make_cluster, tmp_path):
    (volume := tmp_path / "volume").mkdir()
    (volume / "key").write_text(secrets.token_hex(32))
    flags = ["--encryption-key-file", volume / "key", "--backup-interval", "10s"]
    for store in ("object", "backup"):
        (volume / store).mkdir()
        flags += [f"--{store}-store", volume / store]
    cluster = make_cluster(1, flags=flags)
    node = cluster.nodes[0]
    wait_until(lambda: create_topic(cluster, "events", config=TIERED), "a topic", ignore=KafkaException)
    produce(cluster, "events", [b"one"])
    wait_until(lambda: local_start(cluster, "events") == 1, "the upload")
    names = ("key-service", "backups", "tiering")
    for name in names:
        expect_metric(node, name, "ok")

    away = volume.rename(tmp_path / "away")
    volume.touch()
    produce(cluster, "events", [b"two"])
    for name in names:
        expect(cluster, name, "warning", "n1: ")
    volume.unlink()
    away.rename(volume)
    for name in names:
        expect_metric(node, name, "ok")
    assert node.log.count("check=key-service") == 2


@pytest.mark.long
@pytest.mark.skipif(not VAULT, reason="vault is not installed")
def test_a_sealed_vault(make_cluster, tmp_path):
    with Vault(tmp_path) as vault:
        vault.wait_ready()
        vault.cli("secrets", "enable", "transit")
        (token := tmp_path / "token").write_text(ROOT_TOKEN)
        settings = {"address": vault.address, "key": "transit/k", "ca-file": vault.ca, "token-file": token}
        cluster = make_cluster(1, flags=[f"--encryption-vault-{k}={v}" for k, v in settings.items()])
        vault.cli("operator", "seal")
        expect(cluster, "key-service", "warning", "sealed")
        vault.cli("operator", "unseal", re.findall(r"Unseal Key: (\S+)", vault.log)[0])
        expect_metric(cluster.nodes[0], "key-service", "ok")


@pytest.mark.long
def test_a_stopped_mirror(make_cluster, tmp_path):
    source, target = make_cluster(1), make_cluster(1)
    create_topic(source, "orders")
    command = [MARTLET, "mirror", "run", "--topics", "orders"]
    for side, cluster in (("source", source), ("target", target)):
        command += [f"--{side}-kafka-endpoints", cluster.bootstrap]
        command += [f"--{side}-etcd-endpoints", cluster.endpoints]
    with Process(command, tmp_path / "log"):
        wait_until(lambda: "orders" in target.cli("topic", "list").stdout, "the copy")
        expect(target, "mirrors", "ok")
    expect(target, "mirrors", "warning", "no mirror has reached its source")
    with Process(command, tmp_path / "log"):
        expect(target, "mirrors", "ok")


@pytest.mark.long
@pytest.mark.timeout(600)
@pytest.mark.parametrize("flags", [[], ["--keep-revisions"]])
def test_a_stopped_and_an_idle_keyspace_mirror(make_cluster, tmp_path, flags):
    cluster = make_cluster(1)
    cluster.cli("kv", "put", "key", "value")
    sides = [f"--{side}-etcd-endpoints={cluster.endpoints}" for side in ("source", "target")]
    command = [MARTLET, "mirror", "run", "--keyspaces", "default=copy", *sides, *flags]
    with Process(command, tmp_path / "log"):
        read = ("kv", "get", "key", "--keyspace", "copy")
        wait_until(lambda: "value" in cluster.cli(*read, check=False).stdout, "the copy")
        cluster.cli("kv", "put", "key", "followed")
        wait_until(lambda: "followed" in cluster.cli(*read).stdout, "the change")
    expect_metric(cluster.nodes[0], "mirrors", "warning")
    expect(cluster, "mirrors", "warning", "keyspace copy is stalled")
    with Process(command, tmp_path / "log"):
        expect_metric(cluster.nodes[0], "mirrors", "ok")


@pytest.mark.long
def test_a_damaged_replica_and_an_unfinished_restore(make_cluster):
    cluster = make_cluster(3, flags=["--record-memory-bytes", "8MiB"])
    node = cluster.nodes[0]
    create_topic(cluster, "half", config={"import.source": "backup:1"})
    expect(cluster, "backups", "warning", "topic half is read-only")
    create_topic(cluster, "events")

    def segments():
        produce(cluster, "events", [secrets.token_bytes(1_000)] * 2_000, {"batch.size": 4_000})
        return list(node.data.glob("shard-*/groups/*/segments/*.log"))

    files = wait_until(segments, "a segment")
    node.stop()
    for file in files:
        file.write_bytes(bytes(file.stat().st_size))
    node.start()
    expect(cluster, "integrity", "critical", "a checksum of stored data failed")


@pytest.mark.long
def test_idle_groups_stay_asleep(make_cluster):
    cluster = make_cluster(3)
    node = cluster.nodes[0]
    create_topic(cluster, "wide", 200)
    wait_until(lambda: node.metric("martlet_groups_awake") < 50, "idle groups")
    for _ in range(5):
        cluster.cli("cluster", "health", check=False)
        assert node.metric("martlet_groups_awake") < 50


@pytest.mark.long
def test_an_overloaded_node(tenants):
    node = tenants.cluster.nodes[0]
    client = tenants.admin.etcd()
    read = client.channel.unary_unary("/etcdserverpb.KV/Range")

    def starve():
        request = rpc.RangeRequest(key=b"key", serializable=True).SerializeToString()
        calls = []
        for _ in range(10):
            node.process.freeze()
            calls += [read.future(request, 60) for _ in range(200)]
            time.sleep(0.1)
            node.process.send_signal(signal.SIGCONT)
            time.sleep(0.02)
        for call in calls:
            call.exception()
        return node.metric("martlet_shed_requests_total")

    wait_until(starve, "requests to be shed")
    follow(tenants.admin, expect(tenants.admin, "overload", "warning", "shed"))
