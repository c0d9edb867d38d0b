"""Diagnosis under the faults that take too long for every change; `Tools/verify` runs this file."""

import fcntl
import json
import os
import pty
import select
import signal
import struct
import termios
from contextlib import suppress

import grpc
import pytest

from harness import PASSWORD, Process, create_topic, rpc, run, wait_until
from harness.diagnosis import TOLERANT, Faults, doctor, read_bundle, wait_for_check
from released import FIRST, LAST, stored_cluster

pytestmark = pytest.mark.released


@pytest.mark.timeout(600)
def test_a_held_upgrade(make_cluster):
    cluster = stored_cluster(make_cluster, LAST, flags=["--hold-feature-level"])
    cluster.start()
    checks = wait_for_check(cluster, "version-skew", "warning", "the upgrade is not finalized")
    assert checks["version-skew"]["fix"] == "martlet cluster upgrade finalize"


def test_open_access(make_cluster):
    cluster = stored_cluster(make_cluster, FIRST).start()
    checks = wait_for_check(cluster, "open-access", "warning", "does not require authentication")
    assert checks["open-access"]["fix"].startswith("martlet cluster secure")


def test_a_password_without_a_quorum(make_cluster, tmp_path):
    cluster = make_cluster(3, secured=True)
    for node in cluster.nodes[1:]:
        node.kill()
    checks = wait_for_check(cluster, "quorum", "critical", "n1 has no quorum: n2, n3 are down")
    assert "not checked: n2, n3" in checks["disk"]["finding"]
    done = cluster.cli("debug", "bundle", tmp_path / "bundle", check=False)
    assert (done.returncode, "missing n2" in done.stderr) == (2, True)
    members = json.loads(read_bundle(tmp_path / "bundle")["members.json"])
    assert sorted(member["name"] for member in members if member["down"]) == ["n2", "n3"]


def test_a_cluster_that_never_formed(make_cluster):
    cluster = make_cluster(3, start=False)
    cluster.nodes[0].start(wait=False)
    wait_for_check(cluster, "quorum", "critical", "n1 has no quorum: n2, n3 are down")


def test_a_frozen_node_and_a_stuck_disk(make_cluster, tmp_path):
    cluster = make_cluster(3, start=False)
    first, second, third = cluster.nodes
    shim = Faults(tmp_path).install(second)
    cluster.start()
    third.process.freeze()
    checks = wait_for_check(cluster, "quorum", "warning", "n3 is down", TOLERANT, node=first)
    assert "not checked: n3" in checks["fsync"]["finding"]
    third.process.send_signal(signal.SIGCONT)
    wait_for_check(cluster, "quorum", "ok", node=first)

    client = cluster.etcd(first)

    def write():
        with suppress(grpc.RpcError):
            client.kv.Put(rpc.PutRequest(key=b"key"), timeout=2)

    shim.sync_delay_ns = 300 * 10**9
    text = "n2: a write has been waiting for the disk"
    wait_for_check(cluster, "fsync", "critical", text, before=write, node=first)


def test_many_elections_leave_the_rare_events(make_cluster, tmp_path):
    cluster = make_cluster(3)
    create_topic(cluster, "wide", 600)
    cluster.nodes[2].kill()
    wait_for_check(cluster, "replication", "warning", "under-replicated")
    assert cluster.cli("debug", "bundle", tmp_path / "bundle", check=False).returncode == 2
    files = read_bundle(tmp_path / "bundle")
    events = [json.loads(line) for line in files["timeline.jsonl"].splitlines()]
    own = [event for event in events if event["node"] == "n1"]
    assert {"started", "lost connection to peer"} <= {event["message"] for event in own}
    assert any(event["fields"].get("group_name") == "control group" for event in own)
    assert len(own) < 600 < len(json.loads(files["nodes/n1/groups.json"]))
    assert "older events" in files["manifest.json"]


def test_top_on_a_terminal_outlasts_a_restart(make_cluster, tmp_path):
    cluster = make_cluster(3, secured=True)
    terminal, device = pty.openpty()
    fcntl.ioctl(device, termios.TIOCSWINSZ, struct.pack("HHHH", 12, 60, 0, 0))
    output = bytearray()

    def wait_for_frame(condition, what):
        def attempt():
            while select.select([terminal], [], [], 0)[0]:
                output.extend(os.read(terminal, 65536))
            frames = [frame.split("\x1b[J")[0] for frame in output.decode().split("\x1b[H")[1:-1]]
            return next(filter(condition, frames), None)

        output.clear()
        return wait_until(attempt, what)

    # A shell's background job, such as a step of Tools/verify, inherits an ignored SIGINT.
    command = ["env", "--default-signal=INT", *cluster.cli_command("top", "--interval", "200ms")]
    env = {"MARTLET_PASSWORD": PASSWORD, "TERM": "xterm"}
    with Process(command, tmp_path / "log", env, stdout=device) as top:
        frame = wait_for_frame(lambda frame: "TENANT" in frame, "the tables")
        lines = frame.replace("\x1b[K", "").splitlines()
        assert len(lines) < 12
        assert max(map(len, lines)) < 60
        cluster.nodes[0].kill()
        wait_for_frame(lambda frame: "not included: n1" in frame, "n1 to be missing")
        cluster.nodes[0].start()
        wait_for_frame(lambda frame: "\nn1 " in frame, "n1 to be back")
        assert top.stop(signal.SIGINT) == -signal.SIGINT
    os.close(terminal)
    os.close(device)


@pytest.mark.skipif("RELEASED_MARTLET" not in os.environ, reason="RELEASED_MARTLET is not set")
def test_nodes_of_the_last_release(make_cluster):
    cluster = make_cluster(3, start=False)
    new, old = cluster.nodes[0], cluster.nodes[2]
    # A cluster rejects a node that is older than all that have registered, so the release founds it.
    current = new.binary
    for node in cluster.nodes:
        node.binary = os.environ["RELEASED_MARTLET"]
    cluster.start().wait_for_brokers()
    for node in cluster.nodes[:2]:
        node.stop()
        node.binary = current
        node.start()
    cluster.wait_for_brokers()
    is_same = run(old.binary, "--version").stdout == run(new.binary, "--version").stdout
    skew = "an older version runs on n3" if is_same else "versions differ"
    checks = wait_for_check(cluster, "version-skew", "warning", skew, TOLERANT, node=new)
    assert checks["disk"]["status"] != "unknown"
    wait_until(
        lambda: not json.loads(cluster.cli("top", "-o", "json", node=new).stdout)["missing_nodes"],
        "the nodes in top",
    )
    checks = doctor(cluster, node=old)
    assert checks["quorum"]["status"] == "ok" and checks["disk"]["status"] != "unknown"
    assert "malformed" not in old.log
