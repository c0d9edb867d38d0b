"""Data written by released versions, one folder per commit, and the code that wrote it."""

import json
import tarfile
from pathlib import Path

FOLDER = Path(__file__).parent
FIRST, SECOND, THIRD, FOURTH = "5426670", "541b814f", "43ebeced", "8a5c8530"
LAST = FOURTH
FEATURE_LEVELS = {FIRST: 5, SECOND: 10, THIRD: 13, FOURTH: 15}


def manifest(commit, size=3):
    return json.loads((FOLDER / commit / f"nodes-{size}.json").read_text())


def pack(path, members):
    """Archive files and folders, given by their names in the archive, without their owners."""

    def anonymous(member):
        member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
        return member

    with tarfile.open(path, "w:xz") as archive:
        for name, source in members.items():
            archive.add(source, name, filter=anonymous)


def unpack(name, folder, commit=SECOND):
    """The default is the release that introduced the `sharded` and `encrypted` directories."""
    with tarfile.open(FOLDER / commit / f"{name}.tar.xz") as archive:
        archive.extractall(folder)


def stored_cluster(make_cluster, commit, size=3, **options):
    """A stopped cluster on a release's data directories."""
    # The members' addresses are part of the stored state.
    cluster = make_cluster(size, secured=True, start=False, ports=manifest(commit, size)["ports"], **options)
    unpack(f"nodes-{size}", cluster.folder, commit)
    cluster.auth_enabled = True
    cluster.auth_required = commit != FIRST
    return cluster
