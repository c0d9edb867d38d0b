"""Tiered storage with damaged objects, unshared stores and pinned topics."""

import pytest
from confluent_kafka import KafkaException

from harness import consume, create_topic, find_paths, produce, wait_until
from harness.tiering import TIERED, local_start
from test_tiered_storage import KAFKA_STORAGE_ERROR, VALUES, fetch, values

pytestmark = pytest.mark.faults

NO_LOCAL_LIMIT = ("local.retention.ms=-2", "local.retention.bytes=-2")


def create_tiered(cluster, name, **config):
    # A new cluster rejects this until its nodes have agreed on a feature level.
    wait_until(lambda: create_topic(cluster, name, config=TIERED | config), name, ignore=KafkaException)


def test_a_damaged_object_is_an_error_and_orphans_go_after_a_restart(make_cluster):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    create_tiered(cluster, "events")
    produce(cluster, "events", [b"precious"])
    wait_until(lambda: local_start(cluster, "events") == 1, "the upload")
    cluster.cli("cluster", "config", "set", "remote.storage.delete.delay.ms=1000")
    assert node.stop() == 0
    (part,) = find_paths(node.data / "objects", "*.0")
    sound = part.read_bytes()
    part.write_bytes(sound.replace(b"precious", b"precioux"))
    generation = part.name[:16]
    orphans = [part.with_name(f"{number}-{1:016x}.0") for number in (generation, f"{9:016x}")]
    unknown = part.with_name("notes.txt")
    for file in [*orphans, unknown]:
        file.write_bytes(b"left behind")
    node.start()

    def error():
        return fetch(cluster, node, "events", 0).error_code

    wait_until(lambda: error() == KAFKA_STORAGE_ERROR, "the damage to be reported")
    assert node.metric("martlet_tiered_damaged_reads_total") > 0
    assert "missing or damaged in the last hour" in cluster.cli("doctor", check=False).stdout
    wait_until(lambda: not any(file.exists() for file in orphans), "the orphans to go")
    assert unknown.exists()
    part.write_bytes(sound)
    assert values(cluster, "events") == [b"precious"]


def test_nodes_with_different_stores_upload_nothing(make_cluster):
    cluster = make_cluster(3, start=False)
    stores = [cluster.folder / name for name in ("shared", "shared", "other")]
    for node, store in zip(cluster.nodes, stores, strict=True):
        store.mkdir(exist_ok=True)
        node.flags += ["--object-store", store]
    create_tiered(cluster.start(), "events")
    produce(cluster, "events", [b"precious"])
    wait_until(lambda: all("tiering is paused" in node.log for node in cluster.nodes), "the warnings")
    assert all(node.metric("martlet_tiered_paused") == 1 for node in cluster.nodes)
    assert local_start(cluster, "events") == 0
    assert not [folder for store in stores for folder in find_paths(store, "partitions")]
    odd = cluster.nodes[2]
    odd.flags[-1] = stores[0]
    odd.restart()
    wait_until(lambda: local_start(cluster, "events") == 1, "the upload")


def test_a_pinned_topic_needs_a_store_in_its_region(make_cluster):
    cluster = make_cluster(1, flags=["--region", "eu"])
    create_tiered(cluster, "anywhere")
    pinned = TIERED | {"placement.regions": "eu"}
    with pytest.raises(KafkaException, match=r"remote\.storage\.region"):
        create_topic(cluster, "pinned", config=pinned)
    for pin in ("topic set anywhere --regions eu", "tenant update default --regions eu"):
        assert "remote.storage.region" in cluster.cli(*pin.split(), check=False).stderr
    cluster.cli(
        "topic", "set", "anywhere", "--regions", "eu", "remote.log.copy.disable=true", *NO_LOCAL_LIMIT
    )
    resumed = cluster.cli("topic", "set", "anywhere", "remote.log.copy.disable=false", check=False)
    assert "remote.storage.region" in resumed.stderr
    cluster.cli("cluster", "config", "set", "remote.storage.region=eu")
    create_tiered(cluster, "pinned", **pinned)
    produce(cluster, "pinned", [b"precious"])
    wait_until(lambda: local_start(cluster, "pinned") == 1, "the upload")


@pytest.mark.long
def test_compaction_passes_the_key_limit(make_cluster):
    cluster, count, step = make_cluster(1), 1_100_000, 50_000
    compacted = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0"}
    create_tiered(cluster, "state", **compacted, **{"delete.retention.ms": "0"})
    cluster.cli("cluster", "config", "set", "log.cleaner.enable=false")
    for value in (b"old", None):
        for start in range(0, count, step):
            produce(cluster, "state", [(b"%d" % key, value) for key in range(start, start + step)])
    produce(cluster, "state", [(b"last", b"kept")])
    wait_until(lambda: local_start(cluster, "state") == 2 * count + 1, "the upload", 300)
    cluster.cli("cluster", "config", "unset", "log.cleaner.enable")
    wait_until(lambda: len(consume(cluster, "state")) == 1, "the deleted keys to go", 600, interval=20)


def test_a_new_node_copies_only_the_tail_and_then_serves_everything(make_cluster, tmp_path):
    cluster = make_cluster(
        3, secured=True, flags=["--object-store", tmp_path, "--record-memory-bytes", "8MiB"]
    )
    create_tiered(cluster, "events", **{"segment.bytes": "1048576"})
    for _ in range(4):
        produce(cluster, "events", VALUES)
    wait_until(lambda: local_start(cluster, "events") == 4 * len(VALUES), "the records to be tiered", 120)
    for old in cluster.nodes[:3]:
        new = cluster.replace(old)
        samples = [line.split() for line in new.get("/metrics")[1].splitlines()]
        received = [
            float(s[-1]) for s in samples if s and s[0].startswith("etcd_network_peer_received_bytes")
        ]
        assert 0 < sum(received) < sum(map(len, VALUES))
    cluster.wait_for_brokers()
    assert values(cluster, "events") == 4 * VALUES
