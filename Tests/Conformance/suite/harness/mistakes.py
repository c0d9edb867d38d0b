"""Runs a command under an operator's mistake. It must do what was asked, or fail with everything intact.

    with Mistakes(make_cluster(3, secured=True, start=False)) as mistakes:
        ...  # Create the topic.
        deletion = Operation("martlet topic delete orders", lambda: "orders" in topics(), done=False)
        with mistakes.outage(mistake):
            mistakes.check(mistake, deletion)

Commands run in bash with a context, as in the guides. Outages affect n1, so read the state from n2.
"""

import json
import os
import pty
import random
import re
import signal
import subprocess
import time
from collections.abc import Callable
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from .certificates import Authority
from .cluster import PASSWORD, USER
from .partitions import PeerNetwork
from .system import environment, find_paths, run, wait_until

WRONG_SETTINGS = ("wrong-port", "wrong-ca", "wrong-login")
OUTAGES = ("no-quorum-first", "node-down")
MISTAKES = (*WRONG_SETTINGS, "root", "piped", "dry-run", "killed", *OUTAGES)
SERVICE_UID = 65534


@dataclass
class Operation:
    command: str
    # Reads what the command changes, and what it must keep.
    state: Callable[[], object]
    # The state after a success.
    done: object
    # Whether it may refuse in an outage or as root.
    may_refuse: bool = False
    # A folder of the service's user that the command writes to.
    folder: Path | None = None
    # True once the command should be killed; by default after a seeded part of a dry run's duration.
    is_halfway: Callable[[], object] | None = None


def advice(output):
    """The commands that end a line of the output, or are quoted in it."""
    return [a or b for a, b in re.findall(r"'(martlet [^']+)'|(?:: +|^ *)(martlet [a-z].*)$", output, re.M)]


def has_quorum(node):
    return json.loads(node.get("/.well-known/martlet")[1])["hasQuorum"]


class Shell:
    """Bash with `martlet` on its path, and a context with these flags of `context create`."""

    def __init__(self, folder, binary, flags):
        self.folder = folder
        folder.mkdir()
        (folder / "martlet").symlink_to(binary)
        self.env = {"PATH": f"{folder}:{environment()['PATH']}", "MARTLET_CONTEXTS": f"{folder}/contexts"}
        run(
            binary,
            "context",
            "create",
            "test",
            *(word for pair in flags.items() for word in pair),
            env=self.env,
        )
        self.env["MARTLET_CONTEXT"] = "test"

    def run(self, command, **options):
        """Options are those of `harness.run`."""
        return run("bash", "-o", "pipefail", "-c", command, env=self.env, cwd=self.folder, **options)

    def on_terminal(self, command, typed):
        """Run with a controlling terminal, on which the user types. Returns the exit code and the screen."""
        controller, terminal = pty.openpty()
        streams = {"stdin": terminal, "stdout": terminal, "stderr": terminal}
        words = [
            "setsid",
            "--ctty",
            "timeout",
            "--foreground",
            "100",
            "bash",
            "-o",
            "pipefail",
            "-c",
            command,
        ]
        with self._start(words, **streams) as process, open(controller, "r+b", 0) as device:
            os.close(terminal)
            device.write(typed.encode())
            screen = b""
            with suppress(OSError):
                while chunk := device.read(4096):
                    screen += chunk
            return process.wait(), screen.decode(errors="replace")

    def interrupt(self, command, when, how=signal.SIGINT):
        """Send a signal once `when` is true. Returns the exit code and the output."""
        log = self.folder / "interrupted.log"
        with log.open("w") as file:
            streams = {"stdin": subprocess.DEVNULL, "stdout": file, "stderr": file}
            process = self._start(["bash", "-c", f"exec {command}"], **streams)
        try:
            wait_until(lambda: process.poll() is not None or when(), "the halfway point", interval=0.002)
            process.send_signal(how)
            return process.wait(60), log.read_text()
        finally:
            process.kill()

    def _start(self, words, **streams):
        return subprocess.Popen(words, env=environment(self.env), cwd=self.folder, **streams)


