"""The audit and usage topics on three secured nodes, also while their leader is killed."""

import csv
import hashlib
import io
import json

import grpc
import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient

from harness import MARTLET, consume, create_topic, produce, run, wait_until
from harness.kafka import wait_for_leaders
from harness.raw_produce import partition_leader
from harness.tenants import Tenants

AUDIT, USAGE = "__martlet_audit", "__martlet_usage"
TRAFFIC = ("requests", "bytes_in", "bytes_out", "throttled_requests")


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    tenants = Tenants(make_module_cluster(3, secured=True, start=False, flags=["--usage-interval", "500ms"]))
    for topic in (AUDIT, USAGE):
        assert len(wait_for_leaders(AdminClient(tenants.root.kafka_config()), topic)[0].replicas) == 3
    return tenants


@pytest.fixture(scope="module")
def acme(tenants):
    return tenants.create_tenant("acme")


def audit(tenants, *words, **options):
    return tenants.admin.cli("audit", *words, role="kafka", **options)


def events(tenants, *filters):
    return [json.loads(line) for line in audit(tenants, "list", "-o", "json", *filters).stdout.splitlines()]


def wait_for_events(tenants, resource, *filters):
    return wait_until(
        lambda: [event for event in events(tenants, *filters) if resource in event.get("resource", "")],
        f"an audit record about {resource}",
    )


def usage(tenants, *words):
    return tenants.admin.cli("tenant", "usage", *words, role="kafka").stdout


def test_changes_and_denials_are_listed(tenants, acme, name):
    create_topic(acme, name)
    bob = tenants.create_user("acme/bob")
    assert bob.cli("topic", "delete", name, "--yes", check=False).returncode != 0

    [created] = wait_for_events(tenants, name, "--outcome", "succeeded")
    assert (created["tenant"], created["user"]) == ("acme", "admin")
    denials = wait_for_events(tenants, name, "--tenant", "acme", "--outcome", "denied")
    assert {(event["user"], event["outcome"]) for event in denials} == {("bob", "denied")}
    assert name in audit(tenants, "list", "--from", "1h").stdout
    assert name not in audit(tenants, "list", "--tenant", "default").stdout
    assert created in events(tenants, "--from", "2020-01-01", "--to", "2999-01-01")
    assert events(tenants, "--to", "2020-01-01") == events(tenants, "--from", "2999-01-01") == []


def test_only_authorized_clients_read_and_none_write(tenants, acme):
    trim = tenants.root.cli("topic", "trim", AUDIT, "--before", "end", "--dry-run", check=False)
    assert "system topic" in trim.stderr
    carol = tenants.create_user("carol")
    assert carol.cli("audit", "list", role="kafka", check=False).returncode == 77
    hidden = acme.cli("audit", "list", role="kafka", check=False)
    assert (hidden.returncode, hidden.stdout) == (1, "")
    with pytest.raises(KafkaException):
        produce(tenants.root, AUDIT, [b"{}"])
    assert tenants.root.cli("topic", "delete", AUDIT, "--yes", check=False).returncode != 0


def test_tampering_with_an_export_is_detected(tenants, acme, tmp_path):
    wait_until(lambda: len(events(tenants)) >= 4, "four audit records")
    lines = audit(tenants, "list", "-o", "json").stdout.splitlines()

    def verify(lines, *flags, encoding="utf-8", newline="\n"):
        path = tmp_path / "audit.jsonl"
        path.write_bytes("".join(line + newline for line in lines).encode(encoding))
        return run(MARTLET, "audit", "verify", "--file", path, *flags, check=False)

    head = json.loads(verify(lines, "-o", "json").stdout)["head"]
    assert verify(lines, "--head", head, encoding="utf-16", newline="\r\n").returncode == 0
    for changed, cause in (
        ([lines[0], lines[1].replace('"time_ms":1', '"time_ms":2'), *lines[2:]], "record 1 was modified"),
        ([lines[0], *lines[2:]], "expected record 1 but found 2"),
        ([lines[1], lines[0], *lines[2:]], "expected record 2 but found 0"),
        (lines[:-1], "truncated"),
    ):
        done = verify(changed, "--head", head)
        assert done.returncode == 1 and cause in done.stderr, done.stderr
    # Retention removes the oldest records.
    assert verify(lines[2:], "--head", head).returncode == 0
    assert verify(lines[2:], "--head", f"0:{json.loads(lines[0])['hash']}").returncode == 2


@pytest.mark.long
def test_usage_is_summed_over_the_nodes(tenants, name):
    globex = tenants.create_tenant("globex")
    create_topic(globex, name, partitions=3)
    for partition in range(3):
        produce(globex, name, [b"x" * 100_000], partition=partition)
    consume(globex, name)

    def total(rows, column):
        return sum(row[column] for row in rows)

    def complete_rows():
        rows = json.loads(usage(tenants, "globex", "-o", "json"))
        has_traffic = min(total(rows, "bytes_in"), total(rows, "bytes_out")) >= 300_000
        return has_traffic and max(row["storage_bytes"] or 0 for row in rows) >= 300_000 and rows

    rows = wait_until(complete_rows, "globex's usage")
    # Replicas are not counted, but a batch that the producer had to send again may be.
    assert total(rows, "bytes_in") < 900_000
    assert max(row["storage_bytes"] or 0 for row in rows) < 600_000
    assert max(row["partitions"] or 0 for row in rows) == 3
    assert {row["tenant"] for row in rows} == {"globex"}
    exported = list(csv.DictReader(io.StringIO(usage(tenants, "globex", "--per", "day", "-o", "csv"))))
    assert list(exported[0]) == ["time", "tenant", "tenant_id", *TRAFFIC, "storage_bytes", "partitions"]
    assert sum(int(row["bytes_in"]) for row in exported) >= total(rows, "bytes_in")
    assert json.loads(usage(tenants, "--to", "2020-01-01", "-o", "json")) == []


@pytest.mark.long
def test_the_chain_survives_its_leader(tenants, acme):
    cluster = tenants.cluster
    head = json.loads(audit(tenants, "verify", "-o", "json").stdout)["head"]
    leader = partition_leader(cluster, AUDIT)
    survivors = [node for node in cluster.nodes if node is not leader]

    def create_users(prefix):
        for node in survivors:
            words = ("user", "create", f"{prefix}-{node}", "--iterations", "4096")
            tenants.admin.cli(*words, input="password\n", node=node)

    create_users("before")
    leader.kill()
    for node in survivors:
        node.wait_ready()
    cluster.wait_for_brokers()
    create_users("after")
    for node in survivors:
        wait_for_events(tenants, f"after-{node}")
        assert len(wait_for_events(tenants, f"before-{node}")) == 1
    assert audit(tenants, "verify", "--head", head).returncode == 0

    # Any Kafka client can check the chain as the manual describes it.
    previous = "0" * 64
    for message in consume(tenants.root, AUDIT):
        record = json.loads(message.value())
        assert (record["sequence"], record["previous"]) == (message.offset(), previous)
        previous = hashlib.sha256(message.value().rpartition(b',"hash":')[0]).hexdigest()
        assert record["hash"] == previous

    def written():
        return sum(row["bytes_in"] for row in json.loads(usage(tenants, "acme", "-o", "json")))

    client = acme.etcd()
    wait_until(lambda: client.put(b"key", b"x" * 200_000), "a write", ignore=grpc.RpcError)
    wait_until(lambda: written() >= 200_000, "acme's usage with a node down")
