"""Data directories as people name and mount them: each works, or the error names the cause."""

import os
import shutil

import pytest

from harness import MARTLET, free_port, run, wait_until
from harness.mounts import mount_privately, use_small_disk

OTHER_USER, VOLUME_GROUP = 4242, 2000
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files to another user")


@pytest.fixture
def node(make_cluster):
    return make_cluster(1, start=False).nodes[0]


@pytest.fixture
def unprivileged(node):
    """A node that file permissions apply to, even if the tests run as root."""
    if os.geteuid() == 0:
        node.wrapper = ["setpriv", "--bounding-set=-all", "--inh-caps=-all", f"--groups={VOLUME_GROUP}"]
    return node


@pytest.fixture
def used(unprivileged):
    """A stopped node whose directory holds the key `a`."""
    write(unprivileged)
    assert unprivileged.stop() == 0
    return unprivileged


def write(node, size=700_000):
    """The default is long enough for direct I/O, and for a second journal file."""
    node.start()
    for key in (b"a", b"b"):
        node.cluster.etcd().put(key, b"v" * size)
    assert node.cluster.etcd().get(b"a") == b"v" * size


def assert_kept(node):
    node.restart()
    assert node.cluster.etcd().get(b"a") == b"v" * 700_000


def assert_refused(node, *texts, code=1):
    logged = len(node.log)
    node.start(wait=False)
    wait_until(lambda: not node.is_running, "the node to exit")
    assert node.process.returncode == code
    for text in texts:
        assert text in node.log[logged:]


@pytest.mark.parametrize(
    ("path", "created"),
    [
        ("my data/Größe 数据/\u0301'$x\"", "my data/Größe 数据/\u0301'$x\""),
        ("./missing/parents//data///", "missing/parents/data"),
        ("new/../../n1/data/.", "data"),
    ],
    ids=["unicode", "slashes", "dots"],
)
def test_relative_paths_of_any_spelling_work(node, path, created):
    node.data = path
    write(node)
    node.data = node.folder / created
    assert_kept(node)


def test_a_moved_copied_or_linked_directory_keeps_its_data(used):
    used.data = used.data.rename(used.folder / "moved")
    assert_kept(used)
    used.stop()
    shutil.copytree(used.data, used.folder / "copy")
    shutil.rmtree(used.data)
    used.data = used.folder / "link"
    used.data.symlink_to("copy")
    assert_kept(used)


def test_incomplete_copies_and_another_name_are_reported(used):
    original = used.name, used.membership
    used.name, used.membership = "other", ["--cluster", f"other={used.peer}"]
    assert_refused(used, "--name and --cluster differ")
    used.name, used.membership = original
    (used.data / "node.json").rename(used.folder / "node.json")
    assert_refused(used, "node.json is missing")
    (used.folder / "node.json").rename(used.data / "node.json")
    shutil.rmtree(used.data / "shard-0")
    assert_refused(used, "shard-0/journal does not match", code=3)


@pytest.mark.parametrize("below", ["", "/", "/below/data"])
def test_dangling_links_and_files_are_named(node, below):
    link, file = node.folder / "link", node.folder / "file"
    link.symlink_to("unmounted/volume")
    file.write_text("kept")
    node.data = f"{link}{below}"
    assert_refused(node, f"{link} is a symbolic link to unmounted/volume, which does not exist")
    node.data = f"{file}{below}"
    assert_refused(node, f"{file} is not a directory")
    assert file.read_text() == "kept"
    assert not (node.folder / "unmounted").exists()


def test_unusable_names_are_reported(node):
    (node.folder / "loop").symlink_to("loop")
    for node.data, cause in [
        ("loop", "Too many levels of symbolic links"),
        ("x" * 300, "File name too long"),
        (os.fsdecode(b"gr\xf6\xdfe"), "not valid UTF-8"),
    ]:
        assert_refused(node, cause)


