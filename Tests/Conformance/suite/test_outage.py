"""The command line while one node, or every node, has no quorum."""

import json
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import MARTLET, PASSWORD, USER, Process, consume, create_topic, run, wait_until
from harness.admin import add_http_listeners
from harness.diagnosis import parse_checks, read_bundle, wait_for_check
from harness.mistakes import Mistakes, has_quorum
from test_cli_errors import COMMANDS, EXTRA, FILES, INPUT, UNAVAILABLE, options, required


def secure_as_in_the_guide(cluster):
    """The admin is a cluster user, and no keyspace has users of its own."""
    for node in cluster.nodes:
        add_http_listeners(node)
    cluster.start()
    wait_until(lambda: cluster.cli("cluster", "secure", "--admin", USER), ignore=AssertionError)
    cluster.etcdctl("auth", "disable")


@pytest.fixture(scope="module")
def mistakes(make_module_cluster):
    with Mistakes(make_module_cluster(3, secured=True, start=False), secure_as_in_the_guide) as mistakes:
        yield mistakes


@pytest.mark.long
def test_commands_move_on_from_a_node_without_a_quorum(mistakes, tmp_path):
    cluster, shell = mistakes.cluster, mistakes.shell
    shell.run("martlet topic create orders --timeout 30; martlet kv put color blue --timeout 30")
    command = cluster.cli_command("kv", "watch", "color", "--rev", "1")
    with Process(command, tmp_path / "watch", {"MARTLET_PASSWORD": PASSWORD}) as watch:
        wait_until(lambda: "blue" in watch.log, "the watch")
        with mistakes.outage("no-quorum-first"):
            roles = ["etcd", "kafka", "http-tls"]
            for role in roles:
                endpoints = ",".join(f"localhost:{node.ports[role]}" for node in cluster.nodes)
                login = f"--cacert {cluster.ca.cert} --user {USER} --password-file ../password"
                for line in "kv put color", "produce orders", "topic create", "user set-group staff":
                    shell.run(f"martlet {line} {role} --endpoints {endpoints} {login} --timeout 30")
            assert shell.run("martlet consume orders --timeout 30").stdout.split() == roles
            wait_until(lambda: watch.log.split()[2::3] == ["blue", *roles], "each change once")


@pytest.mark.parametrize("restarts", [pytest.param(False, marks=pytest.mark.long), True])
def test_a_survivor_is_diagnosed_with_a_password(mistakes, restarts, tmp_path):
    survivor, *others = mistakes.cluster.nodes
    shell = mistakes.shell
    for node in others:
        node.kill()
    if restarts:
        survivor.kill()
        survivor.start(wait=False)
        wait_until(lambda: shell.run("martlet keyspace list"), "the survivor", ignore=AssertionError)
    checks = parse_checks(shell.run("martlet doctor -o json", check=False))
    assert checks["quorum"]["status"] == "critical"
    assert "not checked: n2, n3" in checks["disk"]["finding"]
    done = shell.run("martlet cluster health -o json", check=False)
    assert (done.returncode, json.loads(done.stdout)["complete"]) == (2, True)
    done = shell.run(f"martlet debug bundle {tmp_path}/bundle", check=False)
    assert (done.returncode, "incomplete" in done.stdout) == (2, True)
    files = read_bundle(tmp_path / "bundle")
    assert files["timeline.jsonl"] and files["nodes/n1/metrics.txt"]
    assert json.loads(files["manifest.json"])["complete"] is False
    assert shell.run("martlet doctor --password-file ../wrong-password", check=False).returncode == 77


@pytest.mark.long
def test_no_command_reports_a_lost_quorum_as_a_rejection(mistakes, tmp_path):
    survivor, *others = mistakes.cluster.start().nodes
    mistakes.shell.run("martlet topic create a --timeout 30")
    for node in others:
        node.kill()
    wait_until(lambda: not has_quorum(survivor), "the quorum to be lost")

    def attempt(name):
        (folder := tmp_path / name).mkdir()
        (folder / "file").write_text(FILES.get(name, ""), encoding="latin-1")
        words = [*name.split(), *required(name), *EXTRA.get(name, "").split(), "--timeout", "8"]
        return run(
            MARTLET, *words, input=INPUT.get(name, ""), env=mistakes.shell.env, cwd=folder, check=False
        )

    endless = ("bench", "join", "top", "kv watch", "flag watch", "service watch", "service run")
    names = [name for name in COMMANDS if {"--context", "--timeout"} <= set(options(name))]
    names = [name for name in names if name not in endless and name.split()[0] not in endless]
    with ThreadPoolExecutor(32) as pool:
        results = dict(zip(names, pool.map(attempt, names), strict=True))
    outage = re.compile("no leader|LEADER_NOT_AVAILABLE|NOT_CONTROLLER|COORDINATOR|gRPC status 14")
    rejected = {name: done.stderr for name, done in results.items() if done.returncode == 1}
    assert {name: text for name, text in rejected.items() if outage.search(text)} == {}
    for name in "kv get", "kv put", "topic create", "tenant list", "flag list", "schema list":
        assert results[name].returncode == UNAVAILABLE, results[name].stderr


@pytest.mark.long
def test_a_record_that_may_be_stored_is_not_reported_as_unsent(make_cluster, tmp_path):
    cluster = make_cluster(3)
    create_topic(cluster, "t")
    command = [MARTLET, "produce", "t", "--endpoints", ",".join(node.kafka for node in cluster.nodes)]
    with Process(command, tmp_path / "log", stdin=subprocess.PIPE) as producer:
        producer.stdin.write(b"first\n")
        producer.stdin.flush()
        wait_until(lambda: consume(cluster, "t"), "the first record")
        for node in cluster.nodes:
            node.process.freeze()
        producer.stdin.write(b"second\n")
        producer.stdin.close()
        # Gives the record time to reach the leader's socket.
        time.sleep(1)
        for node in cluster.nodes:
            node.kill()
        assert producer.wait(90) == 124, producer.log


@pytest.mark.long
def test_a_member_that_was_added_does_not_cost_the_quorum(make_cluster):
    cluster = make_cluster(1)
    node = cluster.new_node()
    wait_until(lambda: cluster.cli("cluster", "add", node.peer), "cluster add", ignore=AssertionError)
    wait_for_check(cluster, "quorum", "warning", "added, but not started yet")
    cluster.cli("kv", "put", "color", "blue")
    node.start()
    wait_for_check(cluster, "quorum", "ok")
