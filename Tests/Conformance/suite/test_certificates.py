"""Certificates that etcd accepts work on every port, and rejected ones are logged."""

import http.client
import ssl
import time
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest

from harness import Authority, RawKafka, run, wait_until
from harness.certificates import P256

ED25519 = ("ed25519",)
P521 = ("ec", "-pkeyopt", "ec_paramgen_curve:P-521")
KEY_TYPES = {"ed25519": ED25519, "p521": P521, "rsa": ("rsa:2048",)}


class Intermediate(Authority):
    def __init__(self, root, name, days=2):
        super().__init__(root.folder, name)
        signed = str(self.folder / f"{name}-signed.pem")
        run("openssl", "x509", "-in", self.cert, "-out", signed, "-days", days,
            "-CA", root.cert, "-CAkey", root.key,
            "-clrext", "-extfile", "/dev/stdin", input="basicConstraints=critical,CA:TRUE")  # fmt: skip
        self.cert = signed


@pytest.fixture(scope="module")
def server(make_module_cluster):
    """One node that requires client certificates, and its authorities by name."""
    cluster = make_module_cluster(1, start=False)
    root = Authority(cluster.folder)
    issuers = {name: Intermediate(root, name) for name in ("trusted", "sibling")}
    issuers |= {"root": root, "expired": Intermediate(root, "expired", days=0)}
    expiry = int(time.time())
    wait_until(lambda: time.time() > expiry + 1.1, "the intermediate to expire")
    bundle = cluster.folder / "bundle.pem"
    bundle.write_text("".join(Path(issuers[name].cert).read_text() for name in ("expired", "trusted")))
    node, (cert, key) = cluster.nodes[0], root.issue("server", "IP:127.0.0.1")
    node.flags += ["--cert-file", cert, "--key-file", key, "--client-ca-file", bundle]
    node.flags += ["--kafka-auth", "certificate"]
    node.start()
    return node, issuers


def client_context(issuers, identity):
    context = ssl.create_default_context(cafile=issuers["root"].cert)
    if identity:
        context.load_cert_chain(*identity)
    return context


def call_etcd(node, context):
    with closing(http.client.HTTPSConnection(node.etcd, context=context, timeout=60)) as connection:
        connection.request("GET", "/version")
        assert connection.getresponse().status == 200


def call_kafka(node, context):
    with RawKafka("127.0.0.1", node.ports["kafka"], context) as connection:
        assert connection.call_bytes(18, 0, b"")[:2] == bytes(2)


@pytest.mark.parametrize("key_type", KEY_TYPES)
@pytest.mark.parametrize("version", ["TLSv1_2", "TLSv1_3"])
def test_client_key_types(server, key_type, version):
    node, issuers = server
    context = client_context(issuers, issuers["trusted"].issue("client", key_type=KEY_TYPES[key_type]))
    context.maximum_version = ssl.TLSVersion[version]
    call_etcd(node, context)
    call_kafka(node, context)


@pytest.mark.parametrize(("listener", "call"), [("etcd", call_etcd), ("kafka", call_kafka)])
def test_untrusted_clients_are_rejected_and_logged(server, listener, call):
    node, issuers = server
    identities = [issuers[name].issue(f"by-{name}") for name in ("root", "sibling", "expired")]
    for identity in [*identities, *identities, None]:
        with pytest.raises((ssl.SSLError, ConnectionError)):
            call(node, client_context(issuers, identity))

    def logged(reason):
        return sum(
            f"listener={listener} client=127.0.0.1" in line and reason in line
            for line in node.log.splitlines()
        )

    wait_until(lambda: logged("TLS handshake failed: PEER_DID_NOT_RETURN_A_CERTIFICATE"), "a log line")
    assert 1 <= logged("CERTIFICATE_VERIFY_FAILED") <= 2


def test_dns_only_certificates_from_an_intermediate_form_a_cluster(make_cluster, name):
    cluster = make_cluster(3, secured=True, dns_only=True, start=False)
    root = cluster.ca
    cluster.ca = Intermediate(root, "intermediate")
    for node, key_type in zip(cluster.nodes, (ED25519, P521, P256), strict=True):
        node.identity = cluster.ca.issue(node.name, key_type=key_type)
    # OpenSSL clients need the root too; the nodes, the CLI and etcdctl get only the intermediate.
    chain = cluster.folder / "chain.pem"
    chain.write_text(Path(root.cert).read_text() + Path(cluster.ca.cert).read_text())
    cluster.ssl_context = lambda: ssl.create_default_context(cafile=chain)
    cluster.start()
    cluster.nodes[2].kill()
    for node in cluster.running:
        wait_until(partial(cluster.etcdctl, "put", name, node.name, node=node), ignore=AssertionError)
        assert node.name in cluster.cli("kv", "get", name, node=node).stdout
        cluster.cli("topic", "list", node=node)
    cluster.nodes[2].start()
    assert "n2" in cluster.etcdctl("get", name, node=cluster.join()).stdout


def test_a_peer_certificate_must_name_the_peer(make_cluster):
    cluster = make_cluster(2, secured=True, dns_only=True, start=False)
    first, second = cluster.nodes
    second.identity = cluster.ca.issue("other", "DNS:other.test")
    for node in cluster.nodes:
        node.start(wait=False)
    wait_until(lambda: "does not name 'localhost'" in first.log, "the rejection to be logged")
    assert "connected to peer" not in first.log + second.log
