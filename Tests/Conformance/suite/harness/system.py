"""Paths, child processes and polling."""

import glob
import os
import signal
import subprocess
import time
from pathlib import Path

SUITE = Path(__file__).resolve().parents[1]
ROOT = SUITE.parents[2]
# The programs that `make test` builds. $MARTLET_PROGRAMS names another folder, such as .build/debug.
PROGRAMS = Path(os.environ.get("MARTLET_PROGRAMS") or ROOT / ".build-release" / "release").absolute()


def wait_until(condition, what="the condition", timeout=60, ignore=(), interval=0.1):
    """Return the first truthy result of `condition`, retrying after the exception types in `ignore`."""
    deadline = time.monotonic() + timeout
    while True:
        try:
            if last := condition():
                return last
        except ignore as error:
            last = error
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out after {timeout} s waiting for {what}; last result: {last!r}")
        time.sleep(interval)


def find_paths(folder, pattern):
    """Like `Path.rglob`, which before Python 3.12 fails if a running node deletes a directory meanwhile."""
    names = glob.glob(f"**/{pattern}", root_dir=folder, recursive=True, include_hidden=True)
    return [folder / name for name in names]


def environment(extra=None):
    """The caller's environment without proxies and contexts: everything under test is on loopback."""
    inherited = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    for name in ("ENDPOINTS", "OPERATOR", "PROGRAMS", "PROVIDER", "TEST_BUNDLE"):
        inherited.pop(f"MARTLET_{name}", None)
    return inherited | {"MARTLET_CONTEXTS": os.devnull, "MARTLET_CONTEXT": ""} | (extra or {})


def run(*command, check=True, input="", timeout=120, env=None, cwd=None):
    """Run a command and capture its output as text. With `check`, a failure shows that output."""
    words = [str(word) for word in command]
    done = subprocess.run(
        words,
        input=input,
        capture_output=True,
        errors="replace",
        timeout=timeout,
        env=environment(env),
        cwd=cwd,
    )
    if check and done.returncode != 0:
        raise AssertionError(
            f"{' '.join(words)}: exit {done.returncode}\n{done.stdout[-6000:]}{done.stderr[-6000:]}"
        )
    return done


class Process(subprocess.Popen):
    """A background process whose output is appended to a file. Leaving its `with` block kills it."""

    def __init__(self, command, log_path, env=None, **options):
        self.log_path = Path(log_path)
        with self.log_path.open("ab") as log:
            options = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log} | options
            super().__init__([str(word) for word in command], env=environment(env), **options)

    def __exit__(self, *_):
        self.stop(signal.SIGKILL)

    @property
    def log(self):
        return self.log_path.read_text(errors="replace")

    def stop(self, how=signal.SIGTERM, timeout=60):
        """Send a signal and return the exit code."""
        self.send_signal(how)
        try:
            return self.wait(timeout)
        finally:
            self.kill()

    def freeze(self) -> None:
        """Send SIGSTOP and wait for it to take effect: on a busy machine, threads run on for a while."""
        self.send_signal(signal.SIGSTOP)
        flags = os.WSTOPPED | os.WNOHANG | os.WNOWAIT
        wait_until(lambda: os.waitid(os.P_PID, self.pid, flags), "the process to stop")

    def finish(self, timeout=120):
        """Wait for a successful exit and return the output."""
        try:
            code = self.wait(timeout)
        except subprocess.TimeoutExpired:
            code = f"pending after {timeout} s"
        assert code == 0, f"{self.log_path.name}: exit {code}\n{self.log[-6000:]}"
        return self.log
