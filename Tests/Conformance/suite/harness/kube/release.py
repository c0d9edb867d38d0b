"""A Martlet StatefulSet as its users see it, and third-party clients that write to it without a pause."""

import json
import re
import subprocess
import sys
from contextlib import contextmanager

from ..etcd import etcd_program
from ..system import SUITE, wait_until
from .images import CHART, SET_IMAGE

TOPIC = "traffic"


class Release:
    def __init__(self, kube, namespace, name="martlet"):
        self.kube, self.namespace, self.name = kube, namespace, name
        self.host = f"{name}.{namespace}.svc.cluster.local"
        # The suffix of the Secret that has the clients' CA, and its key.
        self.ca_source = "tls", "ca.crt"

    def helm(self, verb, *settings, flags=(), wait=True, **options):
        """`helm install` or `helm upgrade`, with a `--set` for each setting."""
        words = [verb, self.name, CHART, f"--namespace={self.namespace}", *flags, *["--wait"] * wait]
        words += ["--reuse-values"] if verb == "upgrade" else [SET_IMAGE]
        return self.kube.helm(*words, *(f"--set={setting}" for setting in settings), **options)

    def kubectl(self, *words, **options):
        return self.kube.kubectl(f"--namespace={self.namespace}", *words, **options)

    def cli(self, *words, ordinal=0, **options):
        pod = f"{self.name}-{ordinal}"
        return self.kube.exec(pod, "martlet-pod", "cli", *words, namespace=self.namespace, **options)

    def logs(self, ordinal):
        return self.kube.logs(f"{self.name}-{ordinal}", self.namespace)

    def first_listeners(self, ordinal):
        """The ports on a wildcard address during the Pod's first start, before the cluster is secured."""
        log = self.logs(ordinal).partition("opening the client ports")[0]
        return set(map(int, re.findall(r"(?:0\.0\.0\.0|\[::\]):(\d+)", log)))

    def pod(self, ordinal):
        return self.kube.pod(f"{self.name}-{ordinal}", self.namespace)

    def is_ready(self, ordinal):
        pod = self.pod(ordinal)
        statuses = (
            pod and "deletionTimestamp" not in pod["metadata"] and pod["status"].get("containerStatuses")
        )
        return bool(statuses) and statuses[0]["ready"]

    def wait_healthy(self, size):
        """Wait until exactly the first `size` Pods are members, and healthy. Returns their IDs by name."""

        def members():
            assert all(map(self.is_ready, range(size))), "a Pod is not ready"
            nodes = json.loads(self.cli("cluster", "health", "-o", "json").stdout)["nodes"]
            ids = {node["name"]: node["id"] for node in nodes}
            assert sorted(ids) == [f"{self.name}-{ordinal}" for ordinal in range(size)], nodes
            return ids

        return wait_until(members, f"{size} healthy members", 180, ignore=AssertionError, interval=0.5)

    def login(self):
        """The CA file, and the admin's name and password."""
        ca = self.kube.folder / f"{self.namespace}-{self.name}-ca.crt"
        secret, key = self.ca_source
        ca.write_text(self.kube.secret(f"{self.name}-{secret}", self.namespace)[key])
        admin = self.kube.secret(f"{self.name}-admin", self.namespace)
        return ca, admin["username"], admin["password"]

    def etcdctl_command(self):
        ca, user, password = self.login()
        flags = [f"--endpoints=https://{self.host}:2379", f"--cacert={ca}", f"--user={user}:{password}"]
        return [etcd_program("etcdctl"), *flags, "--dial-timeout=10s", "--command-timeout=10s"]

    def kafka_settings(self, brokers=None):
        ca, user, password = self.login()
        settings = {"bootstrap.servers": brokers or f"{self.host}:9092", "security.protocol": "SASL_SSL"}
        settings |= {"sasl.mechanism": "SCRAM-SHA-256", "sasl.username": user, "sasl.password": password}
        return settings | {"ssl.ca.location": str(ca)}

    def kcat(self, *words, settings=None, **options):
        flags = (f"-X{name}={value}" for name, value in (settings or self.kafka_settings()).items())
        return self.kube.run("kcat", "-q", *flags, *words, **options).stdout

    @contextmanager
    def traffic(self):
        """Produce and put during the block, and then check that everything acknowledged is there once."""
        self.cli("topic", "create", TOPIC, "-p", 6, "--timeout", 30)
        arguments = TOPIC, json.dumps(self.kafka_settings()), *self.etcdctl_command()
        command = [sys.executable, SUITE / "harness/kube/writer.py", *arguments]
        log = self.kube.folder / f"{self.namespace}-writer.log"
        with self.kube.start(command, log, stdin=subprocess.PIPE) as writer:

            def acknowledged(kind):
                # The writer may be in the middle of the last line.
                return re.findall(rf"^{kind} (\S+)\n", writer.log, re.M)

            def wait_for_progress():
                counts = {kind: len(acknowledged(kind)) for kind in ("record", "key")}
                for kind, count in counts.items():
                    wait_until(lambda: len(acknowledged(kind)) > count, f"a {kind}: see {log}")  # noqa: B023

            wait_for_progress()
            yield wait_for_progress
            wait_for_progress()
            writer.stdin.close()
            writer.finish()
        records = self.kcat("-C", "-t", TOPIC, "-e", "-m", "30")
        assert sorted(records.split()) == sorted(acknowledged("record"))
        keys = self.kube.run(*self.etcdctl_command(), "get", "--prefix", "--keys-only", TOPIC).stdout
        assert not set(acknowledged("key")) - set(keys.split())
