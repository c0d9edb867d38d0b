"""Private network namespaces, in which Martlet's default ports are free."""

import os
import shutil

import pytest

from .etcd import etcd_program
from .system import Process, run, wait_until


class Network(Process):
    """A network and mount namespace with loopback up. Skips the test if it cannot be created."""

    def __init__(self, log_path):
        if os.geteuid() != 0 or not shutil.which("unshare"):
            pytest.skip("a private network needs root and unshare")
        unshare = ["unshare", "--net", "--mount", "--propagation", "private"]
        if (probe := run(*unshare, "true", check=False)).returncode:
            pytest.skip(f"a private network is not permitted: {probe.stderr.strip()}")
        super().__init__([*unshare, "sh", "-c", "ip link set lo up && echo up && exec sleep 3600"], log_path)
        wait_until(lambda: self.log == "up\n", "the network namespace", interval=0.01)

    def command(self, *words, cwd="/"):
        return ["nsenter", f"--target={self.pid}", "--net", "--mount", f"--wdns={cwd}", *words]

    def run(self, *words, **options):
        return run(*self.command(*words), **options)

    def etcdctl(self, endpoints, *words):
        timeouts = ["--dial-timeout=30s", "--command-timeout=30s"]
        return self.run(etcd_program("etcdctl"), "--endpoints", endpoints, *timeouts, *words).stdout

    def kcat(self, brokers, *words, input=""):
        return self.run("kcat", "-b", brokers, "-q", *words, input=input).stdout
