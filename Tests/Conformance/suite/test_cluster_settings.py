"""Cluster settings, through Kafka's config APIs and `martlet cluster config`."""

import json
import time

import pytest
from confluent_kafka import KafkaError, KafkaException
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    ConfigSource,
    OffsetSpec,
    ResourceType,
)
from kafka.protocol.admin import IncrementalAlterConfigsRequest
from kafka.protocol.metadata import MetadataRequest

from harness import wait_until
from harness.kafka import consume, create_topic, list_offset, produce, wait_for_leaders

DAY_MS = 86_400_000


def config(cluster, *words, **options):
    return cluster.cli("cluster", "config", *words, **options)


def stored(cluster):
    settings = json.loads(config(cluster, "list", "-o", "json").stdout)
    return {setting["name"]: setting["value"] for setting in settings if setting["source"] == "cluster"}


def describe(admin, kind, name):
    resource = ConfigResource(kind, name)
    return admin.describe_configs([resource])[resource].result(60)


def alter(cluster, settings):
    """Returns the error message. The Python admin clients cannot name the cluster resource."""
    configs = [(name, AlterConfigOpType.SET.value, value) for name, value in settings.items()]
    request = IncrementalAlterConfigsRequest(version=1, resources=[(ResourceType.BROKER.value, "", configs)])
    with cluster.raw_kafka() as connection:
        return connection.call(request).responses[0].error_message


def auto_create(cluster, topic):
    request = MetadataRequest(
        version=4, topics=[MetadataRequest.MetadataRequestTopic(name=topic)], allow_auto_topic_creation=True
    )
    with cluster.raw_kafka(cluster.running[-1]) as connection:
        return connection.call(request).topics[0]


def log_start(cluster, topic):
    return list_offset(cluster, topic, OffsetSpec.earliest())


def produce_aged(cluster, topic, days):
    produce(cluster, topic, [b"old"], timestamp=int(time.time() * 1000) - days * DAY_MS)


@pytest.fixture
def cluster(degraded):
    yield degraded
    if names := stored(degraded):
        config(degraded, "unset", *names, "--accept=retention")


@pytest.fixture
def admin(cluster):
    return AdminClient(cluster.kafka_config())


def test_new_topics_follow_the_defaults(cluster, admin, name):
    assert not alter(cluster, {"num.partitions": "4", "default.replication.factor": "2"})
    assert describe(admin, ResourceType.BROKER, str(min(cluster.brokers())))["num.partitions"].value == "4"
    assert auto_create(cluster, name).error_code == 0
    assert [len(partition.replicas) for partition in wait_for_leaders(admin, name).values()] == [3] * 4
    assert describe(admin, ResourceType.TOPIC, name)["replication.factor"].value == "2"

    assert not alter(cluster, {"auto.create.topics.enable": "false"})
    assert auto_create(cluster, name + "-2").error_code == KafkaError.UNKNOWN_TOPIC_OR_PART
    created = json.loads(cluster.cli("topic", "create", name + "-2", "-o", "json").stdout)
    assert (created["partitions"], created["replicas"]) == (4, 2)

    assert "at most 3, the number of voting members" in alter(cluster, {"default.replication.factor": "4"})


def test_a_single_broker_cannot_override_a_setting(cluster, admin):
    entry = ConfigEntry("log.retention.ms", "1", incremental_operation=AlterConfigOpType.SET)
    broker = ConfigResource(ResourceType.BROKER, str(min(cluster.brokers())), incremental_configs=[entry])
    with pytest.raises(KafkaException, match="martlet cluster config set"):
        admin.incremental_alter_configs([broker])[broker].result(60)
    assert stored(cluster) == {}


