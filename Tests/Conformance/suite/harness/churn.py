"""Creates, uses and then deletes or abandons one of everything that a client can create."""

import os
from contextlib import ExitStack, closing

from . import bulk_clients as bulk
from .batches import batch, now
from .cluster import Cluster
from .etcd import rpc
from .system import wait_until

# What clients abandon expires within minutes instead of days.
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
    "trash.retention.ms": 10_000,
}
LASTING_TOPIC = "lasting"
ROUNDS_AT_ONCE = 20


class Churn:
    """Each round has names and connections of its own, so that nothing is freed by being reused."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        # Large batches make the journal reach its full length early.
        self._records = batch([(now(), None, os.urandom(128 << 10))])
        self._client = cluster.etcd()
        settings = [f"{name}={value}" for name, value in SETTINGS.items()]
        command = ("cluster", "config", "set", *settings, "--accept=retention")
        wait_until(lambda: cluster.cli(*command), ignore=AssertionError)
        with closing(bulk.BulkKafka(cluster)) as kafka:
            kafka.run([bulk.create_topic(LASTING_TOPIC, 1), bulk.find_coordinator("group")])

    def run_rounds(self, numbers: range) -> None:
        """Run up to `ROUNDS_AT_ONCE` together. Every other one leaves its lease and group to expire."""
        names, nodes = {number + 1: f"churn-{number}" for number in numbers}, self._cluster.nodes
        tidy = list(names)[::2]
        with ExitStack() as stack:
            kafka = stack.enter_context(closing(bulk.BulkKafka(self._cluster)))
            clients = [stack.enter_context(closing(bulk.BulkGRPC(nodes[n % len(nodes)]))) for n in numbers]
            etcd = clients[0]
            kafka.run(bulk.create_topic(name, 2) for name in names.values())
            etcd.run(bulk.named("Keyspaces/CreateKeyspace", name) for name in names.values())
            self._use_keyspaces(clients, names)
            self._use_topics(kafka, list(names.values()))
            etcd.run(bulk.etcd_call("Lease/LeaseRevoke", rpc.LeaseRevokeRequest(ID=n)) for n in tidy)
            kafka.run(bulk.delete_group(names[n]) for n in tidy)
            kafka.run(map(bulk.delete_topic, names.values()))
            etcd.run(bulk.named("Keyspaces/DropKeyspace", name) for name in names.values())
        revision = self._client.put(b"compacted", b"").header.revision
        self._client.kv.Compact(rpc.CompactionRequest(revision=revision))

    def _use_keyspaces(self, clients: list[bulk.BulkGRPC], names: dict[int, str]) -> None:
        grants, puts, watches = [], [], []
        for lease, name in names.items():
            key = name.encode()
            for calls, method, request in (
                (grants, "Lease/LeaseGrant", rpc.LeaseGrantRequest(ID=lease, TTL=300)),
                (puts, "KV/Put", rpc.PutRequest(key=key, value=bytes(1024), lease=lease)),
                (watches, "Watch/Watch", rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=key))),
            ):
                calls += [bulk.etcd_call(method, request, keyspace) for keyspace in ("default", name)]
        clients[0].run(grants)
        clients[0].run(puts)
        for index, client in enumerate(clients):
            client.run(watches[index :: len(clients)], streaming=True)

    def _use_topics(self, kafka: bulk.BulkKafka, names: list[str]) -> None:
        producers = kafka.run(map(bulk.init_producer, names))
        kafka.run(bulk.produce(LASTING_TOPIC, 0, bulk.first_batch(each)) for each in producers)
        kafka.run(bulk.produce(name, partition, self._records) for name in names for partition in range(2))
        kafka.run(map(bulk.open_fetch_session, names))
        kafka.run(bulk.commit_offset(name, topic) for name in names for topic in (name, LASTING_TOPIC))
        kafka.run(bulk.join_group(f"{name}-abandoned", name) for name in names)
