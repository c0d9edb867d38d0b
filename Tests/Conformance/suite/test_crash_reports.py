"""A crash leaves one log line, whose backtrace the manual's commands turn into function names."""

import ctypes
import json
import re
import shlex
import signal
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from harness import MARTLET, ROOT, SUITE, Cluster, run, wait_until
from harness.installation import copy_symbols

HANDLER = ROOT / "Sources/Platform/CCrash"
NO_CORE = ["prlimit", "--core=0"]
TRAPS = {"SIGILL", "SIGTRAP"}


def compile_crashes(folder, *flags):
    sources = [SUITE / "crashes.c", *HANDLER.glob("*.c")]
    run("clang", "-O0", *flags, "-I", HANDLER / "include", *sources, "-o", folder / "crashes")
    return folder / "crashes"


@pytest.fixture(scope="module")
def crashes(tmp_path_factory):
    return compile_crashes(tmp_path_factory.mktemp("crashes"))


@pytest.mark.parametrize("log_format", [pytest.param("text", marks=pytest.mark.long), "json"])
def test_the_manual_symbolizes_the_crash_of_a_node(tmp_path, log_format):
    # The cluster fixtures would fail the test for the crash.
    with Cluster(tmp_path, 1, flags=["--log-format", log_format]) as cluster:
        (node,) = cluster.nodes
        node.wrapper, node.env = NO_CORE, {"SWIFT_BACKTRACE": "enable=no"}
        node.start()
        pid = node.process.pid
        names = {
            path.read_text().strip(): int(path.parent.name)
            for path in Path(f"/proc/{pid}/task").glob("*/comm")
        }
        thread = min(name for name in names if name.startswith("NIO"))
        # Some generated functions cannot be unwound, so the signal must not hit whatever happens to run.
        state = Path(f"/proc/{pid}/task/{names[thread]}/status")
        wait_until(lambda: "sleeping" in state.read_text(), "the event loop to be idle")
        before = datetime.now(UTC) - timedelta(seconds=1)
        assert ctypes.CDLL(None).tgkill(pid, names[thread], signal.SIGILL) == 0
        assert node.process.wait(60) == -signal.SIGILL

    (line,) = [line for line in node.log.splitlines() if "crashed" in line]
    report = (
        json.loads(line) if log_format == "json" else dict(field.split("=") for field in shlex.split(line))
    )
    expected = {"level": "error", "node": "n1", "msg": "crashed", "signal": "SIGILL", "thread": thread}
    assert expected.items() <= report.items()
    assert before <= datetime.fromisoformat(report["time"]) <= datetime.now(UTC)
    assert report["version"] in run(MARTLET, "version").stdout

    (tmp_path / "node.log").write_text(node.log)
    copy_symbols(tmp_path / "martlet.debug")
    section = (ROOT / "docs/operations/diagnosis.md").read_text().split("## Crashes")[1]
    output = run("bash", "-ec", re.search("```sh\n(.*?)```", section, re.DOTALL)[1], cwd=tmp_path).stdout
    assert f"Build ID: {report['build_id']}" in output
    is_truncated = len(report["backtrace"].split()) == 64
    assert "SelectableEventLoop.run()" in output or is_truncated


@pytest.mark.parametrize(
    ("kind", "signals"),
    {
        "trap": TRAPS,
        "abort": {"SIGABRT"},
        "null": {"SIGSEGV"},
        "overflow": {"SIGSEGV"},
        "smashed": {"SIGABRT"},
    }.items(),
)
def test_each_kind_of_crash_is_reported_and_ends_the_process_by_its_signal(crashes, kind, signals):
    done = run(*NO_CORE, crashes, kind, check=False)
    report = json.loads(done.stderr)
    assert report["signal"] in signals and done.returncode == -signal.Signals[report["signal"]]
    own = [frame for frame in report["backtrace"].split() if frame.startswith("0x")]
    assert "crash_now" in run("addr2line", "-f", "-e", crashes, *own[:2]).stdout


def test_the_server_has_the_workaround_for_the_swift_runtime(tmp_path):
    """The linker drops it unless calls are redirected. Tests/Tools checks that it works."""
    copy_symbols(tmp_path / "martlet.debug")
    assert b"__wrap_swift_checkMetadataState" in (tmp_path / "martlet.debug").read_bytes()


@pytest.mark.long
@pytest.mark.parametrize("sanitizer", ["address", "thread"])
def test_sanitizers_keep_their_reports(tmp_path, sanitizer):
    # The Swift toolchain's thread sanitizer needs Dispatch.
    (libraries, *_) = json.loads(run("swiftc", "-print-target-info").stdout)["paths"]["runtimeLibraryPaths"]
    dispatch = [f"-L{libraries}", f"-Wl,-rpath,{libraries}", "-ldispatch", "-lBlocksRuntime"]
    program = compile_crashes(tmp_path, f"-fsanitize={sanitizer}", *dispatch)
    assert "Sanitizer: SEGV" in run(program, "null", check=False).stderr
    assert json.loads(run(*NO_CORE, program, "trap", check=False).stderr)["signal"] in TRAPS
