"""A secured, encrypted cluster with its stores, and what an operator can do to its machines."""

import json
import os
import shutil

import grpc
from confluent_kafka import KafkaException

from .. import cache
from ..admin import AdminAPI, APIError
from ..cluster import USER
from ..system import run, wait_until

TRANSIENT = (APIError, KafkaException, grpc.RpcError, OSError)


def retry(call, *arguments, **options):
    """Repeat an idempotent request while its group elects a leader."""
    return wait_until(lambda: [call(*arguments, **options)], repr(arguments)[:200], ignore=TRANSIENT)[0]


def qualified(resource):
    """A topic's or keyspace's name as a cluster admin types it."""
    tenant, _, name = resource
    return name if tenant == "default" else f"{tenant}/{name}"


class Site:
    """Starts a stopped, secured `cluster`. Its stores and key files outlive the nodes' disks."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.object_store, self.backup_store = cluster.folder / "objects", cluster.folder / "backups"
        self.object_store.mkdir()
        self.backup_store.mkdir()
        self.key = cluster.folder / "wrapping.key"
        self.key.write_text(os.urandom(32).hex())
        self.old_keys = []
        for node in cluster.nodes:
            node.flags += ["--object-store", self.object_store, "--backup-store", self.backup_store]
            node.flags += ["--encryption-key-file", self.key]
        self.tenants = cache.with_cache(cluster)
        self._accounts = {"default": self.tenants.admin}

    def account(self, tenant="default"):
        """The tenant's admin. It has a certificate, which stays valid when the cluster is rebuilt."""
        if tenant not in self._accounts:
            self._accounts[tenant] = self.tenants.certificate(f"{tenant}/admin")
        return self._accounts[tenant]

    def api(self, tenant="default"):
        return AdminAPI.of(self.account(tenant))

    def admin(self, *words, tenant="default", **options):
        """Run a command that uses the admin API."""
        return self.account(tenant).cli(*words, role="http", node=self.cluster.running[0], **options)

    def offline(self, *words):
        """Run a command that needs no cluster, and return its output."""
        return run(self.cluster.binary, *words).stdout

    def backup_ids(self):
        listed = self.offline("backup", "list", "--object-store", self.backup_store, "-o", "json")
        return {backup["id"] for backup in json.loads(listed)}

    def start(self, nodes, *flags):
        """Start `nodes`, with `flags` for this start only."""
        for node in nodes:
            usual, node.flags = node.flags, [*node.flags, *flags]
            node.start(wait=False)
            node.flags = usual
        for node in self.cluster.running:
            node.wait_ready()

    def kill(self):
        """Kill the running nodes, and return them."""
        nodes = self.cluster.running
        for node in nodes:
            node.kill()
        return nodes

    def rebuild(self, *flags):
        """Start all nodes with empty disks, under the same names and addresses."""
        self.kill()
        for node in self.cluster.nodes:
            shutil.rmtree(node.data)
        self.start(self.cluster.nodes, *flags)
        secure = ("cluster", "secure", "--admin", USER)
        wait_until(lambda: self.account().cli(*secure), "required authentication", ignore=AssertionError)
        self.tenants.sync()

    def snapshot_disks(self):
        nodes = self.kill()
        for node in nodes:
            run("cp", "-a", node.data, node.folder / "snapshot")
        self.start(nodes)

    def roll_back_disks(self):
        nodes = self.kill()
        for node in nodes:
            shutil.rmtree(node.data)
            (node.folder / "snapshot").rename(node.data)
        self.start(nodes)

    def rotate_keys(self):
        """Rotate every node's data key and the wrapping key, and restart."""
        new = self.key.with_name("new.key")
        new.write_text(os.urandom(32).hex())
        for node in self.cluster.running:
            keyring = ["--data-dir", node.data, "--encryption-key-file", self.key]
            self.offline("encryption", "rotate", *keyring)
            self.offline("encryption", "rewrap", *keyring, "--new-key-file", new)
        self.old_keys.append(shutil.copy(self.key, self.key.with_name(f"old-{os.urandom(4).hex()}.key")))
        new.replace(self.key)
        self.start(self.kill())

    def rewrap_backups(self):
        """Wrap all backups with the current key, and discard the old ones."""
        while self.old_keys:
            keys = ["--encryption-key-file", self.old_keys.pop(), "--new-key-file", self.key]
            self.offline("backup", "rewrap", "--object-store", self.backup_store, *keys)
