"""Settings of a consumer group take effect on whichever node coordinates it."""

import struct

from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType

from harness import wait_until

CONSUMER_GROUP_HEARTBEAT = 68
NULL = NO_TAGS = b"\0"


def compact(text):
    return bytes([len(text) + 1]) + text.encode()


def join(cluster, group):
    """Return the coordinator and the heartbeat interval that it assigns, which no client exposes."""
    member = compact("member")
    identity = compact(group) + member + struct.pack(">i", 0) + NULL + NULL
    topics, owned_partitions = b"\2" + compact("orders"), b"\1"
    request = identity + struct.pack(">i", 60_000) + topics + NULL + owned_partitions + NO_TAGS

    def attempt():
        for node in cluster.running:
            with cluster.raw_kafka(node) as connection:
                response = connection.call_bytes(CONSUMER_GROUP_HEARTBEAT, 0, request, flexible=True)
            _throttle, error = struct.unpack_from(">ih", response)
            if not error:
                _epoch, interval = struct.unpack_from(">ii", response.partition(member)[2])
                return node, interval
        return None

    return wait_until(attempt, f"the coordinator of {group}", ignore=(OSError,))


def test_heartbeat_interval_survives_failover_and_restart(make_cluster):
    cluster = make_cluster(3, secured=True)
    admin = AdminClient(cluster.kafka_config())
    entry = ConfigEntry("consumer.heartbeat.interval.ms", "7000", incremental_operation=AlterConfigOpType.SET)
    group = ConfigResource(ResourceType.GROUP, "slow", incremental_configs=[entry])
    admin.incremental_alter_configs([group])[group].result(60)

    def expect_interval():
        wait_until(lambda: join(cluster, "slow")[1] == 7000, "the group's own heartbeat interval")
        assert join(cluster, "other")[1] == 5000

    expect_interval()
    coordinator, _ = join(cluster, "slow")
    coordinator.kill()
    expect_interval()

    survivors = list(cluster.running)
    for node in survivors:
        node.kill()
    for node in survivors:
        node.start(wait=False)
    expect_interval()
