"""The step runner and the probe report never turn a failure into a pass."""

import re
import subprocess
from pathlib import Path

import pytest

TOOLS = Path(__file__).resolve().parents[2] / "Tools"


def run_steps(steps, *selected):
    script = f"set -u; source '{TOOLS}/steps.sh'; {steps}; finish"
    return subprocess.run(["bash", "-c", script, "steps", *selected], capture_output=True, text=True)


def verdict(done):
    return done.returncode, done.stdout.splitlines()[-1]


@pytest.mark.parametrize(
    ("command", "code", "summary"),
    [
        ("true", 0, "2 passed, 0 failed"),
        ("false", 1, "1 passed, 1 failed"),
        ("./missing-program", 1, "1 passed, 1 failed"),
        ("echo 3 passed, 0 failed", 0, "4 passed, 0 failed"),
        ("echo 0 passed, 0 failed", 1, "1 passed, 1 failed"),
        ("echo 0 passed, 0 failed, 4 skipped", 1, "1 passed, 1 failed, 4 skipped"),
        ("echo 3 passed, 2 failed", 1, "4 passed, 2 failed"),
        ("sh -c 'echo 3 passed, 0 failed; exit 2'", 1, "4 passed, 1 failed"),
        ("echo ✔ Test run with 7 tests in 2 suites passed", 0, "8 passed, 0 failed"),
        (r"printf '✘ Test a failed after\n✘ Test run with 7 tests failed after'", 1, "7 passed, 1 failed"),
    ],
)
def test_results_are_added_and_later_steps_still_run(command, code, summary):
    assert verdict(run_steps(f"step first 60 {command}; step second 60 true")) == (code, summary)


@pytest.mark.parametrize(
    ("command", "code", "summary"),
    [
        ("echo 3 passed, 0 failed, 1 skipped", 0, "4 passed, 0 failed, 1 skipped"),
        ("echo 3 passed, 2 failed", 1, "4 passed, 2 failed"),
        ("false", 1, "1 passed, 1 failed"),
    ],
)
def test_a_background_step_runs_beside_later_ones_and_is_counted(tmp_path, command, code, summary):
    first = f"sh -c 'until [ -e {tmp_path}/go ]; do sleep 0.1; done; {command}'"
    steps = f"background_step first 60 {first}; step second 60 touch {tmp_path}/go"
    assert verdict(run_steps(steps)) == (code, summary)


def test_a_background_step_times_out():
    assert verdict(run_steps("background_step slow 1 sleep 100")) == (1, "0 passed, 1 failed")


def test_an_interruption_ends_the_background_steps(tmp_path):
    lock = tmp_path / "lock"
    held = f"while flock -n {lock} true; do sleep 0.1; done"
    assert run_steps(f"background_step a 60 flock {lock} sleep 100; {held}; kill $$").returncode == 130
    assert subprocess.run(["flock", "--wait", "30", lock, "true"]).returncode == 0


def test_a_timeout_fails_even_if_the_step_then_exits_cleanly():
    done = run_steps("""step slow 1 sh -c 'trap "exit 0" TERM; sleep 100 & wait'""")
    assert verdict(done) == (1, "0 passed, 1 failed")
    assert "--- slow: timed out" in done.stdout


def test_failures_before_a_timeout_are_kept():
    done = run_steps("step slow 3 sh -c 'echo 1 passed, 2 failed; sleep 100'")
    assert verdict(done) == (1, "1 passed, 2 failed")


def test_the_last_lines_give_the_cause_of_every_failed_step():
    swift = "echo ✘ Test a recorded an issue: 1 is not 2; seq 50; exit 1"
    done = run_steps(f"step unit 60 sh -c '{swift}'; step suite 60 sh -c 'echo FAILED b; seq 50; exit 1'")
    assert done.stdout.splitlines()[-5:-1] == [
        "--- unit: exit 1",
        "✘ Test a recorded an issue: 1 is not 2",
        "--- suite: exit 1",
        "FAILED b",
    ]


def test_a_step_without_time_left_fails():
    assert verdict(run_steps("TOTAL_SECONDS=0; step late 60 true")) == (1, "0 passed, 1 failed")


