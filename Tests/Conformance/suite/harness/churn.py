"""Creates, uses and then deletes or abandons one of everything that a client can create."""

import os
from contextlib import closing

from . import bulk_clients as bulk
from .batches import batch, now
from .cluster import Cluster
from .etcd import rpc
from .system import wait_until

# What clients abandon expires within two minutes instead of days.
SETTINGS = {
    "group.initial.rebalance.delay.ms": 0,
    "log.retention.check.interval.ms": 10_000,
    "log.retention.ms": 60_000,
    "log.roll.ms": 30_000,
    "offsets.retention.check.interval.ms": 10_000,
    "offsets.retention.minutes": 1,
    "producer.id.expiration.ms": 60_000,
    "transaction.remove.expired.transaction.cleanup.interval.ms": 10_000,
    "transactional.id.expiration.ms": 60_000,
}
LASTING_TOPIC = "lasting"


class Churn:
    """Each round has names and connections of its own, so that nothing is freed by being reused."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        # Large batches make the journal reach its full length early.
        self._records = batch([(now(), None, os.urandom(128 << 10))])
        self._client = cluster.etcd()
        settings = [f"{name}={value}" for name, value in SETTINGS.items()]
        wait_until(lambda: cluster.cli("cluster", "config", "set", *settings, "--yes"), ignore=AssertionError)
        with closing(bulk.BulkKafka(cluster)) as kafka:
            kafka.run([bulk.create_topic(LASTING_TOPIC, 1), bulk.find_coordinator("group")])

    def run_round(self, number: int) -> None:
        name, nodes = f"churn-{number}", self._cluster.nodes
        with (
            closing(bulk.BulkGRPC(nodes[number % len(nodes)])) as etcd,
            closing(bulk.BulkKafka(self._cluster)) as kafka,
        ):
            kafka.call(bulk.create_topic(name, 2))
            etcd.run([bulk.named("Keyspaces/CreateKeyspace", name)])
            for keyspace in ("default", name):
                self._use_keyspace(etcd, keyspace, name.encode(), lease=number + 1)
            self._use_topic(kafka, name)
            if number % 2:
                kafka.call(bulk.delete_group(name))
                etcd.run([bulk.etcd_call("Lease/LeaseRevoke", rpc.LeaseRevokeRequest(ID=number + 1))])
            kafka.call(bulk.delete_topic(name))
            etcd.run([bulk.named("Keyspaces/DropKeyspace", name)])
        if number % 100 == 99:
            revision = self._client.put(b"compacted", b"").header.revision
            self._client.kv.Compact(rpc.CompactionRequest(revision=revision))

    def _use_keyspace(self, etcd: bulk.BulkGRPC, keyspace: str, key: bytes, lease: int) -> None:
        watch = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=key))
        etcd.run([bulk.etcd_call("Lease/LeaseGrant", rpc.LeaseGrantRequest(ID=lease, TTL=60), keyspace)])
        etcd.run([bulk.etcd_call("Watch/Watch", watch, keyspace)], streaming=True)
        etcd.run(
            [bulk.etcd_call("KV/Put", rpc.PutRequest(key=key, value=bytes(4096), lease=lease), keyspace)]
        )

    def _use_topic(self, kafka: bulk.BulkKafka, name: str) -> None:
        first = bulk.first_batch(kafka.call(bulk.init_producer(name)))
        kafka.run(bulk.produce(name, partition, self._records) for partition in range(2))
        kafka.run(
            [
                bulk.produce(LASTING_TOPIC, 0, first),
                bulk.open_fetch_session(name),
                bulk.commit_offset(name, name),
                bulk.commit_offset(name, LASTING_TOPIC),
                bulk.join_group(f"{name}-abandoned", name),
            ]
        )
