"""Runs `martlet doctor`, reads debug bundles, and makes a node's disk slow or its clock wrong."""

import json
import runpy
import tarfile

from .system import ROOT, wait_until

# The machine that runs the tests may have a slow or nearly full disk.
TOLERANT = ("--max-fsync", "1h", "--min-disk-free", "0")


def parse_checks(done):
    """The checks of `doctor -o json` by name."""
    assert done.returncode in (0, 2), done.stderr
    report = json.loads(done.stdout)
    checks = {check["name"]: check for check in report["checks"]}
    is_healthy = all(check["status"] == "ok" for check in checks.values())
    assert (report["healthy"], done.returncode) == (is_healthy, 0 if is_healthy else 2)
    assert all(bool(check["fix"]) == (check["status"] != "ok") for check in checks.values()), checks
    return checks


def doctor(client, *flags, **options):
    """`client` is a `Cluster` or an `Account`."""
    return parse_checks(client.cli("doctor", "-o", "json", *flags, check=False, **options))


def wait_for_checks(client, expected, flags=(), before=lambda: None, **options):
    """Call `before` and run the doctor until its checks match `expected`, and return them.

    `expected` has a status and a part of the finding for each name.
    """

    def attempt():
        before()
        checks = doctor(client, *flags, **options)
        for name, (status, text) in expected.items():
            assert checks[name]["status"] == status, checks[name]
            assert text in checks[name]["finding"], checks[name]
        return checks

    return wait_until(attempt, str(expected), 120, ignore=(AssertionError, KeyError))


def wait_for_check(client, name, status, text="", flags=(), **options):
    return wait_for_checks(client, {name: (status, text)}, flags, **options)


def read_bundle(path):
    """The text of each file by its path below the archive's one directory."""
    with tarfile.open(path) as archive:
        assert len({member.name.split("/")[0] for member in archive}) == 1
        return {
            member.name.split("/", 1)[1]: file.read().decode()
            for member in archive
            if (file := archive.extractfile(member))
        }


class Faults:
    """Builds the robustness tests' preloaded library in `folder`."""

    def __init__(self, folder):
        self._module = runpy.run_path(str(ROOT / "Tests" / "Robustness" / "shim.py"))
        self._library = self._module["compile_library"](folder)

    def shim(self, folder):
        """A process that starts with its `environment` obeys `sync_delay_ns` and `realtime_offset_ns`."""
        return self._module["Shim"](self._library, folder / "faults")

    def install(self, node):
        shim = self.shim(node.folder)
        node.env |= shim.environment
        return shim
