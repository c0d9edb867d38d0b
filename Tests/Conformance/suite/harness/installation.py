"""Scratch checkouts to install from, and scratch root directories to install into and run in."""

import re
import shlex
import shutil
from pathlib import Path

from .cluster import MARTLET
from .system import ROOT, run

# Runs the Makefile's recipes on the binary that is already there.
MAKE = ("make", "--no-print-directory", "--assume-old=build")


def copy_symbols(path):
    """Write the symbols of the binary under test. Only a stripped one has them in a file beside it."""
    if (beside := Path(f"{MARTLET}.debug")).exists():
        shutil.copy(beside, path)
    else:
        run("objcopy", "--only-keep-debug", MARTLET, path)


def make_checkout(folder):
    """A copy of the project without its Swift sources, as if `make build` had built the binary under test."""
    for name in ("Deploy", "Packaging", "Tools", "docs"):
        shutil.copytree(ROOT / name, folder / name)
    for file in (ROOT / "Makefile", ROOT / "LICENSE", ROOT / "Package.swift", *ROOT.glob("*.md")):
        shutil.copy(file, folder)
    (folder / "bin").mkdir()
    run("strip", "-o", folder / "bin" / "martlet", MARTLET)
    copy_symbols(folder / "bin" / "martlet.debug")
    built = (ROOT / ".build-release", ROOT / ".build", *MARTLET.resolve().parents)
    checkouts = next(path / "checkouts" for path in built if (path / "checkouts").is_dir())
    (folder / ".build-release").mkdir()
    (folder / ".build-release" / "checkouts").symlink_to(checkouts)
    return folder


def shared_libraries():
    return re.findall(r"(/\S+) \(0x", run("ldd", MARTLET).stdout)


class ScratchRoot:
    """A root directory that holds only what a test installs, and the binary's shared libraries."""

    def __init__(self, path):
        self.path = Path(path)
        for folder in ("dev", "etc", "proc", "run"):
            (self.path / folder).mkdir(parents=True)
        self.path.chmod(0o755)
        (self / "/etc/nsswitch.conf").write_text("hosts: files\n")

    def __truediv__(self, path):
        return self.path / str(path).lstrip("/")

    def copy_in(self, source, target):
        (self / target).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, self / target)

    def make_state_directory(self, path, uid, gid):
        (self / path).parent.mkdir(parents=True, exist_ok=True)
        (self / path).mkdir(mode=0o700, exist_ok=True)
        shutil.chown(self / path, uid, gid)

    def user(self, name):
        """The user and group ID in this root's /etc/passwd."""
        rows = (line.split(":") for line in (self / "/etc/passwd").read_text().splitlines())
        return next((int(row[2]), int(row[3])) for row in rows if row[0] == name)

    def command(self, words, uid, gid, cwd):
        """A command that runs `words` in this root as that user. Its mounts end with its process."""
        for library in shared_libraries():
            if not (self / library).exists():
                self.copy_in(library, library)
        mounts = [["mount", "--rbind", "/proc", self / "/proc"]]
        for device in ("/dev/null", "/dev/urandom"):
            (self / device).touch()
            mounts.append(["mount", "--bind", device, self / device])
        script = " && ".join([*(shlex.join(map(str, mount)) for mount in mounts), 'exec "$@"'])
        enter = ["unshare", f"--root={self.path}", f"--wd={cwd}", f"--setuid={uid}", f"--setgid={gid}"]
        return ["unshare", "--mount", "--propagation", "private", "sh", "-c", script, "sh", *enter, *words]
