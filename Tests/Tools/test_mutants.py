"""Tools/mutants, on a small package of its own."""

import shutil
import subprocess
from pathlib import Path

import pytest

TOOL = Path(__file__).resolve().parents[2] / "Tools/mutants"
SOURCE = "Sources/Core/Votes/Votes.swift"
ADDED = "Sources/Core/Votes/Mutants.swift"
SCRATCH = ".build-mutants/package"
PLAIN = "".join(f"line {number}\n" for number in range(20))
MUTATED = PLAIN.replace("line 10\n", "line 10\nbug\n")


def run(package, *arguments):
    command = [package / "Tools/mutants", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@pytest.fixture
def package(tmp_path):
    """A package with one saved mutant and no scratch copy."""
    (tmp_path / SOURCE).parent.mkdir(parents=True)
    (tmp_path / SOURCE).write_text(PLAIN)
    (tmp_path / "Tools").mkdir()
    shutil.copy(TOOL, tmp_path / "Tools")
    assert run(tmp_path, "apply").returncode == 0
    (tmp_path / SCRATCH / SOURCE).write_text(MUTATED)
    (tmp_path / SCRATCH / ADDED).write_text("enum\n")
    assert run(tmp_path, "save").returncode == 0
    shutil.rmtree(tmp_path / ".build-mutants")
    return tmp_path


def test_saved_mutants_follow_moved_code_and_leave_the_sources_alone(package):
    (package / SOURCE).write_text("new\n" + PLAIN)
    assert run(package, "apply").returncode == 0
    assert (package / SCRATCH / SOURCE).read_text() == "new\n" + MUTATED
    assert (package / SCRATCH / ADDED).read_text() == "enum\n"
    assert (package / SOURCE).read_text() == "new\n" + PLAIN
    assert not (package / ADDED).exists()


def test_a_patch_that_no_longer_applies_fails_until_it_is_repaired(package):
    (package / SOURCE).write_text(PLAIN.replace("line 10", "changed"))
    assert "Votes.patch" in run(package, "check").stderr
    assert run(package, "apply").returncode == 1
    assert ".rej" in run(package, "save").stderr
    (package / SCRATCH / f"{SOURCE}.rej").unlink()
    (package / SCRATCH / SOURCE).write_text(MUTATED.replace("line 10", "changed"))
    assert run(package, "save").returncode == 0
    assert run(package, "check").returncode == 0


def test_a_renamed_file_fails_the_check(package):
    (package / SOURCE).rename(package / "Sources/Core/Votes/Ballots.swift")
    assert "Votes.swift" in run(package, "check").stderr


def test_unsaved_edits_are_not_overwritten(package):
    run(package, "apply")
    (package / SCRATCH / ADDED).write_text("edited\n")
    assert "unsaved edits" in run(package, "apply").stderr
    assert (package / SCRATCH / ADDED).read_text() == "edited\n"
    assert run(package, "apply", "--discard").returncode == 0
    assert (package / SCRATCH / ADDED).read_text() == "enum\n"


def test_a_stale_scratch_copy_is_not_saved(package):
    run(package, "apply")
    (package / SOURCE).write_text("new\n" + PLAIN)
    assert "Sources has changed" in run(package, "save").stderr
