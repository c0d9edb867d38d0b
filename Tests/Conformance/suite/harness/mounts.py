"""Mounts that only one node sees, in a private namespace that ends with its process."""

import shlex
import shutil
from pathlib import Path

import pytest

from .system import run


def mount_privately(node, *mounts):
    """Run `mount` with each argument list before the node starts. Skips the test if that is not permitted."""
    if not shutil.which("unshare"):
        pytest.skip("unshare is not installed")
    script = " && ".join([*(shlex.join(["mount", *map(str, words)]) for words in mounts), 'exec "$@"'])
    node.wrapper = ["unshare", "--map-root-user", "--mount", "sh", "-c", script, "sh"]
    if (probe := run(*node.wrapper, "true", check=False)).returncode:
        pytest.skip(f"mounting in a private namespace is not permitted: {probe.stderr.strip()}")


def use_small_disk(node, mebibytes):
    disk = node.folder / "disk"
    disk.mkdir()
    node.data = disk / "data"
    mount_privately(node, ["-t", "tmpfs", "-o", f"size={mebibytes}m", "tmpfs", disk])


def small_disk(node):
    """The path at which the test reaches the small disk of a running node."""
    return Path(f"/proc/{node.process.pid}/root{node.data.parent}")
