"""A node that cannot finish starting says what it waits for, and health checks ask another node."""

import re

import pytest

from harness import MARTLET, Authority, free_port, run, wait_until


def assert_waits(node, subject, detail="", lines=1):
    pattern = f'the node is waiting.* for="[^"]*{subject}[^"]*" fix=.*{detail}'
    wait_until(lambda: len(re.findall(pattern, node.log)) >= lines, f"{node.name} to log {pattern}", 120)
    status, body = node.get("/readyz")
    assert status == 503 and re.search(f"waiting for .*{subject}.*\nfix: ", body), body
    assert node.cluster.host not in body


def add_learner(cluster, address):
    node = cluster.new_node()
    add = ("cluster", "add", "--learner", address or node.peer)
    wait_until(lambda: cluster.cli(*add), "cluster add", ignore=AssertionError)
    return node


def test_a_joiner_that_the_members_cannot_reach(make_cluster):
    cluster = make_cluster(1)
    wrong = f"127.0.0.1:{free_port()}"
    joiner = add_learner(cluster, wrong)
    joiner.flags += ["--peer-advertised", wrong]
    joiner.start(wait=False)
    assert_waits(joiner, "admitted with", "sends no heartbeats")

    # Like a damaged node, it has no report to give.
    for command in ("cluster", "health"), ("doctor",):
        done = run(MARTLET, *command, "--endpoints", f"{joiner.etcd},{cluster.nodes[0].etcd}", check=False)
        assert re.search("(as seen by|connected to) n1", done.stdout), done.stdout + done.stderr


@pytest.mark.long
def test_a_founder_without_its_peers(make_cluster):
    cluster = make_cluster(3, start=False)
    first, second, _ = cluster.nodes
    first.start(wait=False)
    assert_waits(first, "confirm this node's data directory", f"{second.peer}: cannot be reached", lines=2)
    second.start()
    wait_until(lambda: "has finished waiting" in first.log, "the end of the wait")


@pytest.mark.long
def test_a_founder_with_a_foreign_certificate(make_cluster, tmp_path):
    cluster = make_cluster(2, secured=True, start=False)
    first, second = cluster.nodes
    second.identity = Authority(tmp_path).issue("n2")
    for node in cluster.nodes:
        node.start(wait=False)
    assert_waits(first, "confirm this node's data directory", f"{second.peer}: .*CERTIFICATE_VERIFY_FAILED")


@pytest.mark.long
def test_a_learner_waits_for_its_promotion(make_cluster):
    learner = add_learner(make_cluster(1), None)
    learner.start(wait=False)
    assert_waits(learner, "promotion", "cluster promote")
