"""Concurrent clients of every protocol and service. They tolerate failed requests, and check no history."""

import http.client
import itertools
import os
import threading
import time
from collections import Counter
from contextlib import ExitStack, closing

from confluent_kafka import AcknowledgeType, Consumer, Producer

from . import cache, share
from .admin import AdminAPI, console_url
from .discovery import dig
from .etcd import rpc
from .gateway import b64, fetch
from .kafka import consume, produce
from .mirror import mirror_command
from .prometheus import scrape
from .schemas import Registry, avro
from .system import Process, wait_until
from .tiering import TIERED
from .workloads import CODECS
from .xds import ADSStream

TIMEOUT = 600
TOPICS = {
    "events": (3, {"retention.bytes": "1000000"}),
    "compacted": (2, {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0"}),
    "cold": (1, TIERED),
    "jobs": (1, {}),
}


def _retry(call, *arguments, **options):
    wait_until(lambda: [call(*arguments, **options)], str(arguments), TIMEOUT, Exception, 1)


def _create(api, collection, **body):
    assert (status := api.status("POST", collection, body)) in (200, 409), (body, status)


class MixedLoad(ExitStack):
    """Each `_step_` method runs repeatedly in a thread of its own, with the next node and a new number.

    The nodes need the listeners of `with_cache`, the ports `dns` and `xds`, stores for objects and backups,
    and must trust the tokens of `key`.
    """

    def __init__(self, tenants, key):
        super().__init__()
        self._tenants, self._cluster = tenants, tenants.cluster
        self._admin = tenants.certificate("load/admin")
        self._bearer = "Bearer " + key.token("admin", "load", 86_400)
        self._steps = [name.removeprefix("_step_") for name in dir(self) if name.startswith("_step_")]
        self._successes, self._errors = Counter(), {}
        self._stopping = threading.Event()

    def start(self):
        api = AdminAPI.of(self._admin)
        for tenant in ("load", "copy"):
            _retry(_create, AdminAPI.of(self._tenants.admin), "tenants", name=tenant, admins=["admin"])
        self._user = self._tenants.create_user("load/admin")
        for name, (partitions, settings) in TOPICS.items():
            _retry(_create, api, "topics", name=name, partitions=partitions, settings=settings)
        _retry(_create, api, "keyspaces", name="backing")
        _retry(api.put, "cache/prefix", {"mode": "write-through", "keyspace": "backing"}, prefix="through:")
        _retry(
            api.put,
            "cache/prefix",
            {"mode": "write-back", "keyspace": "backing", "delay_ms": 100},
            prefix="back:",
        )
        _retry(api.put, "services/web/policy", {"dns": True})
        settings = {"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "events"}
        _retry(share.configure, self._admin, "workers", settings)
        sides = {"source": self._admin, "target": self._tenants.certificate("copy/admin")}
        command = mirror_command("run", "--topics", "compacted", "--keyspaces", "backing", **sides)
        self._mirror = self.enter_context(Process(command, self._cluster.folder / "mirror.log"))
        self.callback(self._stopping.set)
        for index, step in enumerate(self._steps):
            threading.Thread(target=self._repeat, args=(step, index), daemon=True).start()

    def _repeat(self, step, first):
        for number in itertools.count(first):
            start = time.monotonic()
            try:
                getattr(self, f"_step_{step}")(self._cluster.nodes[number % len(self._cluster.nodes)], number)
                self._successes[step] += 1
            except Exception as error:
                self._errors[step] = error
            # The slower the nodes, the longer the pause.
            if self._stopping.wait(min(5, 0.2 + time.monotonic() - start)):
                return

    def wait_for_round(self, phase, ready=None):
        """Wait until the node `ready` is, and then until every step but the backup has succeeded again."""

        def wait(condition):
            def is_done():
                assert self._cluster.running == self._cluster.nodes, f"a node exited {phase}"
                assert self._mirror.poll() is None, self._mirror.log[-3000:]
                return condition()

            wait_until(is_done, f"progress {phase}", TIMEOUT, (OSError, http.client.HTTPException), 0.5)

        wait(lambda: not ready or ready.get("/readyz")[0] == 200)
        before = self._successes.copy()

        def stalled():
            return {
                step: self._errors.get(step) for step in self._steps if self._successes[step] == before[step]
            }

        try:
            # Under this load, instrumented nodes may be too slow for a backup's consistent cut.
            wait(lambda: stalled().keys() <= {"backup"})
        finally:
            print(f"{phase}: completed {dict(self._successes)}, stalled {stalled()}", flush=True)

    def _step_keys(self, node, number):
        with self._admin.etcd(node) as etcd:
            lease = etcd.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=30)).ID
            revision = etcd.put(b"watched", b"", lease=lease).header.revision
            watch = rpc.WatchCreateRequest(key=b"k", range_end=b"l", start_revision=revision)
            events = etcd.watch.Watch(iter([rpc.WatchRequest(create_request=watch)]))
            next(events)
            for index in range(10):
                put = rpc.RequestOp(request_put=rpc.PutRequest(key=b"k%d" % index, value=bytes(number)))
                etcd.kv.Txn(rpc.TxnRequest(success=[put]))
                etcd.prefix(b"k")
            assert next(events).events
            next(etcd.lease.LeaseKeepAlive(iter([rpc.LeaseKeepAliveRequest(ID=lease)])))
            etcd.kv.Compact(rpc.CompactionRequest(revision=revision))
            list(etcd.maintenance.Snapshot(rpc.SnapshotRequest()))

    def _step_locks(self, node, number):
        with self._admin.etcd(node) as etcd:
            lease = etcd.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=30)).ID
            for path in ("/v3/lock/lock", "/v3/election/campaign"):
                response = fetch(
                    node, path, {"name": b64(path), "lease": lease}, {"Authorization": self._bearer}
                )
                assert response[0] == 200, response
            etcd.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease))

    _step_competing_locks = _step_locks

    def _step_produce(self, node, number):
        values = [os.urandom(20_000) for _ in range(20)]
        produce(self._admin, "events", values, {"compression.type": CODECS[number % len(CODECS)]})

    def _step_transactions(self, node, number):
        protocol = ("classic", "consumer")[number % 2]
        config = {"group.id": protocol, "group.protocol": protocol, "enable.auto.commit": False}
        producer = Producer(self._user.kafka_config({"transactional.id": "copier"}))
        producer.init_transactions(120)
        with closing(
            Consumer(self._admin.kafka_config(config | {"auto.offset.reset": "earliest"}))
        ) as consumer:
            consumer.subscribe(["events"])
            wait_until(lambda: consumer.consume(100, 1), "records", 120)
            for end in (producer.abort_transaction, producer.commit_transaction):
                producer.begin_transaction()
                for key in range(10):
                    producer.produce("compacted", bytes(5000), str(key))
                positions = consumer.position(consumer.assignment())
                producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata(), 120)
                end(120)

    def _step_tiering(self, node, number):
        produce(self._admin, "cold", [bytes(10_000)])
        assert consume(self._admin, "cold")

    def _step_queue(self, node, number):
        decisions = {str(each).encode(): each for each in AcknowledgeType}
        produce(self._admin, "jobs", decisions)
        with closing(share.share_consumer(self._admin, "workers", "jobs")) as consumer:
            share.take(consumer, len(decisions), decisions.get)

    def _step_cache(self, node, number):
        with cache.client(self._admin, node) as client:
            pipeline = client.pipeline(transaction=False)
            for key in map("".join, itertools.product(("", "through:", "back:"), "abcd")):
                pipeline.set(key, number, ex=20).incr(key).get(key)
            pipeline.execute()
            client.keys("*")
            client.pipeline().sadd("set", number).zadd("ranks", {number: 1}).incr("through:a").execute()
            client.eval("return redis.call('rpush', KEYS[1], cjson.encode(ARGV))", 1, "list", number)

    def _step_schemas_and_flags(self, node, number):
        Registry(self._admin, node).register(f"subject-{number}", avro(f"Record{number}", item="string"))
        api = AdminAPI(console_url(node), self._cluster.ssl_context(), {"Authorization": self._bearer})
        flag = {"state": "ENABLED", "variants": {"v": number}, "defaultVariant": "v"}
        api.put("flag-sets/default", {"flags": {"f": flag}})
        assert (
            api.send("POST", "/ofrep/v1/evaluate/flags", "{}", {"Content-Type": "application/json"})[0] == 200
        )

    def _step_discovery(self, node, number):
        api = AdminAPI.of(self._admin, node)
        with ADSStream(self._user, node, authorization=self._bearer) as stream:
            stream.subscribe("cluster")
            api.put(
                f"services/web/instances/i{number}",
                {"address": "127.0.0.1", "port": 1000 + number, "ttl_seconds": 30},
            )
            stream.next()
            assert dig(node, "web.load").answer
            api.post("services/web/certificate", None)

    def _step_administration(self, node, number):
        api = AdminAPI.of(self._admin, node)
        for collection in ("topics", "keyspaces"):
            api.post(collection, {"name": f"brief-{number}"})
            api.delete(f"{collection}/brief-{number}")
        rule = {"user": "bob", "operation": "read", "resource_type": "topic", "resource_name": f"t{number}"}
        api.patch("acls", {"add": [rule]})

    def _step_monitoring(self, node, number):
        scrape(self._tenants.admin, node)
        for path in ("cluster", "groups", "diagnostics", "traffic", "audit"):
            AdminAPI.of(self._tenants.admin, node).get(path)

    def _step_query(self, node, number):
        sql = "SELECT max(time), sum(e.value ->> 0) FROM jobs, json_each('[[1]]') e"
        AdminAPI.of(self._user, node).post("query", {"sql": sql})

    def _step_backup(self, node, number):
        self._tenants.admin.cli("backup", "create", role="http", node=node, timeout=TIMEOUT)
