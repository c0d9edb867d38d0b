"""What Package.swift declares for our own builds, for CI, and for a package that uses the SDK."""

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]


def dump(folder, **variables):
    folder.mkdir(parents=True)
    shutil.copy(ROOT / "Package.swift", folder)
    environment = {name: value for name, value in os.environ.items() if name != "STRICT_WARNINGS"}
    command = ["swift", "package", "dump-package"]
    return json.loads(subprocess.check_output(command, cwd=folder, env=environment | variables))


def requirements(manifest):
    sources = [dependency["sourceControl"][0] for dependency in manifest["dependencies"]]
    return {source["identity"]: source["requirement"] for source in sources}


def fails_on_warnings(manifest):
    return "treatAllWarnings" in json.dumps(manifest)


@pytest.fixture(scope="module")
def own(tmp_path_factory):
    return dump(tmp_path_factory.mktemp("own") / "martlet", CI="true")


def test_every_package_of_a_build_has_an_exact_version(own):
    pins = json.loads((ROOT / "Package.resolved").read_text())["pins"]
    assert requirements(own) == {pin["identity"]: {"exact": [pin["state"]["version"]]} for pin in pins}


def test_only_our_ci_fails_on_a_warning(own, tmp_path):
    assert not fails_on_warnings(own)
    assert fails_on_warnings(dump(tmp_path / "martlet", STRICT_WARNINGS="1"))
    assert "STRICT_WARNINGS=1" in (ROOT / ".ci/run").read_text()


def test_a_user_of_the_sdk_gets_ranges_and_none_of_our_flags(tmp_path):
    (tmp_path / "repositories").mkdir()
    manifest = dump(tmp_path / "checkouts/martlet", STRICT_WARNINGS="1")
    assert {kind for each in requirements(manifest).values() for kind in each} == {"range"}
    assert not fails_on_warnings(manifest)
    assert "-enable-testing" not in json.dumps(manifest)
