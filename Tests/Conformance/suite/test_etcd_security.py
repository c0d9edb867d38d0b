"""etcd's settings for allowed names, revocation lists, self-signed certificates, tokens and SRV records."""

import json
import signal
import socketserver
import struct
import threading
from pathlib import Path

import grpc
import pytest

from harness import Authority, EtcdClient, Node, free_port, rpc, run, wait_until
from harness.certificates import P256
from harness.http2 import HTTP2Client

LOOPBACK = "DNS:localhost,IP:127.0.0.1"
PSS = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"]


class Member(Node):
    """A node with etcd's flags, which `settings` adds to."""

    def __init__(self, cluster, name):
        super().__init__(cluster, name)
        self.settings = {
            "name": name,
            "data-dir": self.data,
            "listen-client-urls": f"https://{self.etcd}",
            "listen-metrics-urls": f"http://{self.http}",
            "initial-advertise-peer-urls": f"https://{self.peer}",
            "auto-tls": "true",
            "peer-auto-tls": "true",
        }
        self.own_cert = self.data / "fixtures/client/cert.pem"
        cluster.nodes.append(self)

    @property
    def command(self):
        return [*self.wrapper, self.binary, "start", *(f"--{k}={v}" for k, v in self.settings.items())]

    def connect(self, identity=None):
        return HTTP2Client(self.ports["etcd"], self.own_cert, identity)

    def call(self, path, identity=None, **request):
        with self.connect(identity) as client:
            return json.loads(client.request("POST", f"/v3/{path}", json.dumps(request).encode()).body)

    def accepts(self, identity):
        try:
            return "header" in self.call("kv/put", identity, key="YQ==")
        except OSError:
            return False

    def logs(self, text):
        wait_until(lambda: text in self.log, f"{self.name} to log {text!r}")


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(0, start=False)


def start(*nodes):
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_ready()


def revocations(ca, *revoked):
    """A CRL in PEM, with other entries before those of `revoked`."""
    row = "R\t400101000000Z\t250101000000Z,keyCompromise\t{:04X}\tunknown\t/CN=other\n"
    (ca.folder / "index").write_text("".join(map(row.format, range(256, 2256) if revoked else [])))
    (ca.folder / "crl.conf").write_text("[ca]\ndefault_ca=own\n[own]\ndatabase=index\ndefault_md=sha256\n")
    command = ["openssl", "ca", "-config", "crl.conf", "-cert", ca.cert, "-keyfile", ca.key]
    for identity in revoked:
        run(*command, "-revoke", identity.cert, cwd=ca.folder)
    return run(*command, "-gencrl", "-crldays", "1", cwd=ca.folder).stdout


def test_clients_are_filtered_by_host_name_and_revocation(cluster, tmp_path):
    ca, node, crl, bundle = Authority(tmp_path), Member(cluster, "a"), tmp_path / "crl", tmp_path / "bundle"
    listed, unlisted = (Authority(tmp_path, name, parent=ca) for name in ("listed", "unlisted"))
    good, lost = ca.issue("good", "DNS:*.apps.test"), ca.issue("lost", "IP:127.0.0.9")
    below, hidden = listed.issue("below", "IP:127.0.0.9"), unlisted.issue("hidden", "IP:127.0.0.9")
    Path(hidden.cert).write_text(Path(hidden.cert).read_text() + Path(unlisted.cert).read_text())
    rsa = Authority(tmp_path, "rsa")
    rsa._create("rsa", "/CN=rsa", ["rsa:2048", *PSS])
    pss = rsa.issue("pss", "IP:127.0.0.9", key_type=[*P256, *PSS, "-sha384"])
    bundle.write_text("".join(Path(each.cert).read_text() for each in (ca, listed, rsa)))
    node.settings |= {"trusted-ca-file": bundle, "client-cert-allowed-hostname": "web.apps.test,127.0.0.9"}
    node.settings["client-crl-file"] = crl
    run("openssl", "crl", "-outform", "DER", "-out", crl, input=revocations(ca, unlisted))
    der = crl.read_bytes()
    # The entries follow the last time; with another tag, they must not count as absent.
    hiding = der.replace(b"Z\x30", b"Z\x31", 1)
    for damaged in (Path(ca.cert).read_bytes(), der[:2], der[:-1], der + der, hiding):
        crl.write_bytes(damaged)
        assert "not a complete certificate revocation list" in run(*node.command, check=False).stderr
    crl.write_bytes(der)
    node.start()
    assert not any(map(node.accepts, (ca.issue("web.apps.test"), hidden, None)))
    assert "kvs" not in node.call("kv/range", good, key="YQ==")
    assert all(map(node.accepts, (good, lost, below, pss)))
    node.logs("names no allowed host")

    with node.connect(lost) as revoked, node.connect(good) as kept:
        revoked.request("GET", "/version")
        crl.write_text(revocations(listed) + revocations(ca, lost, listed) + revocations(rsa, pss))
        node.process.send_signal(signal.SIGHUP)
        with pytest.raises(ConnectionError):
            revoked.read_until(lambda: False)
        assert kept.request("GET", "/version").body
    crl.write_text("")
    node.process.send_signal(signal.SIGHUP)
    node.logs("the previous files stay in use")
    assert [node.accepts(each) for each in (good, lost, below, pss)] == [True, False, False, False]


