"""Code that compiles only with assertions fails the check of the release configuration."""

import json
import subprocess
from pathlib import Path

import pytest

TOOL = Path(__file__).resolve().parents[2] / "Tools/check-release-configuration"
TEST_BUILD = ["-parse-as-library", "-warnings-as-errors", "-enable-testing", "-assert-config", "Debug"]


@pytest.mark.parametrize(("condition", "code"), [("Bool.random()", 0), ("_isDebugAssertConfiguration()", 1)])
def test_a_fault_without_assertions_is_found(condition, code, tmp_path):
    source = tmp_path / "Sample.swift"
    source.write_text(f"public func f() {{ if {condition} {{ print(1) }} }}")
    subprocess.run(["swiftc", "-c", *TEST_BUILD, source], cwd=tmp_path, check=True)
    command = {"moduleName": "MartletSample", "otherArguments": TEST_BUILD}
    command |= {"sources": [str(source)], "importPath": str(tmp_path)}
    (tmp_path / "description.json").write_text(json.dumps({"swiftCommands": {"sample": command}}))
    done = subprocess.run([TOOL, tmp_path], capture_output=True, text=True)
    assert done.returncode == code, done.stderr
    assert ("will never be executed" in done.stderr) == bool(code)
