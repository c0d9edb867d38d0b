"""A joining node inherits the cluster's Kafka authentication mode, and nodes warn about what is open."""

import json

from kafka.protocol.metadata import MetadataRequest

from harness import wait_until

WARNING = "the cluster does not require authentication"


def serves_anonymous_clients(cluster, node):
    try:
        cluster.raw_kafka(node, login=False).call(MetadataRequest(version=4, topics=[]))
    except ConnectionError:
        return False
    return True


def warning(node):
    return wait_until(
        lambda: next((line for line in node.log.splitlines() if WARNING in line), None), WARNING
    )


def test_the_mode_is_inherited_kept_and_overridden(make_cluster):
    cluster = make_cluster(1, start=False)
    founder = cluster.nodes[0]
    founder.flags += ["--kafka-auth", "password"]
    founder.start()
    assert f"etcd {founder.etcd}" in warning(founder)
    assert "kafka" not in warning(founder)

    joined = cluster.join()
    assert not serves_anonymous_clients(cluster, joined)
    wait_until(lambda: "SASL password" in joined.log, "the banner")

    joined.stop()
    joined.flags = ["--kafka-auth", "none"]
    joined.start()
    wait_until(lambda: serves_anonymous_clients(cluster, joined), "anonymous access")
    wait_until(lambda: f"kafka {joined.kafka}: anyone" in joined.log, "the warning")

    joined.flags = []
    joined.restart()
    assert not serves_anonymous_clients(cluster, joined)

    # This is the file of a node that joined before modes were inherited.
    joined.stop()
    identity = json.loads((joined.data / "node.json").read_text())
    del identity["kafkaAuth"]
    (joined.data / "node.json").write_text(json.dumps(identity))
    joined.start()
    wait_until(lambda: serves_anonymous_clients(cluster, joined), "anonymous access")
