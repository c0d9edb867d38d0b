"""Runs the commands of a page of the manual against a test cluster, so that the page cannot drift.

Every `sh` and `console` block is a list of commands. In a `console` block, the lines after a `$ ` command
are its standard output, where `...` matches any text. Other blocks are not run.

A page calls node N `10.0.0.N`, with the default ports and the data directory `/var/lib/martlet`. These are
replaced by the addresses and the directory of the cluster's Nth node, which is created if necessary. On a
secured cluster, the TLS and login flags that the page leaves out are added.
"""

import re
import shlex
from dataclasses import dataclass

from .cluster import PASSWORD, USER
from .etcd import etcd_program
from .system import ROOT, Process, run, wait_until

DATA_DIRECTORY = "/var/lib/martlet"
ROLES = {"2379": "etcd", "2380": "peer", "9092": "kafka", "8080": "http"}
ADDRESS = re.compile(rf"\b10\.0\.0\.(\d+):({'|'.join(ROLES)})\b")


@dataclass
class Step:
    command: str
    output: str = ""
    input: str = ""

    def matches(self, actual):
        return re.fullmatch(".*".join(map(re.escape, self.output.strip().split("..."))), actual.strip(), re.S)


def section(text, heading):
    """The text under a heading, with its subsections."""
    level, start, in_block = None, 0, False
    for line in re.finditer(r"^ *(```|#+ )(.*)$", text, re.M):
        if line[1] == "```":
            in_block = not in_block
        elif not in_block and level is None and line[2] == heading:
            level, start = len(line[1]), line.end()
        elif not in_block and level is not None and len(line[1]) <= level:
            return text[start : line.start()]
    assert level is not None, f"no heading {heading!r}"
    return text[start:]


def steps(text, files=False):
    """The commands of the `sh` and `console` blocks, which may be indented in a list.

    With `files`, a `yaml` block that starts with `# PATH` or `# PATH on PLACE` is appended to that file.
    """
    found = []
    for indent, language, block in re.findall(r"^( *)```(\w*)\n(.*?)^\1```$", text, re.M | re.S):
        if files and language == "yaml":
            target = re.match(r" *# (.*)", block)[1].replace(" on ", " # on ")
            found.append(Step(f"cat >>{target}", input=block))
        if language not in ("sh", "console"):
            continue
        for indented in re.sub(r" *\\\n *", " ", block).splitlines():
            line = indented.removeprefix(indent)
            if not line or language == "sh" and line.startswith("#"):
                continue
            if language == "sh" or line.startswith("$ "):
                found.append(Step(line.removeprefix("$ ")))
            else:
                found[-1].output += line + "\n"
    return found


class Runbook:
    """The commands of a page, or of one section, in order.

    A test calls `run` for each, and prepares or checks the cluster in between. Leaving a `with` block fails
    if a command was not run.
    """

    def __init__(self, cluster, page, heading=None):
        text = (ROOT / page).read_text()
        self.cluster = cluster
        self.steps = steps(section(text, heading) if heading else text)
        assert self.steps, f"{page} has no commands"

    def __enter__(self):
        return self

    def __exit__(self, error, *_):
        assert error or not self.steps, f"not run: {[step.command for step in self.steps]}"

    def run(self, expected, on=None, wait=True, retry=False, **options):
        """Run the next command, which must contain `expected`. Options are those of `harness.run`.

        `on` is the node whose machine the reader is on; by default the first one that the command names.
        `martlet start` becomes that node's process and returns the node; `wait` waits until it is ready.
        `retry` repeats any other command until it succeeds with the output that the page shows.
        """
        step = self.steps.pop(0)
        assert expected in step.command, f"expected {expected!r}, but the page continues with {step.command}"
        named = ADDRESS.search(step.command)
        node = on or self._node(int(named[1]) if named else 1)
        command = ADDRESS.sub(lambda m: getattr(self._node(int(m[1])), ROLES[m[2]]), step.command)
        command = command.replace(DATA_DIRECTORY, str(node.data))
        program, *words = shlex.split(command, comments=True)
        if program == "martlet" and words[0] == "start":
            return self._start(node, words, wait)
        options = {"cwd": node.folder, "env": {"MARTLET_PASSWORD": PASSWORD}} | options
        if program == "martlet":
            argv = [node.binary, *words, *self._martlet_flags(words)]
        elif program == "etcdctl":
            argv = [etcd_program("etcdctl"), *words, *self._etcdctl_flags()]
        else:
            argv = ["bash", "-o", "pipefail", "-c", command]

        def attempt():
            done = run(*argv, **options)
            assert not step.output or step.matches(done.stdout), f"{command}:\n{done.stdout}"
            return done

        return wait_until(attempt, command, ignore=AssertionError if retry else ())

    def _node(self, number):
        while len(self.cluster.nodes) < number:
            self.cluster.new_node()
        return self.cluster.nodes[number - 1]

    def _start(self, node, words, wait):
        assert not node.is_running, f"{node.name} is already running"
        if node.identity:
            (cert, key), ca = node.identity, self.cluster.ca.cert
            words += ["--cert-file", cert, "--key-file", key, "--kafka-auth", "password"]
            if "--dev" not in words:
                words += ["--peer-cert-file", cert, "--peer-key-file", key, "--peer-ca-file", ca]
        command = [*node.wrapper, node.binary, *words, *node.flags]
        node.process = Process(command, node.folder / "log", node.env, cwd=node.folder)
        if wait:
            node.wait_ready()
        return node

    def _martlet_flags(self, words):
        if "--endpoints" not in words:
            return []
        flags = [] if "--timeout" in words else ["--timeout", "30"]
        return flags + (["--cacert", self.cluster.ca.cert, "--user", USER] if self.cluster.secured else [])

    def _etcdctl_flags(self):
        flags = ["--dial-timeout=30s", "--command-timeout=30s"]
        if self.cluster.secured:
            flags += ["--cacert", self.cluster.ca.cert, "--user", f"{USER}:{PASSWORD}"]
        return flags
