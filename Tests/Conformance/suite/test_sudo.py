"""What root does in a service user's directories leaves files that the service can use."""

import os

import pytest

from harness import MARTLET, find_paths, run
from harness.mistakes import SERVICE_UID, Shell
from test_encryption import KEY_FILE, encryption, new_key
from test_tiered_damage import FAST, tier

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


def service_folder(path):
    path.mkdir()
    os.chown(path, SERVICE_UID, SERVICE_UID)
    return path


def contents(*folders):
    return {path: path.read_bytes() for each in folders for path in find_paths(each, "*") if path.is_file()}


@pytest.mark.long
def test_every_writer_keeps_the_owner(make_cluster, tmp_path):
    cluster = make_cluster(1, start=False)
    (node,) = cluster.nodes
    data, copy, restored = map(service_folder, (node.data, tmp_path / "copy", tmp_path / "restored"))
    old, new, marker = new_key(tmp_path / "old.key"), new_key(tmp_path / "new.key"), tmp_path / "marker"
    node.flags = ["--marker-file", marker / "started", KEY_FILE, old, "--admin-api", "anonymous"]
    cluster.start().cli(*FAST)
    tier(cluster, "events", [b"first"])
    cluster.cli("backup", "create")
    cluster.cli("snapshot", "save", tmp_path / "snapshot")
    node.stop()
    encryption(node, "rotate", KEY_FILE, old)
    new.chmod(0o600)
    assert (
        "only root can read"
        in encryption(node, "rewrap", KEY_FILE, old, "--new-key-file", new, check=False).stderr
    )
    os.chown(new, SERVICE_UID, SERVICE_UID)

    shell = Shell(tmp_path / "shell", MARTLET, {"--endpoints": node.etcd})
    keys, store = f"{KEY_FILE} {old} --new-key-file {new}", f"--object-store {data}/objects"
    (history,) = data.glob("objects/tiered/*/manifests/*/*")
    run("cp", "-a", history, f"{history}.before-rollback")
    for command in (
        f"martlet object-store release {history.parents[2].name}/{history.name}.before-rollback {store}",
        f"martlet encryption rewrap --data-dir {data} {keys}",
        f"martlet object-store rewrap {store} {keys}",
        f"martlet object-store adopt {'a' * 32} {'b' * 32} {store}",
    ):
        before = contents(data)
        shell.run(f"{command} --dry-run")
        assert shell.on_terminal(f"{command} | cat", "no\n")[0] == 1
        assert contents(data) == before, command
        shell.run(command)
        assert contents(data) != before, command
    shell.run(f"martlet backup rewrap {store} {keys}")
    shell.run(f"martlet object-store copy {data}/objects --object-store {copy}/new/store")
    shell.run(f"martlet snapshot restore {tmp_path}/snapshot --data-dir {restored}/data")
    shell.run(f"martlet certs init --dir {copy}/certs")
    for flag in ("", "--force"):
        shell.run(f"martlet certs issue --dir {copy}/certs --node n1=127.0.0.1 {flag}")
    node.flags = [KEY_FILE, new, "--force-new-cluster"]
    node.start()
    node.stop()
    for folder in (data, copy, restored, marker):
        assert {path.stat().st_uid for path in (folder, *find_paths(folder, "*"))} == {SERVICE_UID}


@pytest.mark.parametrize("name", ["lock", "node.json.next"])
def test_a_start_writes_through_no_link(make_cluster, tmp_path, name):
    (node,) = make_cluster(1, start=False).nodes
    other = tmp_path / "other"
    other.write_text("root's")
    (service_folder(node.data) / name).symlink_to(other)
    done = run(*node.command, check=False, timeout=60)
    assert done.returncode == 1 and "does not write through a link" in done.stderr
    assert (other.read_text(), other.stat().st_uid) == ("root's", 0)
