"""`martlet mirror` between two secured clusters with a node down each, and with etcd.

A Martlet cluster stands in for Apache Kafka.
"""

import json

import grpc
import pytest
from confluent_kafka import KafkaError, KafkaException
from confluent_kafka.admin import AdminClient, NewPartitions

from harness import regions as shared
from harness.etcd import rpc
from harness.kafka import create_topic, delete_records, produce, wait_for_leaders
from harness.mirror import Operator, advised_consent, wait_for_log
from harness.real_etcd import RealEtcd
from harness.regions import (
    BOTH,
    commit,
    keys,
    load,
    next_message,
    put_all,
    records,
    setting,
    wait_for_progress,
    wait_for_queue,
    wait_for_queue_settings,
)
from harness.runbook import Runbook
from harness.share import drain, queue
from harness.system import wait_until

link, regions, tenant = shared.link, shared.regions, shared.tenant
east, west, operator = shared.east, shared.west, shared.operator


@pytest.mark.long
def test_the_guide_to_failover(operator, link, east, west):
    create_topic(east, "orders", 2)
    compaction = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0"}
    create_topic(east, "stock", config=compaction)
    east.cli("keyspace", "create", "config")
    source = east.etcd(keyspace="config")
    lease = source.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=600)).ID
    source.put(b"lock", b"held", lease=lease)

    with Runbook(west.cluster, "docs/operations/mirroring.md", "Fail over to another region") as runbook:
        mirror = operator.start_from(runbook)
        with load(east, ["orders", "stock"], source) as more:
            wait_for_progress(operator)
            mirror = operator.crash(mirror)
            wait_for_progress(operator)
            link.drop()
            more()
            link.restore()
            wait_for_progress(operator)
            mirror = operator.crash(mirror)
            more()
        orders = records(east, "orders")
        resume_at = [record for record in orders if record[0] == 0][-3]
        commit(east, "billing", "orders", resume_at[1])
        operator.catch_up(*BOTH, "--topics", "*", "--keyspaces", "*")
        runbook.run("mirror status", env=operator.env, retry=True)

        assert records(west, "orders") == orders
        assert records(west, "orders", **{"isolation.level": "read_uncommitted"}) == orders
        latest = [{record[3]: record for record in records(side, "stock")} for side in (east, west)]
        assert latest[0] == latest[1]
        target = west.etcd(keyspace="config")
        assert keys(target) == keys(source)
        head = target.kv.Range(rpc.RangeRequest(key=b"left")).header.revision
        for revision in range(2, head + 1):
            assert target.get(b"left", revision=revision) == target.get(b"right", revision=revision)
        with pytest.raises(grpc.RpcError, match="read-only mirror"):
            target.put(b"early", b"")

        link.stall()
        produce(east, "orders", [b"never copied"], partition=0)
        runbook.run("mirror promote", env=operator.env)
        assert "the source was not read" in runbook.run("mirror promote", env=operator.env).stderr
        runbook.run("produce", env=operator.env, retry=True)

    assert next_message(west, "billing", "orders").value() == resume_at[4]
    target.put(b"late", b"")
    assert list(target.lease.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=lease, keys=True)).keys) == [
        b"lock"
    ]
    source.put(b"left", b"never copied")
    link.restore()
    assert "everything is promoted" in mirror.finish()
    assert [record[4] for record in records(west, "orders") if record not in orders] == [b"hello"]
    assert target.get(b"left") != b"never copied"


def test_the_guide_to_leaving_kafka(operator, east, west):
    operator.add_context("kafka", east)
    operator.add_context("martlet", west)
    create_topic(east, "orders", config={"retention.ms": "-1", "min.insync.replicas": "2"})
    for codec in ("gzip", "snappy", "lz4", "zstd", "none"):
        values = [b"%s %d" % (codec.encode(), number) * 20 for number in range(20)]
        config = {"compression.type": codec, "linger.ms": 200}
        produce(east, "orders", values, config, timestamp=1_000_000, headers=[("h", b"v")])
    admin = AdminClient(east.kafka_config())
    delete_records(east, "orders", 0, 7)
    commit(east, "billing", "orders", 42)

    with Runbook(west.cluster, "docs/operations/migrate.md", "From Kafka") as runbook:
        runbook.run("import-acls", env=operator.env)
        runbook.run("preflight", env=operator.env)
        mirror = operator.start_from(runbook)
        operator.catch_up(*BOTH, "--topics", "*")
        admin.create_partitions([NewPartitions("orders", 2)])["orders"].result(60)
        wait_until(lambda: len(wait_for_leaders(admin, "orders")) == 2, "the new partition")
        produce(east, "orders", [b"added"], partition=1)
        east.cli("topic", "set", "orders", "segment.ms=60000")
        create_topic(east, "payments")
        produce(east, "payments", [b"paid"])
        operator.catch_up(*BOTH, "--topics", "*")
        runbook.run("mirror status", env=operator.env, retry=True)
        runbook.run("--wait", env=operator.env)
        wait_until(lambda: setting(west, "orders", "segment.ms") == "60000", "the changed setting")
        assert setting(west, "orders", "retention.ms") == "-1"
        assert setting(west, "orders", "min.insync.replicas") == "1"
        with pytest.raises(KafkaException) as rejection:
            produce(west, "orders", [b"early"])
        assert rejection.value.args[0].code() == KafkaError.POLICY_VIOLATION
        runbook.run("mirror promote", env=operator.env)
        runbook.run("group describe", env=operator.env)

    mirror.finish()
    assert records(west, "orders") == records(east, "orders")
    assert records(west, "orders")[0][1] == 7
    assert records(west, "payments") == records(east, "payments")
    assert next_message(west, "billing", "orders").offset() == 42
    written = wait_until(
        lambda: produce(west, "orders", [b"new"], partition=0), "the promotion", ignore=KafkaException
    )
    assert written[0].offset() == 100


