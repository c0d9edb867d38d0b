"""IPv6-only and dual-stack hosts and Pods, in private networks."""

import os
import sys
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


SERVICES = {"etcd": 2379, "kafka": 9092, "http": 8080, "peer": 2380, "resp": 6379, "dns": 8600, "xds": 18000}
LOCALHOST = [f"--{service}=localhost:{port}" for service, port in SERVICES.items()]


def sockets(network, tmp_path, flags):
    """The TCP and UDP addresses on which a node with these flags listens."""
    command = network.command(MARTLET, "start", "--name=n1", f"--data-dir={tmp_path}/data", *flags)
    with Process(command, tmp_path / "node.log") as node:

        def is_ready():
            assert node.poll() is None, node.log
            return not network.run("curl", "--fail", "localhost:8080/readyz", check=False).returncode

        wait_until(is_ready, "the node", 120)
        lines = network.run("ss", "--no-header", "-lntu").stdout.splitlines()
    return {(line.split()[0], line.split()[4]) for line in lines}


def expected(hosts, ports):
    tcp = {("tcp", f"{host}:{port}") for host in hosts for port in ports}
    return tcp | {("udp", address) for _, address in tcp if address.endswith(":8600")}


@pytest.mark.parametrize(
    ("changes", "hosts"),
    [
        ([], ["127.0.0.1", "[::1]"]),
        (["address del fd00::10/128", "address add 192.0.2.1/32"], ["127.0.0.1", "[::1]"]),
        (["-6 address flush", "address add 192.0.2.1/32"], ["127.0.0.1"]),
        (["-4 address flush"], ["[::1]"]),
    ],
    ids=["ipv6-network", "ipv4-network", "no-ipv6", "no-ipv4"],
)
def test_localhost_is_every_loopback_address_that_the_host_has(network, tmp_path, changes, hosts):
    for change in changes:
        network.run("ip", *change.split(), "dev", "lo")
    flags = [*LOCALHOST, "--cluster=n1=localhost:2380"]
    assert sockets(network, tmp_path, flags) == expected(hosts, SERVICES.values())


@pytest.mark.long
def test_localhost_in_etcds_urls_and_beside_one_of_its_addresses(network, tmp_path):
    flags = ["--listen-client-urls=http://localhost:2379,http://[::1]:2379,http://localhost:2381"]
    flags += ["--listen-peer-urls=http://localhost:2380", "--http=localhost:8080,127.0.0.1:8080"]
    flags += ["--kafka=localhost:9092"]
    assert sockets(network, tmp_path, flags) == expected(
        ["127.0.0.1", "[::1]"], [2379, 2380, 2381, 8080, 9092]
    )


@pytest.mark.long
@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
def test_localhost_is_not_shared_with_another_program(network, tmp_path, host):
    server = network.command(sys.executable, "-um", "http.server", "2379", "--bind", host, cwd=tmp_path)
    with Process(server, tmp_path / "other.log") as other:
        wait_until(lambda: "Serving" in other.log, "the other program")
        flags = "--dev", f"--data-dir={tmp_path}/data", "--etcd=localhost:2379"
        done = network.run(MARTLET, "start", *flags, check=False)
    assert done.returncode and "cannot listen on localhost:2379" in done.stderr
