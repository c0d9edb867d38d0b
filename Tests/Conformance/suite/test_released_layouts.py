"""A directory in each format of `node.json` opens and grows, and the last release reads the result."""

import json
import os

import pytest

from harness import MARTLET, create_topic, run
from harness.consumers import commit_offset, committed_offset
from released import SECOND, THIRD, encrypted, unpack

GROUPS = [f"group-{number}" for number in range(8)]
KEY = encrypted.FLAGS[:2]


def identity(node):
    return json.loads((node.data / "node.json").read_text())


def commit_all(cluster, offset):
    for group in GROUPS:
        commit_offset(cluster, group, "events", offset)


def offsets(cluster):
    return {committed_offset(cluster, group, "events") for group in GROUPS}


@pytest.mark.parametrize(
    ("name", "commit", "before", "after"),
    [
        ("revision-mirrors", THIRD, 1, 4),
        pytest.param("sharded", SECOND, 2, 2, marks=pytest.mark.long),
        pytest.param("encrypted", SECOND, 3, 3, marks=pytest.mark.long),
    ],
)
def test_offline_commands_read_a_directory_and_it_grows(make_cluster, name, commit, before, after):
    cluster = make_cluster(1, start=False, flags=KEY if name == "encrypted" else [])
    (node,) = cluster.nodes
    unpack(name, cluster.folder, commit)
    node.env["MARTLET_SHARDS"] = ""
    if name == "encrypted":
        run(MARTLET, "encryption", "status", "--data-dir", node.data)
    run(MARTLET, "recover", *node.command[2:], "--dry-run", cwd=node.folder)

    cluster.start()
    assert identity(node)["format"] == before
    create_topic(cluster, "events")
    commit_all(cluster, 1)
    node.kill()
    node.flags += ["--shards", "5"]
    cluster.start()
    assert (identity(node)["format"], offsets(cluster)) == (after, {1})


@pytest.mark.released
@pytest.mark.parametrize("shards", [1, 3])
@pytest.mark.parametrize("flags", [[], KEY], ids=["plain", "encrypted"])
def test_the_last_release_reads_a_directory_after_a_rollback(make_cluster, flags, shards):
    released = os.environ["RELEASED_MARTLET"]
    cluster = make_cluster(1, start=False, binary=released, flags=[*flags, "--hold-feature-level"])
    (node,) = cluster.nodes
    node.folder.mkdir(exist_ok=True)
    (node.folder / "wrapping.key").write_text(encrypted.WRAPPING_KEY)
    cluster.start()
    create_topic(cluster, "events")
    commit_all(cluster, 0)
    expected = 4 if shards > 1 else identity(node)["format"]

    node.flags += ["--shards", str(shards)]
    # The release rewrites the file, and must be able to start on that too.
    for offset, node.binary in enumerate([MARTLET, released, released, MARTLET]):
        node.kill()
        cluster.start()
        assert (identity(node)["format"], offsets(cluster)) == (expected, {offset})
        commit_all(cluster, offset + 1)


def test_a_new_node_that_holds_its_level_gets_its_shards(make_cluster):
    (node,) = make_cluster(1, flags=["--hold-feature-level", "--shards", "3"]).nodes
    assert (identity(node)["format"], identity(node)["shards"]) == (4, "0:3")