def test_a_variable_with_an_unusable_name_is_reported(tmp_path):
    ports = [f"--{api}=127.0.0.1:{free_port()}" for api in ("etcd", "kafka", "http")]
    env = {"MARTLET_DATA_DIR": str(tmp_path / os.fsdecode(b"gr\xf6\xdfe"))}
    done = run(MARTLET, "start", "--dev", *ports, env=env, check=False)
    assert done.returncode == 1 and "the path is not valid UTF-8" in done.stderr, done.stderr
    assert not list(tmp_path.iterdir())


def test_a_journal_on_a_missing_volume_is_not_taken_for_damage(used):
    journal, volume = used.data / "shard-0/journal", used.folder / "volume"
    journal.rename(used.folder / "unmounted")
    journal.symlink_to(volume)
    assert_refused(used, f"{journal} is a symbolic link to {volume}")
    (used.folder / "unmounted").rename(volume)
    assert_kept(used)


def test_a_backup_restores_beside_lost_and_found(unprivileged):
    node = unprivileged
    write(node)
    node.cluster.cli("snapshot", "save", node.folder / "backup")
    node.data = node.folder / "volume"
    (node.data / "lost+found").mkdir(mode=0, parents=True)
    words = ["--data-dir", node.data, "--name", node.name, *node.membership]
    run(MARTLET, "snapshot", "restore", node.folder / "backup", *words)
    assert_kept(node)


@pytest.mark.parametrize("kind", ["tmpfs", "ramfs"])
def test_file_systems_in_memory_work_with_a_warning(node, kind):
    """ramfs has no O_DIRECT, no fallocate and no size."""
    node.data.mkdir()
    mount_privately(node, ["-t", kind, kind, node.data])
    write(node)
    assert "will not survive a reboot" in node.log
    assert kind in node.log


def test_a_read_only_mount_is_named(used):
    data = used.data
    mount_privately(used, ["--bind", data, data], ["-o", "remount,bind,ro", data])
    for used.data in (data, data / "new"):
        assert_refused(used, "read-only file system")


@pytest.mark.parametrize("shards", [1, 3])
def test_a_disk_that_is_too_small_is_named(node, shards):
    node.flags += ["--shards", str(shards)]
    use_small_disk(node, shards)
    assert_refused(node, f"only {shards * 1024} KiB, and a node needs {shards * 4} MiB")


@pytest.mark.parametrize("shards", [1, 3])
def test_the_smallest_disk_accepts_writes(node, shards):
    node.flags += ["--shards", str(shards)]
    use_small_disk(node, shards * 4)
    # Two journal files and the reserve leave about 1 MiB, and a write counts twice.
    write(node, size=100_000)


def test_parents_need_not_be_readable(unprivileged):
    node = unprivileged
    parent = node.folder / "parent"
    parent.mkdir()
    (node.folder / "link").symlink_to("parent/data")
    for mode, node.data in [(0o600, parent / "data"), (0o600, "link"), (0o500, parent / "data")]:
        parent.chmod(mode)
        assert_refused(node, "permission denied", "parent has owner", f"mode {mode:o}")
    parent.chmod(0o300)
    write(node)
    parent.chmod(0o100)
    assert_kept(node)
    parent.chmod(0o700)


@needs_root
@pytest.mark.parametrize("entry", [".", "node.json", "shard-0/journal/journal-*"])
def test_the_entry_of_another_user_is_named(used, entry):
    path = used.data if entry == "." else min(used.data.glob(entry))
    os.chown(path, OTHER_USER, OTHER_USER)
    assert_refused(used, f"permission denied: {path} has owner {OTHER_USER}", "chown -R")
    os.chown(path, 0, 0)
    assert_kept(used)


@needs_root
def test_a_volume_shared_through_fs_group_works(unprivileged):
    def apply_fs_group():
        """What the kubelet does at every mount, here to the files of a previous pod's user."""
        for path in [node.data, *node.data.rglob("*")]:
            os.chown(path, OTHER_USER, VOLUME_GROUP)
            path.chmod(0o2770 if path.is_dir() else 0o660)

    node = unprivileged
    (node.data / "lost+found").mkdir(parents=True)
    apply_fs_group()
    write(node)
    node.stop()
    apply_fs_group()
    assert_kept(node)
    node.cluster.etcd().put(b"c", b"v" * 700_000)
