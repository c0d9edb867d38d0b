"""The SDK's producer on secured clusters, beside librdkafka and the Java client.

The Swift halves of these tests are in Tests/Unit/ClientTests/Producer/ProducerScenarios.swift.
"""

import re
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from confluent_kafka import Consumer, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient

from harness import consume, create_topic, produce, wait_until
from harness.oidc import SigningKey, key_set, oidc_flags
from harness.sdk import run_swift_tests
from harness.tenants import Tenants


@pytest.fixture(scope="module")
def key(tmp_path_factory):
    return SigningKey(tmp_path_factory.mktemp("keys"), "ed", "EdDSA")


@pytest.fixture(scope="module")
def tenants(make_module_cluster, key):
    """A degraded cluster that accepts OIDC tokens, with the tenant acme."""
    cluster = make_module_cluster(3, secured=True, start=False)
    (cluster.folder / "jwks.json").write_text(key_set(key))
    for node in cluster.nodes:
        node.flags += oidc_flags(cluster.folder / "jwks.json")
    tenants = Tenants(cluster).degrade()
    tenants.acme = tenants.create_tenant("acme")
    return tenants


def scenario(test, target, topic, **settings):
    env = {f"MARTLET_TEST_{name.upper()}": str(value) for name, value in settings.items()}
    return run_swift_tests(f"ProducerScenarios/{test}", target, env | {"MARTLET_TEST_TOPIC": topic})


def numbers(messages, partition=0):
    return [int(message.value()) for message in messages if message.partition() == partition]


def test_the_swift_tests_pass_with_a_node_down(tenants):
    # Waiting for a transaction's timeout once, in `make test`, is enough.
    run_swift_tests("(ProducerTests|ProducerTransactionTests|StreamsAdminTests)/(?!.*Timeout)", tenants.acme)


@pytest.mark.long
def test_java_and_librdkafka_read_every_codec_and_place_keys_alike(tenants, java, name):
    create_topic(tenants.acme, name, partitions=7)
    scenario("writeKeysWithEveryCodec", tenants.acme, name)
    messages = consume(tenants.acme, name)
    assert len(messages) == 400
    codecs = {message.headers()[0][1] for message in messages}
    assert codecs == {b"none", b"gzip", b"snappy", b"lz4", b"zstd"}
    java.run("KeyPlacement", tenants.acme.java_properties(), name, str(len(messages)))
    for ours, config in ((b"crc32", {}), (b"murmur2", {"partitioner": "murmur2_random"})):
        placed = {(message.key(), message.partition()) for message in messages if message.value() == ours}
        sent = produce(tenants.acme, name, [(key, b"librdkafka") for key, _ in placed], config)
        assert {(message.key(), message.partition()) for message in sent} == placed


def test_password_mechanisms_and_wrong_credentials(tenants, name):
    create_topic(tenants.acme, name)
    scenario("(logInWithEachMechanism|failWithoutValidCredentials)", tenants.acme, name)
    values = sorted(message.value() for message in consume(tenants.acme, name))
    assert values == [b"plain", b"scramSHA256", b"scramSHA512"]


def test_acls_from_the_admin_api_apply_to_a_producer(tenants, name):
    create_topic(tenants.acme, name)
    alice = tenants.create_user("acme/alice")
    scenario("grantAndRevokeWriting", tenants.acme, name, alice_password=alice.password)


@pytest.mark.long
def test_connections_reauthenticate_with_new_tokens(tenants, key, name, tmp_path):
    create_topic(tenants.acme, name)
    done = threading.Event()

    def issue():
        (tmp_path / "next").write_text(key.token("admin", "acme", 4))
        (tmp_path / "next").replace(tmp_path / "token")

    def keep_issuing():
        while not done.wait(0.3):
            issue()

    issue()
    with ThreadPoolExecutor() as pool:
        issuing = pool.submit(keep_issuing)
        try:
            output = scenario("outliveTokens", tenants.acme, name, token_file=tmp_path / "token")
        finally:
            done.set()
        issuing.result()
    assert numbers(consume(tenants.acme, name)) == list(range(int(re.search(r"records: (\d+)", output)[1])))


@pytest.mark.long
def test_a_throttled_producer_loses_nothing(tenants, name):
    slow = tenants.create_tenant("slow")
    create_topic(slow, name)
    tenants.admin.cli("quota", "set", "--tenant", "slow", "write-rate=200000")
    tenants.sync()
    scenario("writeOverAQuota", slow, name)
    assert numbers(consume(slow, name)) == list(range(60))


@pytest.mark.long
def test_a_killed_leader_neither_loses_nor_duplicates_records(make_cluster, name):
    cluster = make_cluster(3, secured=True)
    create_topic(cluster, name, partitions=2, replicas=3)
    admin = AdminClient(cluster.kafka_config())

    def leading_broker():
        metadata = admin.list_topics(name, timeout=60)
        return metadata.brokers[metadata.topics[name].partitions[0].leader]

    broker = wait_until(leading_broker, "the partition's leader", ignore=KeyError)
    (leader,) = (node for node in cluster.nodes if node.ports["kafka"] == broker.port)
    with ThreadPoolExecutor() as pool:
        writing = pool.submit(scenario, "writeUntilTheLeaderChanges", cluster, name, broker=broker.id)
        try:
            wait_until(
                lambda: writing.done() or has_records(cluster, name),
                "the first records",
                ignore=KafkaException,
            )
        finally:
            leader.kill()
        rounds = int(re.search(r"rounds: (\d+)", writing.result())[1])
    wait_until(lambda: len(consume(cluster, name)) >= 102 * rounds, "the last transaction's marker")
    messages = consume(cluster, name)
    assert numbers(messages, 0) == list(range(100 * rounds))
    assert numbers(messages, 1) == list(range(2 * rounds))


def has_records(cluster, topic):
    with closing(Consumer(cluster.kafka_config({"group.id": "watermarks"}))) as consumer:
        return consumer.get_watermark_offsets(TopicPartition(topic, 0), timeout=60)[1] > 300
