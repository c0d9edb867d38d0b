"""IPv6-only and dual-stack hosts and Pods, in private networks."""

import os
from contextlib import ExitStack

import pytest

from harness import MARTLET, ROOT, Process, wait_until
from harness.certificates import Authority
from harness.network import Network


@pytest.fixture
def network(tmp_path):
    with Network(tmp_path / "network.log") as private:
        private.run("ip", "address", "add", "fd00::10/128", "dev", "lo")
        yield private


def check_clients(network, host, etcd, kafka):
    wait_until(
        lambda: network.etcdctl(f"{host}:{etcd}", "put", "k", "v"), "a put", 120, ignore=AssertionError
    )
    network.run(MARTLET, "topic", "create", "t", "--endpoints", f"{host}:{kafka}")
    network.kcat(f"{host}:{kafka}", "-P", "-t", "t", input="first\n")
    assert network.kcat(f"{host}:{kafka}", "-C", "-t", "t", "-e") == "first\n"


@pytest.mark.long
def test_a_pod_listens_on_both_families(network, tmp_path):
    (tmp_path / "martlet").symlink_to(MARTLET.resolve())
    (tmp_path / "hosts").write_text("fd00::10 m-0.m.test\n")
    network.run("mount", "--bind", tmp_path / "hosts", "/etc/hosts")
    for folder in ("/var/lib", "/run"):
        network.run("sh", "-c", f"mount -t tmpfs none {folder} && mkdir {folder}/martlet")
    env = {"POD_NAME": "m-0", "POD_DOMAIN": "m.test", "POD_FOUNDERS": "1", "POD_TLS": "false"}
    env |= {"POD_AUTH": "false", "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    env["MARTLET_LISTENER"] = "protocol=http,name=extra,address=0.0.0.0:8081"
    # A rule for a public listener must not stop the Pod's private first start.
    ca = Authority(tmp_path)
    files = "cert-file={},key-file={},client-ca-file={}".format(*ca.issue("server"), ca.cert)
    env["MARTLET_LISTENER"] += f";protocol=etcd,name=mtls,address=0.0.0.0:2381,auth=certificate,{files}"
    env["MARTLET_CLIENT_CERT_ALLOWED_CN"] = "alice"
    container = "unshare", "--pid", "--kill-child", "--mount-proc", ROOT / "Packaging/martlet-pod", "start"
    with Process(network.command(*container), tmp_path / "pod.log", env) as pod:
        try:
            check_clients(network, "[fd00::10]", 2379, 9092)
            for address in ("[fd00::10]:8080", "[fd00::10]:8081", "127.0.0.1:8080"):
                network.run("curl", "--fail", "--noproxy", "*", f"http://{address}/livez")
            for name in ("alice", "bob"):
                cert, key = ca.issue(name)
                tls = "--cacert", ca.cert, "--cert", cert, "--key", key, "https://localhost:2381/version"
                answer = network.run("sh", "-c", 'curl --noproxy "*" "$@" || true', "curl", *tls)
                assert ("etcdserver" in answer.stdout) == (name == "alice")
        finally:
            pod.kill()


@pytest.mark.long
@pytest.mark.parametrize("host", ["[fd00::10]", "127.0.0.1"])
def test_a_cluster_on_wildcard_addresses_verifies_its_peers(network, tmp_path, host):
    """In the second case, the sockets report IPv4 peers as `::ffff:127.0.0.1`."""
    network.run("ip", "-4" if host.startswith("[") else "-6", "address", "flush", "dev", "lo")
    ca = Authority(tmp_path)
    cert, key = ca.issue("peer", f"IP:{host.strip('[]')}")
    with ExitStack() as stack:
        for n in (1, 2):
            flags = [f"--name=n{n}", f"--data-dir={tmp_path}/n{n}", f"--peer=[::]:{n}380"]
            flags += [f"--peer-cert-file={cert}", f"--peer-key-file={key}", f"--peer-ca-file={ca.cert}"]
            flags += [f"--cluster=n1={host}:1380,n2={host}:2380", f"--http=[::]:{n}080"]
            for protocol, port in (("etcd", f"{n}379"), ("kafka", f"{n}092")):
                flags += [f"--{protocol}=[::]:{port}", f"--{protocol}-advertised={host}:{port}"]
            stack.enter_context(Process(network.command(MARTLET, "start", *flags), tmp_path / f"n{n}.log"))
        check_clients(network, host, 1379, 1092)
        wait_until(
            lambda: network.run(MARTLET, "cluster", "status", f"--endpoints={host}:2379"),
            "a healthy cluster",
            ignore=AssertionError,
        )