@pytest.mark.long
def test_a_queue_keeps_its_settings_and_its_backlog(operator, east, west):
    create_topic(east, "orders")
    with load(east, ["orders"]) as more:
        more()
    # The first two transactions take offsets 0 to 21. The third is aborted, and is a gap in the copy.
    backlog = [record[4] for record in records(east, "orders") if record[1] >= 25]
    settings = {"errors.deadletterqueue.topic.name": "dead", "share.delivery.count.limit": "7"}
    queue(east, "settings", "workers", *map("=".join, settings.items()))
    queue(east, "reset", "workers", "--topic", "orders", "--to", "25")

    mirror = operator.start(*BOTH, "--topics", "orders")
    wait_for_queue(west, "workers", 25)
    wait_for_queue_settings(west, "workers", settings)
    operator.catch_up(*BOTH, "--topics", "orders")
    operator.fail_over("--target", "west", "--timeout", "30")
    mirror.finish()
    delivered = [value for value, _ in drain(west, "workers", "orders", len(backlog))]
    assert backlog and sorted(delivered) == sorted(backlog)


def test_keyspaces_are_copied_from_and_to_etcd(operator, tmp_path, east, west):
    for name in ("first", "second"):
        (tmp_path / name).mkdir()
    with RealEtcd(tmp_path / "first") as first, RealEtcd(tmp_path / "second") as second:
        source, last = first.client(), second.client()
        put_all(source, [(b"many/%05d" % number, b"") for number in range(2100)])
        put_all(source, [(b"stale", b"1"), (b"\xff\0binary", b"\0")])
        lease = source.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=600)).ID
        for key in (b"leased", b"released"):
            source.put(key, b"1", lease=lease)
        inward = (
            "--source-etcd-endpoints",
            first.address,
            "--target",
            "west",
            "--keyspaces",
            "default=legacy",
        )
        outward = (
            "--source",
            "west",
            "--target-etcd-endpoints",
            second.address,
            "--keyspaces",
            "legacy=default",
            "--accept=wider-access,users",
        )
        mirror = operator.start(*inward)
        operator.catch_up(*inward)
        middle = west.etcd(keyspace="legacy")
        assert keys(middle) == keys(source)

        # More keys than fit into a transaction still disappear in one revision.
        before = middle.kv.Range(rpc.RangeRequest(key=b"stale")).header.revision
        source.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"many/", range_end=b"many0"))
        operator.catch_up(*inward)
        assert middle.kv.Range(rpc.RangeRequest(key=b"stale")).header.revision == before + 1

        mirror.kill()
        mirror.wait()
        source.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"stale"))
        revision = source.put(b"fresh", b"1").header.revision
        source.kv.Compact(rpc.CompactionRequest(revision=revision))
        mirror, onward = operator.start(*inward), operator.start(*outward)
        wait_for_log(mirror, "comparing all keys")
        source.put(b"released", b"1")
        operator.catch_up(*inward)
        promoted = operator.cli("mirror", "promote", *inward, "--timeout", "30", "-o", "json")
        assert [(k["state"], k["lag"]) for k in json.loads(promoted.stdout)["keyspaces"]] == [("promoted", 0)]
        mirror.finish()
        assert keys(middle) == keys(source)

        middle.put(b"written", b"1")
        operator.catch_up(*outward)
        assert keys(last) == keys(middle)
        last.put(b"foreign", b"1")
        wait_for_log(onward, "another client has written to the target")
        refused = operator.cli("mirror", "promote", *outward, "--timeout", "30", check=False)
        assert "--accept blocked-copy" in refused.stderr
        operator.cli("mirror", "promote", *outward, "--timeout", "30", *advised_consent(refused))
        onward.finish()
        for client in (middle, last):
            attached = client.lease.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=lease, keys=True))
            assert (attached.grantedTTL, list(attached.keys)) == (600, [b"leased"])


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["run", "--target-kafka-endpoints", "127.0.0.1:1"], "select what to copy"),
        (
            ["run", "--topics", "a", "--target-kafka-endpoints", "127.0.0.1:1"],
            "source has no Kafka endpoints",
        ),
        (["run", "--keyspaces", "a*=b"], "is not a keyspace"),
        (["promote"], "the target has no Kafka endpoints"),
    ],
)
def test_invalid_arguments_are_explained(tmp_path, words, message):
    done = Operator(tmp_path).cli("mirror", *words, check=False)
    assert (done.returncode, message in done.stderr) == (64, True), done.stderr
