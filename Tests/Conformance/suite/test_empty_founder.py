"""A founder on an empty directory runs no second cluster, and clients notice two clusters."""

import json
import re
import shutil

import pytest

from harness import MARTLET, PASSWORD, ROOT, USER, Process, run, wait_until
from harness.machines import guide

long = pytest.mark.long


def identity(node):
    return wait_until(lambda: json.loads(node.get("/.well-known/martlet")[1])["cluster"], "an identity")


def grow(cluster, count=1):
    joined = [cluster.join() for _ in range(count)]
    for node in joined:
        identity(node)
    return joined


def start_empty(node, wait=False):
    node.kill()
    node.data = node.folder / "empty"
    node.start(wait=wait)


def assert_refused(node, finding="was wiped"):
    """The node stops, and stays stopped when nobody is left to tell it."""
    assert node.process.wait(60) == 3, node.log
    assert re.search(f"cause: .*{finding}.*cluster replace.*\nfix: ", node.log), node.log
    for other in node.cluster.nodes:
        other.kill()
    again = run(*node.command, check=False)
    assert (again.returncode, finding in again.stderr) == (3, True), again.stderr


def with_etcd_flags(node):
    node.membership = ["--initial-cluster", f"n1=http://{node.peer}", "--initial-cluster-token", "one"]


def without_a_list(node):
    node.membership = ["--initial-cluster-state", "new"]


def from_dev(node):
    words = ["start", "--dev", "--data-dir", node.data, "--etcd", node.etcd]
    with Process(
        [MARTLET, *words, "--kafka", node.kafka, "--http", node.http], node.folder / "dev.log"
    ) as dev:
        wait_until(lambda: identity(node), "the development node", ignore=OSError)
        assert dev.stop() == 0


def forced(node):
    """The cluster's ID is then not the one that the settings give."""
    node.start()
    identity(node)
    node.stop()
    node.flags.append("--force-new-cluster")
    node.start()
    node.stop()
    node.flags.pop()


@pytest.mark.parametrize(
    ("prepare", "options"),
    [
        pytest.param(None, {}, id="one-name"),
        pytest.param(None, {"secured": True}, id="tls", marks=long),
        pytest.param(None, {"flags": ["--shards", "1"]}, id="one-shard", marks=long),
        pytest.param(None, {"flags": ["--cluster-token", "a"]}, id="token", marks=long),
        *(
            pytest.param(prepare, {}, id=prepare.__name__, marks=long)
            for prepare in (with_etcd_flags, without_a_list, from_dev, forced)
        ),
    ],
)
def test_a_sole_founder_stops_when_a_joiner_contacts_it(make_cluster, prepare, options):
    cluster = make_cluster(1, start=False, **options)
    [founder] = cluster.nodes
    if "--cluster-token" in cluster.flags:
        cluster.flags = []
    if prepare:
        prepare(founder)
    cluster.start()
    [joiner] = grow(cluster)
    # The founder has long registered itself when the other node returns, without a quorum.
    joiner.kill()
    if cluster.secured:
        # Only a lookup ties the joiner's certificate to its address.
        founder.membership = ["--cluster", f"n1=127.0.0.1:{founder.ports['peer']}"]
    start_empty(founder, wait=True)
    identity(founder)
    joiner.start(wait=False)
    assert_refused(founder)


@long
def test_the_founder_returns_on_its_real_data(make_cluster):
    cluster = make_cluster(1)
    [founder] = cluster.nodes
    grow(cluster)
    cluster.etcd().put(b"key", b"kept")
    real = founder.data
    start_empty(founder)
    assert founder.process.wait(60) == 3
    founder.data = real
    founder.start()
    assert cluster.etcd(founder).get(b"key") == b"kept"


@long
def test_a_copy_from_before_the_cluster_grew_stops(make_cluster):
    cluster = make_cluster(1)
    [founder] = cluster.nodes
    identity(founder)
    founder.stop()
    copy = shutil.copytree(founder.data, founder.folder / "copy")
    founder.start()
    grow(cluster)
    founder.kill()
    founder.data = copy
    founder.start(wait=False)
    assert_refused(founder, "was rolled back")


@long
def test_a_founder_whose_co_founders_were_replaced_stops(make_cluster):
    cluster = make_cluster(3)
    founder, *others = cluster.nodes
    for node in others:
        cluster.replace(node)
    start_empty(founder)
    assert_refused(founder)


@long
def test_two_wiped_founders_stop_when_a_joiner_contacts_them(make_cluster):
    cluster = make_cluster(3)
    wiped = cluster.nodes[:2]
    [joiner] = grow(cluster)
    for node in cluster.nodes:
        node.kill()
    for node in wiped:
        start_empty(node)
    for node in wiped:
        node.wait_ready()
        identity(node)
    joiner.start(wait=False)
    assert [node.process.wait(60) for node in wiped] == [3, 3]


