"""Programs that work with a cluster until they are told to stop, and judge what they saw (`saying.py`)."""

import contextlib
import itertools
import json
import os
import signal
import subprocess
import time
from pathlib import Path

from harness import ROOT

PYTHON = ROOT / ".build-venv-kafka" / "bin" / "python"
HERE = Path(__file__).resolve().parent
SECONDS = 300


def run_client(checks, title, name, brokers, *arguments):
    """Runs a program beside this file to its end, and takes over what it has checked."""
    done = subprocess.run([str(PYTHON), "-B", str(HERE / name), brokers, *arguments],
                          capture_output=True, text=True, timeout=SECONDS)
    for line in done.stdout.splitlines():
        what, holds, detail = json.loads(line)
        checks.check(f"{title}: {what}", holds, detail)
    checks.check(f"{title}: ran to its end", done.returncode == 0, done.stderr[-3000:])


class Program:
    """`name` is a file beside this one; its first line says that it is at work."""

    def __init__(self, name, cluster, *arguments):
        brokers = ",".join(node.kafka for node in cluster.nodes)
        self.process = subprocess.Popen(
            [str(PYTHON), "-B", str(HERE / name), brokers, *arguments],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.kill()
        self.process.communicate()

    def has_begun(self):
        return bool(self.process.stdout.readline())

    def stop(self):
        """Ends its workload and starts its final checks, without waiting for them."""
        with contextlib.suppress(BrokenPipeError):
            os.write(self.process.stdin.fileno(), b"stop\n")

    def judge(self):
        """Tells it to stop; what it has checked, whether that held, and why not."""
        self.stop()
        out, err = self.process.communicate(timeout=SECONDS)
        ended = "the client ran to its end", self.process.returncode == 0, err[-3000:]
        return [*map(json.loads, out.splitlines()), ended]


def attack(checks, what, program, cluster, *, kills, up, down):
    """Kills node after node: each runs for `up` seconds before, and is away for `down`."""
    with program:
        checks.check(f"{what}: the client has begun", program.has_begun(), program.process.poll())
        for node in itertools.islice(itertools.cycle(cluster.nodes), kills):
            time.sleep(up)
            node.stop(signal.SIGKILL)
            time.sleep(down)
            node.start(wait=False)
            cluster.wait_readable([node])
        for claim, holds, detail in program.judge():
            checks.check(f"{what}: {claim}", holds, detail)