def test_skips_are_counted_and_named():
    done = run_steps(r"skip disks 'no root'; step a 60 printf 'SKIPPED b\n1 passed, 0 failed, 1 skipped\n'")
    assert verdict(done) == (0, "1 passed, 0 failed, 2 skipped")
    assert "Skips:\ndisks: no root\na: 1 skipped\nSKIPPED b\n" in done.stdout


def test_steps_are_selected_by_name():
    steps = "step good 60 true; step bad 60 false"
    assert verdict(run_steps(steps, "good")) == (0, "1 passed, 0 failed")
    assert verdict(run_steps(steps, "typo")) == (1, "0 passed, 1 failed")


def test_a_step_leaves_no_process_behind(tmp_path):
    lock = tmp_path / "lock"
    assert run_steps(f"step a 60 flock {lock} sh -c 'sleep 100 &'").returncode == 0
    assert subprocess.run(["flock", "--wait", "30", lock, "true"]).returncode == 0


@pytest.mark.parametrize(
    ("hits", "code", "summary"), [(1, 0, "2 passed, 0 failed"), (0, 1, "1 passed, 1 failed")]
)
def test_an_unreached_probe_fails(hits, code, summary):
    report = "  common: 5\n  rare: {}\n9 passed, 0 failed\n"
    done = subprocess.run(
        TOOLS / "probes", input=report.format(0) + report.format(hits), capture_output=True, text=True
    )
    assert verdict(done) == (code, summary)


def test_recorded_steps_resume_and_become_stale(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.org"]
    subprocess.run([*git, "init", "-q"], check=True)
    subprocess.run([*git, "commit", "-q", "--allow-empty", "-m", "start"], check=True)
    commit = subprocess.check_output([*git, "rev-parse", "--short", "HEAD"], text=True).strip()
    steps = "RECORDS=records; inputs=(a); step a 60 true; inputs=(b); step b 60 test -e fixed"

    def ran(*selected):
        return re.findall(r"^=== (\w): t", run_steps(steps, *selected).stdout, re.M)

    assert ran() == ["a", "b"]
    (tmp_path / "fixed").touch()
    assert ran() == ["b"]
    assert ran() == []
    assert ran("a") == ["a"]
    assert run_steps("STATUS=1; " + steps).returncode == 0
    (tmp_path / "a").write_text("changed")
    status = run_steps("STATUS=1; " + steps)
    assert status.returncode == 1
    states = re.findall(rf"^(\w) +(\w+) +passed at {commit}", status.stdout, re.M)
    assert states == [("a", "stale"), ("b", "current")]
    assert ran() == ["a"]


@pytest.mark.parametrize(
    ("ending", "code", "summary"),
    [
        ("echo 2 passed, 0 failed", 0, "5 passed, 0 failed"),
        ("echo 0 passed, 2 failed; exit 1", 1, "3 passed, 2 failed"),
        ("kill -KILL $$", 1, "3 passed, 1 failed"),
    ],
)
def test_simulation_modes_are_added_up(ending, code, summary, tmp_path):
    simulator = tmp_path / "Simulator"
    simulator.write_text(f'#!/bin/sh\nif [ "$1" = --core ]; then {ending}; else echo 3 passed, 0 failed; fi')
    simulator.chmod(0o755)
    done = subprocess.run([TOOLS / "simulate", simulator, "core,keys"], capture_output=True, text=True)
    assert verdict(done) == (code, summary)


def test_a_simulation_without_seeds_fails():
    done = subprocess.run([TOOLS / "simulate", "true", "keys"], capture_output=True, text=True)
    assert verdict(done) == (1, "0 passed, 1 failed")


@pytest.mark.parametrize(
    ("pattern", "passes"), [("good", True), ("", False), ("typo", False), ("cut", False)]
)
def test_a_crashed_test_module_or_an_empty_selection_fails(pattern, passes, tmp_path):
    bundle = tmp_path / "martletPackageTests.xctest"
    cases = "*--list-tests) echo A.bad; echo B.good; echo C.cut ;; *=A*) kill -KILL $$ ;;"
    cases += " *=B*) echo Test run with 1 test ;;"
    bundle.write_text(f'#!/bin/sh\ncase "$*" in {cases} esac')
    bundle.chmod(0o755)
    assert (subprocess.run([TOOLS / "unit-tests", tmp_path, pattern]).returncode == 0) == passes
