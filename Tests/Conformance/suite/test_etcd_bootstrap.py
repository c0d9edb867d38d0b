"""Clusters that are founded and grown with etcd's --initial-* flags."""

import json
import os
import re
from contextlib import suppress
from pathlib import Path

import pytest

from harness import MARTLET, Authority, Node, etcd_program, run, wait_until


class Member(Node):
    """A node with the command line that kubeadm writes into etcd's static pod manifest."""

    def __init__(self, cluster, name):
        super().__init__(cluster, name)
        self.ca = cluster.authority
        self.server = self.ca.issue(f"{name}-server", "DNS:localhost,IP:127.0.0.1,IP:127.0.0.2")
        self.peer_files = self.ca.issue(f"{name}-peer", "IP:127.0.0.1,IP:127.0.0.2")
        self.client_url = f"https://127.0.0.2:{self.ports['etcd']}"
        self.peer_url = f"https://127.0.0.2:{self.ports['peer']}"
        self.certificate_users = ["--client-cert-auth=true"]
        self.configure(self)
        cluster.nodes.append(self)

    def configure(self, *members, state=None, token=None):
        self.membership = [f"--initial-advertise-peer-urls={self.peer_url}"]
        self.membership += ["--initial-cluster=" + ",".join(f"{one.name}={one.peer_url}" for one in members)]
        self.membership += [f"--initial-cluster-state={state}"] if state else []
        self.membership += [f"--initial-cluster-token={token}"] if token else []

    @property
    def command(self):
        return [
            self.binary, "start",
            f"--advertise-client-urls={self.client_url}",
            f"--cert-file={self.server.cert}",
            *self.certificate_users,
            f"--data-dir={self.data}",
            "--feature-gates=InitialCorruptCheck=true",
            *self.membership,
            f"--key-file={self.server.key}",
            f"--listen-client-urls=https://{self.etcd},{self.client_url}",
            f"--listen-metrics-urls=http://{self.http}",
            f"--listen-peer-urls={self.peer_url}",
            f"--name={self.name}",
            f"--peer-cert-file={self.peer_files.cert}",
            "--peer-client-cert-auth=true",
            f"--peer-key-file={self.peer_files.key}",
            f"--peer-trusted-ca-file={self.ca.cert}",
            "--snapshot-count=10000",
            f"--trusted-ca-file={self.ca.cert}",
            "--watch-progress-notify-interval=5s",
        ]  # fmt: skip

    def etcdctl(self, *words, check=True):
        cert, key = self.cluster.admin
        flags = ["--endpoints", self.client_url, "--cacert", self.ca.cert, "--cert", cert, "--key", key]
        return run(etcd_program("etcdctl"), *flags, "--command-timeout=30s", *words, check=check)

    def retry(self, *words):
        return wait_until(lambda: self.etcdctl(*words), " ".join(words), ignore=AssertionError).stdout

    def members(self):
        listed = json.loads(self.retry("member", "list", "-w", "json"))
        return listed["header"]["cluster_id"], listed["header"]["member_id"], listed["members"]

    def failed_start(self):
        done = run(*self.command, check=False)
        assert done.returncode == 1, done.stderr
        assert not self.data.exists()
        return done.stderr

    def listening(self):
        """The TCP addresses that the process listens on."""
        process = Path(f"/proc/{self.process.pid}")
        sockets = set()
        for link in (process / "fd").iterdir():
            # The node may be closing a connection.
            with suppress(FileNotFoundError):
                sockets.add(os.readlink(link))
        rows = [row.split() for name in ("tcp", "tcp6") for row in (process / "net" / name).open()]
        local = [row[1].split(":") for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in sockets]
        return {".".join(map(str, bytes.fromhex(host)[::-1])) + f":{int(port, 16)}" for host, port in local}


@pytest.fixture
def new_member(make_cluster):
    cluster = make_cluster(0, start=False)
    cluster.authority = Authority(cluster.folder)
    cluster.admin = cluster.authority.issue("root")
    return lambda name: Member(cluster, name)


@pytest.mark.long
def test_kubeadm_grows_a_cluster_and_rewrites_its_flags(new_member):
    nodes = first, second, third = [new_member(f"cp{number}") for number in (1, 2, 3)]
    first.start()
    first.etcdctl("put", "key", "founded")

    second.configure(first, second, state="existing")
    assert f"etcdctl member add cp2 --peer-urls {second.peer_url}" in second.failed_start()
    added = first.retry("member", "add", second.name, "--learner", f"--peer-urls={second.peer_url}")
    second.start(wait=False)
    first.retry("member", "promote", re.search(r"Member +(\w+) added", added)[1])
    second.wait_ready()

    first.retry("member", "add", third.name, f"--peer-urls={third.peer_url}")
    third.configure(*nodes, state="existing")
    third.start()
    wait_until(
        lambda: all(
            sorted(one.get("name", "") for one in node.members()[2]) == ["cp1", "cp2", "cp3"]
            for node in nodes
        ),
        "all members to be registered",
    )
    before = [node.members() for node in nodes]
    assert len({cluster_id for cluster_id, _, _ in before}) == 1
    assert not any(member.get("isLearner") for member in before[0][2])
    for node in nodes:
        for probe in (
            "/livez",
            "/readyz",
            "/health?serializable=false",
            "/health?exclude=NOSPACE&serializable=true",
        ):
            assert node.get(probe)[0] == 200
        asked = {
            node.etcd,
            node.http,
            *(url.removeprefix("https://") for url in (node.client_url, node.peer_url)),
        }
        assert node.listening() == asked

    first.kill()
    second.retry("put", "key", "degraded")
    for node in nodes:
        node.kill()
    first.configure(*nodes, state="existing", token="changed")
    second.configure(second)
    third.membership = []
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_ready()
        assert node.retry("get", "key", "--print-value-only") == "degraded\n"
    assert [node.members() for node in nodes] == before

    third.kill()
    third.data = third.folder / "empty"
    third.configure(*nodes, state="existing")
    assert "has started before, as 'cp3'" in third.failed_start()


def test_founders_keep_their_cluster_when_the_flags_change(new_member):
    nodes = first, second, third = [new_member(f"n{number}") for number in (1, 2, 3)]
    for node in nodes:
        node.configure(*nodes, token="original")
        node.start(wait=False)
    first.retry("put", "key", "value")
    wait_until(
        lambda: all(one.get("clientURLs") for one in first.members()[2]), "all members to be registered"
    )
    before = first.members()
    first.retry("user", "add", "root:secret")
    first.retry("user", "grant-role", "root", "root")
    first.retry("auth", "enable")
    for node in nodes:
        node.kill()

    first.configure(first)
    second.membership = []
    second.certificate_users = []
    for node in (first, second):
        node.start(wait=False)
    assert first.retry("get", "key", "--print-value-only") == "value\n"
    assert first.members() == before
    # As in etcd, a certificate names the user only with --client-cert-auth.
    second.wait_ready()
    assert "user name is empty" in second.etcdctl("get", "key", check=False).stderr

    flags = ["--name", third.name, "--data-dir", third.data, "--cluster", f"{third.name}={third.peer}"]
    assert "another cluster" in run(MARTLET, "start", *flags, check=False).stderr


def test_an_empty_directory_does_not_found_a_cluster_that_should_exist(new_member):
    node = new_member("alone")
    node.configure(node, state="existing")
    assert "requires other members" in node.failed_start()
