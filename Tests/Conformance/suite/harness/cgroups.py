"""Memory cgroups for nodes, nested in the test's own."""

import uuid
from contextlib import contextmanager
from pathlib import Path

import pytest

from .system import run

# By file system type: the controller's name in /proc/self/cgroup, and the files of the limit and of swap.
VERSIONS = {
    "cgroup": ("memory", "memory.limit_in_bytes", "memory.swappiness"),
    "cgroup2": ("", "memory.max", "memory.swap.max"),
}


def _create():
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    for kind, (controller, limit, swap) in VERSIONS.items():
        options = ["-O", controller] if controller else []
        mounts = run("findmnt", "-n", "-o", "TARGET", "-t", kind, *options, check=False).stdout.split()
        if not mounts or controller not in own:
            continue
        folder = Path(mounts[0], own[controller].lstrip("/"), f"martlet-{uuid.uuid4().hex[:8]}")
        try:
            folder.mkdir()
        except OSError:
            continue
        if (folder / limit).exists():
            return folder, folder / limit, folder / swap
        folder.rmdir()
    return pytest.skip("needs a cgroup in which it can limit memory")


@contextmanager
def memory_limit(node, byte_count):
    """From its next start, the kernel kills the node above `byte_count`. It is killed when the block ends."""
    folder, limit, swap = _create()
    try:
        limit.write_text(str(byte_count))
        if swap.exists():
            swap.write_text("0")
        node.wrapper = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', folder / "cgroup.procs"]
        yield
    finally:
        node.kill()
        folder.rmdir()
