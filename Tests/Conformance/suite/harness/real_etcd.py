"""A real etcd on loopback, sample data for it, and a description of a keyspace for comparisons."""

import hashlib
import random

import grpc

from ports import free_port

from .cluster import PASSWORD, USER
from .etcd import EtcdClient, etcd_program, rpc
from .system import Process, run, wait_until

ALICE_PASSWORD = "pässword of alice"
EVERYTHING = {"key": b"\0", "range_end": b"\0"}


class RealEtcd(Process):
    """One member. With a Martlet `node`, it serves that node's etcd port with its certificates."""

    def __init__(self, folder, node=None, program=None):
        self.data = folder / "etcd-data"
        self._program = program or etcd_program("etcd")
        cluster = node and node.cluster
        self._tls = (cluster.ca.cert, cluster.client_identity) if node else ()
        self.address = node.etcd if node else f"127.0.0.1:{free_port()}"
        self.url = f"{'https' if node else 'http'}://{self.address}"
        peer = f"http://127.0.0.1:{free_port()}"
        flags = {
            "data-dir": self.data,
            "listen-client-urls": self.url,
            "advertise-client-urls": self.url,
            "listen-peer-urls": peer,
            "initial-advertise-peer-urls": peer,
            "initial-cluster": f"default={peer}",
            "heartbeat-interval": 20,
            "election-timeout": 200,
        }
        if node:
            flags |= {"cert-file": node.identity.cert, "key-file": node.identity.key}
            flags |= {"trusted-ca-file": cluster.ca.cert, "client-cert-auth": "true"}
        super().__init__([self._program, *(f"--{k}={v}" for k, v in flags.items())], folder / "etcd.log")

    def client(self):
        client = EtcdClient(self.address, *self._tls)
        wait_until(lambda: client.kv.Range(rpc.RangeRequest(key=b"a")), "etcd", ignore=grpc.RpcError)
        return client

    def etcdctl(self, *words, **options):
        flags = ["--endpoints", self.url, "--dial-timeout=30s", "--command-timeout=30s"]
        if self._tls:
            ca, identity = self._tls
            flags += ["--cacert", ca, "--cert", identity.cert, "--key", identity.key]
        return run(etcd_program("etcdctl"), *flags, *words, **options)

    def enable_authentication(self):
        self.etcdctl("user", "add", f"{USER}:{PASSWORD}")
        self.etcdctl("user", "grant-role", USER, "root")
        self.etcdctl("auth", "enable")

    def populate_and_save(self, path, large_bytes):
        """Write a history with branch and overflow pages, save it, and return its description."""
        with self.client() as client:
            _write_history(client, large_bytes)
            self.etcdctl("role", "add", "reader")
            self.etcdctl("role", "grant-permission", "reader", "read", "key/1", "--prefix")
            self.etcdctl("role", "grant-permission", "reader", "readwrite", "alice")
            self.etcdctl("user", "add", f"alice:{ALICE_PASSWORD}")
            self.etcdctl("user", "grant-role", "alice", "reader")
            self.etcdctl("user", "add", "certified", "--no-password")
            self.enable_authentication()
            self.etcdctl("--user", f"{USER}:{PASSWORD}", "snapshot", "save", path)
            client.login(USER, PASSWORD)
            return describe(client)


def _write_history(client, large_bytes):
    choose = random.Random(1)
    leases = [0, 0] + [client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=3600 + n)).ID for n in range(3)]
    for step in range(120):
        puts = [
            rpc.PutRequest(key=b"key/%d" % n, value=b"%d" % step * (n % 9), lease=choose.choice(leases))
            for n in choose.sample(range(150), 4)
        ]
        client.kv.Txn(rpc.TxnRequest(success=[rpc.RequestOp(request_put=put) for put in puts]))
        if step % 7 == 0:
            key = b"key/%d" % choose.randrange(15)
            client.kv.DeleteRange(rpc.DeleteRangeRequest(key=key, range_end=key + b"5"))
        if step == 40:
            compacted = client.put(b"\0binary\xff", b"").header.revision
    for number in range(3):
        client.put(b"large/%d" % number, b"%d" % number * large_bytes)
    client.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=leases[-1]))
    client.kv.Compact(rpc.CompactionRequest(revision=compacted, physical=True))


def describe(client):
    """Everything that a migration keeps, as JSON values. The client must be an administrator's."""

    def digest(revision):
        found = client.kv.Range(rpc.RangeRequest(revision=revision, **EVERYTHING)).kvs
        return hashlib.sha256(b"".join(each.SerializeToString() for each in found)).hexdigest()

    def lease(number):
        found = client.lease.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=number, keys=True))
        return [found.grantedTTL, sorted(key.decode() for key in found.keys)]

    def permissions(role):
        found = client.auth.RoleGet(rpc.AuthRoleGetRequest(role=role)).perm
        return [[each.permType, each.key.decode(), each.range_end.decode()] for each in found]

    # The linearizable read makes the node catch up before it hashes.
    latest = client.kv.Range(rpc.RangeRequest(**EVERYTHING))
    revision = latest.header.revision
    hashed = client.maintenance.HashKV(rpc.HashKVRequest())
    revisions = range(max(hashed.compact_revision, 1), revision, 25)
    users = client.auth.UserList(rpc.AuthUserListRequest()).users
    return {
        "revision": revision,
        "keys": latest.count,
        "compacted": hashed.compact_revision,
        "hash": hashed.hash,
        "digests": [digest(each) for each in [*revisions, revision]],
        "leases": {str(n): lease(n) for n in sorted({each.lease for each in latest.kvs} - {0})},
        "users": {name: list(client.auth.UserGet(rpc.AuthUserGetRequest(name=name)).roles) for name in users},
        "roles": {name: permissions(name) for name in client.auth.RoleList(rpc.AuthRoleListRequest()).roles},
    }
