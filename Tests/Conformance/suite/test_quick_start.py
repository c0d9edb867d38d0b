"""The commands of the README and the quick start work as printed, in order, on the default ports.

Every `sh` and `console` block is run. In a `console` block, the lines after a `$ ` command are its standard
output, where `...` matches any text. A command whose comment mentions Ctrl-C runs in another terminal
until the end of the page.
"""

import os
import re
import shlex
import shutil
import signal
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest

from harness import ROOT, Process, etcd_program, wait_until
from harness.installation import MAKE, make_checkout
from harness.network import Network
from harness.runbook import steps


class Terminals(ExitStack):
    """A user's shells in a built checkout. `make install` installs into a scratch directory."""

    def __init__(self, folder):
        super().__init__()
        self.folder = folder
        self.network = self.enter_context(Network(folder / "network.log"))
        self.checkout = make_checkout(folder / "checkout")
        shims = folder / "shims"
        shims.mkdir()
        make = shlex.join([shutil.which(MAKE[0]), *MAKE[1:]])
        for name, script in {"make": f'exec {make} "$@"', "sudo": 'SUDO_USER=reader exec "$@"'}.items():
            (shims / name).write_text(f"#!/bin/sh\n{script}\n")
            (shims / name).chmod(0o755)
        path = [
            shims,
            folder / "root/usr/local/bin",
            Path(etcd_program("etcdctl")).parent,
            os.environ["PATH"],
        ]
        self.env = {"PATH": ":".join(map(str, path)), "DESTDIR": f"{folder}/root", "HOME": str(folder)}
        self.env["XDG_CONFIG_HOME"] = f"{folder}/.config"
        self.foreground = []
        self.shell = self._start("shell", [], stdin=subprocess.PIPE)

    def _start(self, name, arguments, **options):
        command = self.network.command("bash", *arguments, cwd=self.checkout)
        options |= {"start_new_session": True, "preexec_fn": restore_interrupt}
        process = Process(command, self.folder / f"{name}.log", self.env, **options)
        self.enter_context(process)
        self.callback(signal_group, process, signal.SIGKILL)
        return process

    def run(self, step, number):
        output, status = self.folder / f"{number}.out", self.folder / f"{number}.status"
        self.shell.stdin.write(f"{{ {step.command}\n}} </dev/null >{output}; echo $? >{status}\n".encode())
        self.shell.stdin.flush()
        code = wait_until(status.read_text, step.command, 120, ignore=FileNotFoundError, interval=0.02)
        assert code == "0\n", f"{step.command}: exit {code}{output.read_text()}{self.shell.log[-3000:]}"
        assert not step.output or step.matches(output.read_text()), f"{step.command}:\n{output.read_text()}"

    def run_in_another_terminal(self, step, number):
        assert step.output, f"{step.command}: show the output that tells the reader to go on"
        process = self._start(number, ["-c", step.command])
        self.foreground.append(process)

        def has_printed():
            assert process.poll() is None, f"{step.command} exited:\n{process.log}"
            return step.matches(process.log)

        try:
            wait_until(has_printed, step.command, 120)
        except AssertionError as error:
            pytest.fail(f"{error}\n{process.log[-3000:]}")

    def press_control_c(self):
        for process in reversed(self.foreground):
            assert process.poll() is None, process.log
            signal_group(process, signal.SIGINT)
            assert process.wait(60) in (0, 130, -signal.SIGINT), process.log


def restore_interrupt():
    """A shell script's background jobs, such as CI's steps, inherit an ignored SIGINT."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)


def signal_group(process, number):
    try:
        os.killpg(process.pid, number)
    except ProcessLookupError:
        pass


@pytest.mark.parametrize("page", ["README.md", "docs/start.md"])
def test_commands_work_as_shown(page, tmp_path):
    text = (ROOT / page).read_text()
    assert set(re.findall(r"^```(\w*)$", text, re.M)[::2]) <= {"sh", "console"}, "a block would not be run"
    page_steps = steps(text)
    assert any(step.output for step in page_steps)
    with Terminals(tmp_path) as terminals:
        for number, step in enumerate(page_steps):
            if re.match(r"make test\b", step.command):
                # It takes half an hour, and CI runs it as a step of its own.
                assert re.search(r"^step .* make test$", (ROOT / ".ci/run").read_text(), re.M)
            elif re.search("#.*Ctrl-C", step.command):
                terminals.run_in_another_terminal(step, number)
            else:
                terminals.run(step, number)
        terminals.press_control_c()
