"""The schema registry through node failures and a restore."""

import http.client
import itertools
import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import KafkaError

from harness import consume, create_topic, produce, wait_until
from harness.admin import with_admin_api
from harness.schemas import (
    ORDER,
    TOPICS,
    Registry,
    avro,
    decoded,
    framed,
    rejection,
    serializers_round_trip,
)
from harness.tenants import Account

pytestmark = pytest.mark.faults


@pytest.fixture
def tenants(make_cluster, tmp_path):
    return with_admin_api(make_cluster(3, secured=True, start=False, flags=["--object-store", str(tmp_path)]))


@pytest.fixture
def acme(tenants):
    return tenants.create_tenant("acme")


def test_a_restored_tenant_has_its_schemas_records_and_validation(tenants, acme):
    tenants.degrade()
    serializers_round_trip(acme)
    source = Registry(acme)

    def backup(*words):
        node = tenants.cluster.running[0]
        return json.loads(tenants.root.cli("backup", *words, "-o", "json", role="http-tls", node=node).stdout)

    # The restore must not validate this record, which is older than the setting.
    produce(acme, create_topic(acme, "legacy"), [b"plain"])
    acme.cli("topic", "set", "legacy", "confluent.value.schema.validation=true")
    backup("restore", backup("create")["id"], "--tenant", "acme", "--as", "restored")
    tenants.sync()
    restored = Account(tenants.cluster, "restored/admin", acme.password)
    assert Registry(restored)("GET", "/schemas?deleted=true") == source("GET", "/schemas?deleted=true")
    assert json.loads(decoded(restored, TOPICS["protobuf"]).stdout) == ORDER
    assert [message.value() for message in consume(restored, "legacy")] == [b"plain"]
    assert rejection(restored, "legacy", [b"plain"]) == KafkaError.INVALID_RECORD
    schema_id = Registry(restored).register("legacy-value", avro("AfterRestore"))
    assert schema_id > source.register("legacy-value", avro("AfterRestore"))
    produce(restored, "legacy", [framed(schema_id)])


def test_acknowledged_registrations_survive_the_loss_of_each_node(tenants, acme):
    """One of the nodes leads the registry's keyspace when it is killed."""
    nodes = tenants.cluster.nodes
    acknowledged, numbers, done = {}, itertools.count(), threading.Event()

    def register_through(node):
        registry = Registry(acme, node)
        while not done.is_set():
            number = next(numbers)
            try:
                status, value = registry.send("POST", f"/subjects/s{number % 20}/versions", schema(number))
            except (OSError, http.client.HTTPException):
                status, value = 503, None
            assert status in (200, 500, 503, 504), value
            if status == 200:
                acknowledged[number] = value
            done.wait(0.05)

    def schema(number):
        return avro(**{f"field{number}": ("int", 0)})

    def progress():
        goal = len(acknowledged) + 10
        wait_until(lambda: len(acknowledged) >= goal or any(w.done() for w in writers), "registrations", 180)

    with ThreadPoolExecutor(len(nodes)) as pool:
        writers = [pool.submit(register_through, node) for node in nodes]
        try:
            for node in nodes:
                progress()
                node.kill()
                progress()
                node.start()
        finally:
            done.set()
    for writer in writers:
        writer.result()

    listed = [Registry(acme, node)("GET", "/schemas") for node in nodes]
    assert listed[0] == listed[1] == listed[2]
    stored = {(each["subject"], each["version"]): each for each in listed[0]}
    assert sorted(each["id"] for each in stored.values()) == list(range(1, len(stored) + 1))
    for number, answer in acknowledged.items():
        found = stored[f"s{number % 20}", answer["version"]]
        assert found["id"] == answer["id"] and f'"field{number}"' in found["schema"]
