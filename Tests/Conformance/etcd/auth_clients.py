"""Python's clients log in with a user and a password, and then see what they see without.

etcd3 sends its token over TLS only.
"""

import http.client
import threading
from concurrent.futures import ThreadPoolExecutor

import observed
import python_client
from asyncio_clients import CLIENTS, exercise
from harness import etcd_program
from harness.scenarios import eventually, launch, new_cluster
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
    ctl = [etcd_program("etcdctl"), "--endpoints", f"{scheme}://{cluster.etcd_addresses[0]}", *flags]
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


def with_certificates(system):
    """One node whose clients come by TLS."""
    cluster = new_cluster(system)
    make_certificate(cluster.folder)
    cluster.authority = str(cluster.folder / "server.pem")
    node = cluster.nodes[0]
    url = f"https://{node.etcd}"
    if system == "etcd":
        node.flags += ["--listen-client-urls", url, "--advertise-client-urls", url]
    node.flags += ["--cert-file", cluster.authority, "--key-file", str(cluster.folder / "server.key")]
    node.start(wait=False)
    ctl = [etcd_program("etcdctl"), "--endpoints", url, "--cacert", cluster.authority,
           "--command-timeout", "2s", "get", "a"]
    if not eventually(lambda: run(ctl).returncode == 0, 60):
        raise RuntimeError(node.log[-2000:])
    return cluster


def by_tls(system):
    """What etcd3 sees, but for its Hash, which takes no token along."""
    parts = [part for part in python_client.PARTS if part is not python_client.upkeep]
    with with_certificates(system) as cluster:
        enable(cluster, "--cacert", cluster.authority)
        return python_client.exercise(
            cluster, parts, ca_cert=cluster.authority, user=ROOT[0], password=ROOT[1])


def compare(checks, system):
    threading.excepthook = python_client.quiet
    with launch(system) as ours, launch("etcd") as theirs, ThreadPoolExecutor(2) as at_once:
        mine, other = at_once.map(in_plain_text, (ours, theirs))
    for name, seen in other.items():
        observed.compare(checks, f"{name} as a user", mine[name], seen)
    observed.compare(checks, "etcd3 as a user by TLS", by_tls(system), by_tls("etcd"))