class Mistakes(ExitStack):
    """Starts a stopped, secured cluster with `start`. `shell` has the right settings."""

    def __init__(self, cluster, start=lambda cluster: cluster.start(), seed=0):
        super().__init__()
        self.cluster, self.seed = cluster, seed
        self.network = self.enter_context(PeerNetwork(cluster))
        start(cluster)
        folder = cluster.folder
        (folder / "password").write_text(PASSWORD)
        (folder / "wrong-password").write_text("mistyped")
        right = {
            "--endpoints": cluster.endpoints,
            "--cacert": cluster.ca.cert,
            "--user": USER,
            "--password-file": folder / "password",
        }
        wrong = {
            "wrong-port": {"--endpoints": ",".join(node.peer for node in cluster.nodes)},
            "wrong-ca": {"--cacert": Authority(folder, "other-ca").cert},
            "wrong-login": {"--password-file": folder / "wrong-password"},
        }
        self.shell = Shell(folder / "shell", cluster.binary, right)
        self._wrong = {name: Shell(folder / name, cluster.binary, right | wrong[name]) for name in wrong}

    @contextmanager
    def outage(self, mistake):
        """Cut off or kill n1 if the mistake is one of `OUTAGES`. Many checks can share one outage."""
        if mistake not in OUTAGES:
            yield
            return
        first, *others = self.cluster.running
        links = [self.network.between(first, other) for other in others]
        try:
            if mistake == "node-down":
                first.kill()
            else:
                for link in links:
                    link.drop()
                wait_until(lambda: not has_quorum(first), "n1 to lose its quorum", ignore=OSError)
            for node in others:
                node.wait_ready()
                wait_until(lambda n=node: has_quorum(n), f"a quorum on {node}", ignore=OSError)
                wait_until(lambda n=node: first not in self.cluster.brokers(n).values(), ignore=OSError)
            yield
        finally:
            for link in links:
                link.restore()
            self.cluster.start()

    def check(self, mistake, operation):
        """Run the operation under one of `MISTAKES`, and compare its exit code with the state."""
        command, before = operation.command, operation.state()
        assert before != operation.done, f"{command} has nothing to do"
        if mistake == "piped":
            for pipe in ("| cat", "2>&1 | cat"):
                code, screen = self.shell.on_terminal(f"{command} {pipe}", "no\n")
                assert operation.state() == before, f"{command} {pipe} did not ask:\n{screen}"
                assert code == 1, f"{command} {pipe}: exit {code}\n{screen}"
        elif mistake == "dry-run":
            self.shell.run(f"{command} --dry-run")
            assert operation.state() == before, f"{command} --dry-run changed the state"
        elif mistake == "killed":
            self._kill_and_resume(operation)
        else:
            with _owned_by_service(operation.folder if mistake == "root" else None):
                done = self._wrong.get(mistake, self.shell).run(command, check=False)
            report = f"{command}: exit {done.returncode}\n{done.stdout}{done.stderr}"
            if done.returncode == 0:
                wait_until(lambda: operation.state() == operation.done, f"the effect of {report}", 30)
            else:
                assert operation.state() == before, report
                assert mistake in WRONG_SETTINGS or operation.may_refuse, report
                assert done.returncode > 0 and "fix:" in done.stderr, report

    def _kill_and_resume(self, operation):
        """Without advice, the user repeats the command, which may fail if the first one took effect."""
        command, is_halfway = operation.command, operation.is_halfway
        if not is_halfway:
            start = time.monotonic()
            self.shell.run(f"{command} --dry-run", check=False)
            now = time.monotonic()
            share = random.Random(f"{self.seed} {command.split()[:3]}").uniform(0.6, 1.1)

            def is_halfway():
                return time.monotonic() > now + (now - start) * share

        code, output = self.shell.interrupt(command, is_halfway)
        if code != 0:
            advised = advice(output)
            for step in advised or [command]:
                output += self.shell.run(step, check=bool(advised)).stderr
        wait_until(lambda: operation.state() == operation.done, f"the effect of {command}:\n{output}", 30)


@contextmanager
def _owned_by_service(folder):
    """Give the folder to another user, who must still own all of it afterwards. This needs root."""
    if not folder:
        yield
        return
    run("chown", "-R", f"{SERVICE_UID}:{SERVICE_UID}", folder)
    yield
    taken = [path for path in find_paths(folder, "*") if path.lstat().st_uid != SERVICE_UID]
    assert not taken, f"the service cannot use {taken}"
