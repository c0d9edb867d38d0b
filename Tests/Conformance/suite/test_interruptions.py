"""A signal leaves a command's output complete or absent, and none of its temporary files."""

import re
import shutil
import signal

import pytest

from harness import MARTLET, SUITE, Process, run

COMMANDS = (
    "snapshot save",
    "snapshot restore",
    "certs init",
    "context create",
    "debug bundle",
    "check",
    "copy",
)


@pytest.fixture(scope="module")
def inputs(single, tmp_path_factory):
    folder = tmp_path_factory.mktemp("inputs")
    run(shutil.which("cc") or "clang", "-shared", "-fPIC", "-o", folder / "library", SUITE / "interrupt.c")
    single.cli("kv", "put", "key", "value")
    single.cli("snapshot", "save", folder / "snapshot")
    (folder / "store/backups/data").mkdir(parents=True)
    (folder / "store/backups/data/chunk").write_bytes(b"data")
    return folder


@pytest.fixture
def execute(single, inputs, tmp_path_factory):
    """Runs a command in a new folder, with a signal at one of its syncs. Returns its exit code and files."""
    commands = {
        "snapshot save": single.cli_command("snapshot", "save", "keys"),
        "snapshot restore": [MARTLET, "snapshot", "restore", inputs / "snapshot", "--data-dir=data"],
        "certs init": [MARTLET, "certs", "init", "--dir=certs"],
        "context create": [MARTLET, "context", "create", "one", "--endpoints=127.0.0.1:1"],
        "debug bundle": single.cli_command("debug", "bundle", "bundle"),
        "check": [MARTLET, "object-store", "check", "--object-store=store"],
        "copy": [MARTLET, "object-store", "copy", inputs / "store", "--object-store=store"],
    }

    def execute(command, how=0, sync=0, disposition="default"):
        folder = tmp_path_factory.mktemp("output")
        env = {"LD_PRELOAD": str(inputs / "library"), "MARTLET_CONTEXTS": str(folder / "contexts")}
        env |= {"INTERRUPT_SIGNAL": str(int(how)), "INTERRUPT_AT": str(sync)}
        # A background job, such as a step of CI, inherits an ignored SIGINT.
        words = ["env", f"--{disposition}-signal=INT,HUP", *commands[command]]
        with Process(words, folder.with_suffix(".log"), env, cwd=folder) as process:
            code = process.wait(120)
        files = [str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file()]
        return code, sorted(re.sub("[0-9a-f]{16}", "ID", name) for name in files)

    return execute


def check(execute, command, how, syncs):
    code, complete = execute(command)
    assert (code == 0 or command == "debug bundle") and (complete or command == "check")
    for sync in syncs:
        interrupted, files = execute(command, how, sync)
        assert interrupted in (code, 130, -how), sync
        assert files == complete or (not files and interrupted != code), sync


@pytest.mark.parametrize("command", COMMANDS)
def test_ctrl_c(execute, command):
    check(execute, command, signal.SIGINT, [1])


@pytest.mark.long
@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
@pytest.mark.parametrize("command", COMMANDS)
def test_each_signal_at_each_step(execute, command, how):
    check(execute, command, how, range(1, 9))


def test_a_hangup_ends_a_snapshot_except_under_nohup(execute):
    assert execute("snapshot save", signal.SIGHUP, 1)[1] in ([], ["keys"])
    assert execute("snapshot save", signal.SIGHUP, 1, "ignore") == (0, ["keys"])