@pytest.mark.parametrize(
    "protection", ["grown", pytest.param("token", marks=long), pytest.param("forced", marks=long)]
)
def test_an_old_joiner_does_not_stop_a_rebuilt_cluster(make_cluster, protection):
    cluster = make_cluster(1)
    [founder] = cluster.nodes
    [old] = grow(cluster)
    old.kill()
    if protection == "token":
        founder.flags += ["--cluster-token", "second"]
    start_empty(founder, wait=True)
    cluster.etcd().put(b"key", b"new")
    if protection == "grown":
        grow(cluster)
    old.start(wait=False)
    if protection == "forced":
        assert founder.process.wait(60) == 3
        founder.flags.append("--force-new-cluster")
        founder.start()
    rejection = f"at {founder.peer}: (Node .* does not know|The peer belongs|it belongs to another)"
    wait_until(lambda: re.search(rejection, old.log), "the old node to be rejected")
    founder.restart()
    assert cluster.etcd(founder).get(b"key") == b"new"


@long
@pytest.mark.parametrize("accident", ["wiped", "rolled back"])
def test_an_old_joiner_does_not_stop_a_directory_of_an_earlier_release(make_cluster, accident):
    cluster = make_cluster(1)
    [founder] = cluster.nodes
    identity(founder)
    founder.stop()
    copy = shutil.copytree(founder.data, founder.folder / "copy")
    founder.start()
    [old] = grow(cluster)
    old.kill()
    if accident == "wiped":
        start_empty(founder, wait=True)
    else:
        founder.kill()
        founder.data = copy
        founder.start()
    cluster.etcd(founder).put(b"key", b"new")
    founder.stop()
    # Earlier releases do not write this field.
    file = founder.data / "node.json"
    fields = json.loads(file.read_text())
    del fields["guarded"]
    file.write_text(json.dumps(fields))
    founder.start()
    old.start(wait=False)
    rejection = f"at {founder.peer}: (Node .* does not know|The peer belongs|it belongs to another)"
    wait_until(lambda: re.search(rejection, old.log), "the old node to be rejected")
    founder.restart()
    assert cluster.etcd(founder).get(b"key") == b"new"
    assert "guarded" not in json.loads(file.read_text())


def test_the_marker_file_keeps_an_empty_directory_from_founding(make_cluster, tmp_path):
    marker = tmp_path / "state" / "started"
    cluster = make_cluster(1, flags=["--marker-file", marker])
    [node] = cluster.nodes
    node.restart()
    start_empty(node)
    assert node.process.wait(60) == 1
    assert re.search(f"has run before\ncause: {marker} .*\nfix: +mount", node.log), node.log
    assert not node.data.exists()

    inside = node.data.parent / "elsewhere" / ".." / node.data.name / "started"
    for path, text in ((inside, "inside the data directory"), (marker / "x", "cannot use")):
        done = run(*node.command[:-1], path, check=False)
        assert (done.returncode != 0, text in done.stderr) == (True, True), done.stderr

    node.data.mkdir()
    link = node.data / "link"
    link.symlink_to(marker.parent)
    assert "inside the data directory" in run(*node.command[:-1], link / marker.name, check=False).stderr
    link.unlink()

    shutil.copy(node.folder / "data" / "node.json", node.data)
    for _ in range(2):
        assert "has run before" in run(*node.command, check=False).stderr
    marker.unlink()
    node.start()
    assert marker.exists()


def test_the_unit_and_the_guide_name_one_marker_file():
    unit = (ROOT / "Packaging/martlet.service").read_text()
    marker = re.search("^Environment=MARTLET_MARKER_FILE=(/var/lib/(.*)/.*)", unit, re.M)
    assert f"\nStateDirectory={marker[2]}\n" in unit
    assert f"marker-file: {marker[1]}\n" in guide("bootstrap", "Without TLS and logins")[0].input


@pytest.mark.parametrize("secured", [False, pytest.param(True, marks=long)])
def test_commands_reject_endpoints_of_two_clusters(make_cluster, secured):
    """Both have the same cluster ID, as after a second founding."""
    one, other = make_cluster(1, secured=secured), make_cluster(1, secured=secured, start=False)
    if secured:
        other.ca = one.ca
        other.nodes[0].identity = one.nodes[0].identity
    nodes = [one.nodes[0], other.start().nodes[0]]
    assert identity(nodes[0]) != identity(nodes[1])
    commands = {"kv put key value": 1, "topic list": 1, "cluster status": 1, "cluster health": 2, "doctor": 2}
    if not secured:
        commands |= {"export": 1, "flag list": 1}
    for command, code in commands.items():
        flags = ["--endpoints", ",".join(node.etcd for node in nodes), "--timeout", "30"]
        flags += ["--cacert", one.ca.cert, "--user", USER] if secured else []
        done = run(MARTLET, *command.split(), *flags, env={"MARTLET_PASSWORD": PASSWORD}, check=False)
        output = done.stdout + done.stderr
        assert (done.returncode, "belong to two clusters" in output) == (code, True), (command, output)
    assert one.etcd().get(b"key") is None


@pytest.mark.parametrize("marker", ["link", "link/started"])
def test_a_dangling_link_is_not_a_missing_marker(make_cluster, marker):
    (node,) = make_cluster(1, start=False).nodes
    (node.folder / "link").symlink_to("unmounted/volume")
    done = run(*node.command, "--marker-file", node.folder / marker, check=False, timeout=60)
    assert done.returncode == 1 and "which does not exist" in done.stderr
    assert not node.data.exists()
