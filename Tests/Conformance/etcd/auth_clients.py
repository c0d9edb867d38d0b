"""Python's clients log in with a user and a password, and then see what they see without.

etcd3 sends its token over TLS only.
"""

import http.client
import threading
from concurrent.futures import ThreadPoolExecutor

import observed
import python_client
from asyncio_clients import CLIENTS, exercise
from cluster import Cluster, etcd_binary, wait_until
from gateway import A, ask, b64, etcd3gw
from tls import make_certificate, run

ROOT, READER = ("root", "sécret"), ("reader", "r")

# A user's request to the JSON gateway, as whom, and the header that names him.
USERS = {"nobody": None, "garbage": "x", "root": ROOT, "reader": READER}
CALLS = [
    ("kv/range", {"key": A}), ("kv/range", {"key": b64("b")}), ("kv/put", {"key": A}),
    ("auth/status", {}), ("auth/user/list", {}), ("auth/user/get", {"name": "reader"}),
    ("auth/user/add", {"name": "cn", "options": {"no_password": True}}),
    ("auth/user/add", {"name": "cn"}), ("auth/user/changepw", {"name": "cn", "password": "x"}),
    ("auth/user/grant", {"user": "cn", "role": "reading"}),
    ("auth/user/revoke", {"name": "cn", "role": "reading"}), ("auth/user/delete", {"name": "cn"}),
    ("auth/role/add", {"name": "new"}), ("auth/role/list", {}), ("auth/role/get", {"role": "reading"}),
    ("auth/role/grant", {"name": "new", "perm": {"permType": "READWRITE", "key": A,
                                                 "range_end": b64("b")}}),
    ("auth/role/get", {"role": "new"}),
    ("auth/role/revoke", {"role": "new", "key": A, "range_end": b64("b")}),
    ("auth/role/delete", {"role": "new"}), ("auth/enable", {}),
]


def enable(cluster, *flags):
    """By etcdctl, which gives root its role; and a user who may read one key."""
    scheme = "https" if flags else "http"
    ctl = [etcd_binary("etcdctl"), "--endpoints", f"{scheme}://{cluster.endpoints[0]}", *flags]
    for command in (
        ("user", "add", ":".join(ROOT)), ("user", "add", ":".join(READER)), ("role", "add", "reading"),
        ("role", "grant-permission", "reading", "read", "a"),
        ("user", "grant-role", "reader", "reading"), ("auth", "enable"),
    ):
        done = run([*ctl, *command])
        if done.returncode:
            raise RuntimeError(f"{command}: {done.stderr}")


def through_gateway(cluster):
    """What each user is told, and whether a token was given to whom."""
    connection = http.client.HTTPConnection(cluster.nodes[0].etcd, timeout=10)
    seen = []
    for user, login in USERS.items():
        headers = {} if login is None else {"Authorization": login}
        if isinstance(login, tuple):
            body = {"name": login[0], "password": login[1]}
            status, (answer,) = ask(connection, "auth/authenticate", body)
            headers = {"Authorization": answer.pop("token")}
            seen.append((f"{user} logs in", (status, answer)))
        for path, body in CALLS:
            seen.append((f"{user}: {path} {body}", ask(connection, path, body, **headers)))
    for body in ({"name": "root", "password": "x"}, {"name": "x"}, {}):
        seen.append((f"log in by {body}", ask(connection, "auth/authenticate", body)))
    connection.close()
    return seen


def in_plain_text(cluster):
    """What everybody saw, by client."""
    enable(cluster)
    seen = {"the gateway": through_gateway(cluster)}
    for name, program in CLIENTS.items():
        seen[name] = exercise(program, cluster, *ROOT)
    seen["etcd3gw"] = [("its output", etcd3gw(cluster, *ROOT))]
    return seen


class WithCertificates(Cluster):
    """One node whose clients come by TLS."""

    def __init__(self, system):
        super().__init__(system)
        make_certificate(self.folder)
        self.authority = str(self.folder / "server.pem")
        node = self.nodes[0]
        if system == "etcd":
            plain = f"http://{node.etcd}"
            node.command = [plain.replace("http", "https") if word == plain else word
                            for word in node.command]
        node.command += ["--cert-file", self.authority, "--key-file", str(self.folder / "server.key")]

    def wait_ready(self, nodes, seconds=60):
        ctl = [etcd_binary("etcdctl"), "--endpoints", f"https://{nodes[0].etcd}", "--cacert",
               self.authority, "--command-timeout", "2s", "get", "a"]
        if not wait_until(lambda: run(ctl).returncode == 0, seconds):
            raise RuntimeError(nodes[0].log[-2000:])


def by_tls(system):
    """What etcd3 sees, but for its Hash, which takes no token along."""
    parts = [part for part in python_client.PARTS if part is not python_client.upkeep]
    with WithCertificates(system) as cluster:
        enable(cluster, "--cacert", cluster.authority)
        return python_client.exercise(
            cluster, parts, ca_cert=cluster.authority, user=ROOT[0], password=ROOT[1])


def compare(checks, system):
    threading.excepthook = python_client.quiet
    with Cluster(system) as ours, Cluster("etcd") as theirs, ThreadPoolExecutor(2) as at_once:
        mine, other = at_once.map(in_plain_text, (ours, theirs))
    for name, seen in other.items():
        observed.compare(checks, f"{name} as a user", mine[name], seen)
    observed.compare(checks, "etcd3 as a user by TLS", by_tls(system), by_tls("etcd"))