@pytest.mark.long
def test_existing_topics_follow_a_changed_default(cluster, admin, name):
    own = create_topic(cluster, name + "-own", config={"retention.ms": "-1", "max.message.bytes": "9000"})
    create_topic(cluster, name)
    for topic in (own, name):
        produce_aged(cluster, topic, days=2)

    config(
        cluster,
        "set",
        "log.retention.hours=24",
        "message.max.bytes=1000",
        "log.retention.check.interval.ms=500",
        "--accept=retention",
    )
    entry = describe(admin, ResourceType.TOPIC, name)["retention.ms"]
    assert (entry.value, entry.source) == (str(DAY_MS), ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG.value)
    assert list(entry.synonyms) == ["log.retention.hours", "log.retention.ms"]
    wait_until(lambda: log_start(cluster, name) == 1, "the old record to expire")
    assert log_start(cluster, own) == 0
    produce(cluster, own, [b"x" * 2000])
    with pytest.raises(KafkaException, match="MSG_SIZE_TOO_LARGE"):
        produce(cluster, name, [b"x" * 2000])


def test_command_line(cluster, admin):
    assert config(cluster, "get", "num.partitions").stdout == "1\n"
    assert "would set num.partitions to 6" in config(cluster, "set", "num.partitions=6", "--dry-run").stdout
    assert stored(cluster) == {}

    assert json.loads(config(cluster, "set", "log.retention.ms", "-1", "-o", "json").stdout) == {
        "changed": True,
        "settings": [{"name": "log.retention.ms", "value": "-1", "previous": "604800000"}],
    }
    assert describe(admin, ResourceType.BROKER, str(min(cluster.brokers())))["log.retention.ms"].value == "-1"
    assert "source: cluster" in config(cluster, "get", "log.retention.ms", "-o", "yaml").stdout
    assert ["log.retention.ms", "-1", "cluster"] in map(str.split, config(cluster, "list").stdout.split("\n"))
    shadowed = config(cluster, "set", "log.retention.hours=1", check=False)
    assert "log.retention.ms is set and takes precedence" in shadowed.stderr
    assert stored(cluster) == {"log.retention.ms": "-1"}
    config(cluster, "unset", "log.retention.ms", "--accept=retention")
    assert config(cluster, "get", "log.retention.ms").stdout == "604800000\n"


@pytest.mark.parametrize(
    ("words", "code", "message"),
    [
        (["set", "num.partitions=2", "log.retention.ms=7x"], 1, "invalid value '7x' for log.retention.ms"),
        (["set", "log.retention.ms="], 1, "invalid value '' for log.retention.ms"),
        (["set", "num.partitions"], 64, "expected NAME=VALUE"),
        (["set", "num.partitions=2", "--dryrun"], 64, "--dryrun"),
        (["set", "retention.ms=1"], 64, "did you mean 'log.retention.ms'?"),
        (["set", "num.io.threads=8"], 64, "--shards"),
        (["set", "sasl.enabled.mechanisms=GSSAPI"], 1, "GSSAPI is not supported"),
        (["unset", "num.partition"], 64, "did you mean 'num.partitions'?"),
    ],
)
def test_bad_input_changes_nothing(cluster, words, code, message):
    done = config(cluster, *words, check=False)
    assert (done.returncode, message in done.stderr) == (code, True), done.stderr
    assert stored(cluster) == {}


@pytest.mark.long
def test_settings_and_old_records_survive_a_restart(cluster, name):
    config(cluster, "set", "log.retention.ms=-1")
    create_topic(cluster, name)
    produce_aged(cluster, name, days=30)
    for node in cluster.running:
        node.kill()
    cluster.start()
    assert stored(cluster) == {"log.retention.ms": "-1"}

    config(cluster, "set", "log.retention.check.interval.ms=500")
    # Once this topic's record has expired, a retention check has run since the restart.
    witness = create_topic(cluster, name + "-witness", config={"retention.ms": "1000"})
    produce_aged(cluster, witness, days=1)
    wait_until(lambda: log_start(cluster, witness) == 1, "a retention check")
    assert [message.value() for message in consume(cluster, name)] == [b"old"]
    cluster.nodes[2].kill()
    cluster.wait_for_brokers()