def test_every_common_name_must_be_allowed(cluster, tmp_path):
    ca, node = Authority(tmp_path), Member(cluster, "a")
    node.settings |= {"trusted-ca-file": ca.cert, "client-cert-allowed-cn": "app"}
    node.start()
    subjects = ("/CN=app", "/CN=root/CN=app", "/CN=app/CN=root", "/O=app")
    assert [each for each in subjects if node.accepts(ca.issue("client", subject=each))] == ["/CN=app"]


def test_peers_are_filtered_by_common_name_and_revocation(cluster, tmp_path):
    ca, crl = Authority(tmp_path), tmp_path / "crl"
    first, second, third = nodes = [Member(cluster, name) for name in "abc"]
    for node in nodes:
        node.identity = cert, key = ca.issue(node.name, LOOPBACK)
        node.settings |= {"peer-cert-file": cert, "peer-key-file": key, "peer-trusted-ca-file": ca.cert}
        node.settings["initial-cluster"] = ",".join(f"{each.name}=https://{each.peer}" for each in nodes)
    dialling = ca.issue("dialling", "DNS:elsewhere.test")
    second.settings |= {"peer-client-cert-file": dialling.cert, "peer-client-key-file": dialling.key}
    crl.write_text(revocations(ca))
    first.settings |= {"peer-crl-file": crl, "peer-skip-client-san-verification": "true"}
    for node in (first, second):
        node.settings["peer-cert-allowed-cn"] = "a,b,dialling"
    third.start(wait=False)
    start(first, second)
    first.logs("common name 'c' is not allowed")
    assert wait_until(lambda: [third.metric("etcd_server_has_leader")], ignore=(OSError, KeyError)) == [0]

    crl.write_text(revocations(ca, second.identity, dialling))
    first.process.send_signal(signal.SIGHUP)
    first.logs("'CN=dialling' is revoked")
    wait_until(lambda: first.metric("etcd_server_has_leader") == 0, "the quorum to be lost")


def test_a_jwt_lifetime_is_not_extended_by_use(cluster):
    node = Member(cluster, "a")
    node.settings["auth-token"] = "jwt,pub-key=unread,priv-key=unread,sign-method=RS256,ttl=2s"
    node.start()
    with EtcdClient(node.etcd, node.own_cert) as client:
        client.auth.UserAdd(rpc.AuthUserAddRequest(name="root", password="p"))
        client.auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user="root", role="root"))
        client.auth.AuthEnable(rpc.AuthEnableRequest())
        wait_until(lambda: client.login("root", "p") and client.put(b"k", b"v"), ignore=grpc.RpcError)
        with pytest.raises(grpc.RpcError, match="invalid auth token"):
            wait_until(lambda: client.get(b"absent"), "the token to expire")


class NameServer(socketserver.BaseRequestHandler):
    """Answers one SRV name with the server's `ports` on localhost, in a different order each time."""

    def handle(self):
        query, connection = self.request
        question = query[12 : query.index(0, 12) + 5]
        self.server.ports.reverse()
        ports = self.server.ports if question.startswith(b"\x15_etcd-server-ssl-blue\4_tcp\4test\0") else []
        records = [
            struct.pack(">3HI4H", 0xC00C, 33, 1, 0, 17, 0, 0, port) + b"\x09localhost\0" for port in ports
        ]
        head = query[:2] + struct.pack(">5H", 0x8580, 1, len(records), 0, 0)
        connection.sendto(head + question + b"".join(records), self.client_address)


@pytest.fixture
def dns(tmp_path):
    """A name server on loopback, with a `wrapper` that makes it a command's only one."""
    host = "127.53.{}.{}".format(*divmod(free_port(), 256))
    (tmp_path / "resolv.conf").write_text(f"nameserver {host}\n")
    script = 'mount --bind "$0" /etc/resolv.conf && exec "$@"'
    wrapper = ["unshare", "--mount", "sh", "-c", script, tmp_path / "resolv.conf"]
    if run(*wrapper, "true", check=False).returncode:
        pytest.skip("replacing the resolver's configuration needs root")
    with socketserver.UDPServer((host, 53), NameServer) as server:
        server.wrapper, server.ports = wrapper, []
        threading.Thread(target=server.serve_forever, args=[0.05]).start()
        yield server
        server.shutdown()


def test_self_signed_members_are_discovered_once(cluster, dns):
    first, second, third = nodes = [Member(cluster, name) for name in "abc"]
    for node in nodes:
        node.wrapper = dns.wrapper
        node.settings |= {"discovery-srv": "test", "discovery-srv-name": "blue"}
    assert "it has no SRV records" in run(*first.command, check=False).stderr
    dns.ports = [first.ports["peer"], second.ports["peer"]]
    assert "resolve to this node" in run(*third.command, check=False).stderr
    start(first, second)
    first.logs("anyone can act as a node")

    wait_until(lambda: "member" in first.call("cluster/member/add", peerURLs=[f"https://{third.peer}"]))
    dns.ports.append(third.ports["peer"])
    third.settings["initial-cluster-state"] = "existing"
    third.start()

    def members():
        return {each.get("name"): each["ID"] for each in first.call("cluster/member/list")["members"]}

    wait_until(lambda: set(members()) == set("abc"), "the members to report their names")
    before, dns.ports = (members(), first.own_cert.read_text()), []
    first.restart()
    assert (members(), first.own_cert.read_text()) == before
    assert first.own_cert.with_name("key.pem").stat().st_mode & 0o077 == 0
