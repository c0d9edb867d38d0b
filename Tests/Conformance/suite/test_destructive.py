"""Settings changes name the records that they delete, and end no import or deletion pause."""

import json
import os
import pty
import re
import struct
import subprocess

import pytest
from confluent_kafka.admin import AdminClient, ConfigResource

from harness import create_topic, run
from harness.admin import AdminAPI
from harness.batches import Partition
from harness.imports import SOURCE, envelope
from harness.system import environment, wait_until

COMPACT = {"cleanup.policy": "compact"}
HOUR = 3_600_000


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    cluster = make_module_cluster(3, flags=["--admin-api", "anonymous"])
    cluster.cli("cluster", "config", "set", "log.retention.hours=2", "--accept=retention")
    return cluster


def api_of(node):
    return AdminAPI(f"http://{node.http}")


def own_settings(cluster, topic):
    settings = api_of(cluster.nodes[0]).get(f"topics/{topic}")["settings"]
    return {each["name"]: each["value"] for each in settings if each["origin"] == "topic"}


def apply_command(cluster, folder, topic, settings):
    (folder / "c.yaml").write_text(json.dumps({"topics": [{"name": topic, "settings": settings}]}))
    return [cluster.binary, "apply", "-f", folder / "c.yaml", "--endpoints", cluster.nodes[0].http]


@pytest.mark.parametrize(
    ("old", "new", "loss"),
    [
        ({"retention.ms": -1}, {}, f"retention.ms from unlimited to {2 * HOUR}"),
        ({"retention.ms": HOUR}, {}, None),
        ({}, {"retention.ms": f" {HOUR} "}, f"from {2 * HOUR} to {HOUR}"),
        ({}, {"retention.ms": -1, "max.message.bytes": 1000}, None),
        ({}, {"retention.bytes": 0}, "retention.bytes from unlimited to 0"),
        ({}, {"cleanup.policy": "delete, compact"}, "compaction on"),
        (COMPACT, {}, "retention.ms from unlimited"),
        (COMPACT, {"retention.ms": -1}, None),
        (COMPACT, COMPACT | {"retention.ms": 1}, None),
        (COMPACT, COMPACT | {"delete.retention.ms": 1}, "tombstones"),
        (COMPACT | {"min.compaction.lag.ms": HOUR}, COMPACT, "overwritten values"),
    ],
)
def test_every_path_names_the_same_loss(cluster, name, tmp_path, old, new, loss):
    old, new = ({key: str(value) for key, value in each.items()} for each in (old, new))
    api, changes = api_of(cluster.nodes[0]), dict.fromkeys(old) | new
    api.post("topics", {"name": name, "settings": old})
    losses = api.patch(f"topics/{name}", {"settings": changes, "dry_run": True})["losses"]
    assert [loss in each for each in losses] == ([True] if loss else [])
    words = [f"{key}={value or ''}" for key, value in changes.items()]
    warnings = cluster.cli("topic", "set", name, *words, "--dry-run", "--accept=retention").stderr
    assert re.findall("^warning: (.*)", warnings, re.M) == losses
    assert own_settings(cluster, name) == old
    command = apply_command(cluster, tmp_path, name, new)
    [change] = json.loads(run(*command, "--accept=retention", "-o", "json").stdout)["changes"]
    assert (change["losses"], change["destructive"]) == (losses, bool(loss))
    assert own_settings(cluster, name).keys() == new.keys()


def test_on_a_terminal_apply_asks_only_before_a_loss(cluster, name, tmp_path):
    create_topic(cluster, name)
    forever = {"retention.ms": "-1"}
    for settings, answer, code, result in [
        (forever, "n", 0, forever),
        ({}, "n", 1, forever),
        ({}, "y", 0, {}),
    ]:
        controller, terminal = pty.openpty()
        with open(controller), open(terminal):
            os.write(controller, f"{answer}\n".encode())
            command = [*apply_command(cluster, tmp_path, name, settings), "--accept=retention"]
            status = subprocess.call(
                command, stdin=terminal, stderr=terminal, env=environment({}), timeout=90
            )
        assert (status, own_settings(cluster, name)) == (code, result)


@pytest.mark.filterwarnings("ignore:alter_configs")
def test_no_settings_change_ends_an_import_or_a_pause(cluster, name, tmp_path):
    api, admin = api_of(cluster.nodes[0]), AdminClient(cluster.kafka_config())
    partition = Partition(cluster, name, {"import.source": SOURCE})
    assert partition.produce(envelope(struct.pack("<bq", 1, 0))).error_code == 0
    api.post("cluster/deletion/pause", {"topic": name})
    pause = api.get("cluster/deletion")["topics"]

    run(*apply_command(cluster, tmp_path, name, {"segment.ms": "1000"}))
    [future] = admin.alter_configs([ConfigResource("topic", name, {"flush.ms": "5"})]).values()
    future.result(60)
    assert own_settings(cluster, name) == {"import.source": SOURCE, "flush.ms": "5"}
    assert api.get("cluster/deletion")["topics"] == pause != {}

    def outcome(node, topic, *words):
        return cluster.cli("topic", "set", topic, *words, node=node, check=False)

    def expect_rejection(*arguments):
        wait_until(lambda: "mirror promote" in outcome(*arguments).stderr, "the rejection")

    for node, value in zip(cluster.nodes, ("", " ", "other"), strict=True):
        expect_rejection(node, name, f"import.source={value}")
    unstarted = create_topic(cluster, f"{name}-new", config={"import.source": "mirror:a/b"})
    expect_rejection(None, unstarted, "import.source=")

    assert partition.produce(envelope(b"\3")).error_code == 0
    for node in cluster.nodes:
        wait_until(lambda node=node: outcome(node, name, "import.source=", "--dry-run").returncode == 0)
