"""Each limit is reached with each kind of data, and left with ordinary commands and without a restart."""

import json
import os
import re
import time
from contextlib import suppress
from functools import partial

import grpc
import pytest
import redis
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient

from exhaust_ports import POLICY_VIOLATION, commit_offset, settled
from harness import create_topic, produce, rpc, wait_until
from harness.admin import APIError
from harness.durable import api_of, cache_of, set_durable, start_open
from harness.kafka import consume, delete_records
from harness.mirror import Operator
from test_cache_backed import back
from test_key_memory import MIB, NO_SPACE
from test_key_memory import fill as fill_memory
from test_mirror_revisions import sides
from test_view_memory import FLAG

QUOTA = 512 << 10
LIMITS = {
    "memory": ["--memory", "128MiB"],
    "keyspace": ["--quota-backend-bytes", str(QUOTA)],
    "tenant": [],
}
REFUSALS = (grpc.RpcError, redis.ResponseError, APIError, KafkaException)
ALL_KEYS = {"key": b"k", "range_end": b"l"}
long = pytest.mark.long


def names(batch, count=32, size=1_000):
    """Long names, because those stay in memory and in tombstones."""
    return [f"k{batch}-{number}-".ljust(size, "x") for number in range(count)]


class Keys:
    limits = ("memory", "keyspace", "tenant")
    refusal = NO_SPACE

    # What an operator compacts once the data is deleted.
    compacted = "data"

    def __init__(self, cluster):
        self.cluster, self.etcd, self.api = cluster, cluster.etcd(keyspace="data"), api_of(cluster)

    def write(self, batch, lease=0):
        puts = [rpc.PutRequest(key=name.encode(), lease=lease) for name in names(batch)]
        self.etcd.kv.Txn(rpc.TxnRequest(success=[rpc.RequestOp(request_put=put) for put in puts]))

    def read(self):
        return self.etcd.prefix(b"k0-")

    def delete(self, batches):
        self.etcd.kv.DeleteRange(rpc.DeleteRangeRequest(**ALL_KEYS))


class LeasedKeys(Keys):
    def __init__(self, cluster):
        super().__init__(cluster)
        self.lease = None

    def write(self, batch):
        self.lease = self.lease or self.etcd.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=10)).ID
        list(self.etcd.lease.LeaseKeepAlive(iter([rpc.LeaseKeepAliveRequest(ID=self.lease)])))
        super().write(batch, self.lease)

    def delete(self, batches):
        wait_until(lambda: not self.read(), "the expiry")
        self.lease = None


class Leases(Keys):
    compacted = None

    def write(self, batch):
        for number in range(100):
            self.etcd.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=3600, ID=1 + 100 * batch + number))

    def read(self):
        return self.etcd.lease.LeaseLeases(rpc.LeaseLeasesRequest()).leases

    def delete(self, batches):
        for lease in self.read():
            self.etcd.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease.ID))


ADD = {
    "string": lambda cache, key, name: cache.set(key, name),
    "hash": lambda cache, key, name: cache.hset(key, name, 1),
    "list": lambda cache, key, name: cache.rpush(key, name),
    "set": lambda cache, key, name: cache.sadd(key, name),
    "zset": lambda cache, key, name: cache.zadd(key, {name: 1}),
    "stream": lambda cache, key, name: cache.xadd(key, {"field": name}),
}


class Durable(Keys):
    limits = ("memory", "tenant")
    refusal, compacted = "OutOfMemoryError", None

    def __init__(self, cluster, type):
        super().__init__(cluster)
        self.cache, self.type = cache_of(cluster.nodes[0]), type
        self.set_prefix()

    def set_prefix(self):
        set_durable(self.cluster, "k", 1)

    def write(self, batch):
        pipeline = self.cache.pipeline()
        for key in names(batch):
            ADD[self.type](pipeline, key, "element")
        pipeline.execute()

    def read(self):
        return self.cache.type(names(0)[0]) == self.type.encode()

    def delete(self, batches):
        """Half of the keys expire."""
        for batch in batches:
            keys = names(batch)
            self.cache.delete(*keys[:16])
            for key in keys[16:]:
                self.cache.pexpire(key, 50)


class Backed(Durable):
    limits = Keys.limits
    refusal, compacted = f"OutOfMemoryError|{NO_SPACE}", "data"

    def set_prefix(self):
        back(self.cluster, "k", keyspace="data")

    def delete(self, batches):
        for batch in batches:
            self.cache.delete(*names(batch))


class Topic(Keys):
    limits = ("tenant",)
    refusal, compacted = "POLICY_VIOLATION", None

    def __init__(self, cluster):
        super().__init__(cluster)
        create_topic(cluster, "t")

    def write(self, batch):
        produce(self.cluster, "t", [os.urandom(100_000)])

    def read(self):
        return consume(self.cluster, "t")

    def delete(self, batches):
        delete_records(self.cluster, "t", 0, -1)


class Schemas(Keys):
    limits = Durable.limits
    refusal, compacted = "space|quota|memory", None

    def call(self, method, path, body=None):
        status, _, data = self.api.send(method, path, body, {"Content-Type": "application/json"})
        if status >= 300:
            raise APIError(status, json.loads(data))
        return data

    def write(self, batch):
        schema = {"type": "record", "name": f"r{batch}", "doc": "x" * 30_000, "fields": []}
        self.call("POST", f"/subjects/s{batch}/versions", json.dumps({"schema": json.dumps(schema)}))

    def read(self):
        return self.call("GET", "/subjects/s0/versions/1")

    def delete(self, batches):
        for batch in batches:
            self.call("DELETE", f"/subjects/s{batch}")
            self.call("DELETE", f"/subjects/s{batch}?permanent=true")


class Flags(Keys):
    limits = Durable.limits
    refusal, compacted = Schemas.refusal, None

    def write(self, batch):
        # A tenant's size is measured every few seconds, which must happen before it has 100 sets.
        if batch > 40:
            time.sleep(0.5)
        flag = FLAG | {"variants": {"on": "x" * 15_000, "off": ""}}
        self.api.put(f"flag-sets/s{batch}", {"flags": {"f": flag}})

    def read(self):
        return self.api.get("flag-sets/s0")

    def delete(self, batches):
        for batch in batches:
            self.api.delete(f"flag-sets/s{batch}")


class Services(Keys):
    limits = Durable.limits
    refusal, compacted = Schemas.refusal, "__martlet_services"

    def write(self, batch):
        labels = {f"label{number}": "x" * 256 for number in range(16)}
        body = {"address": "10.0.0.1", "port": 1 + batch, "ttl_seconds": 3600, "labels": labels}
        self.api.put(f"services/s/instances/i{batch}", body)

    def read(self):
        return self.api.get("services/s")["instances"]

    def delete(self, batches):
        for batch in batches:
            self.api.delete(f"services/s/instances/i{batch}")


KINDS = {
    "keys": Keys,
    "leased-keys": LeasedKeys,
    "leases": Leases,
    **{f"durable-{type}": partial(Durable, type=type) for type in ADD},
    "backed": partial(Backed, type="string"),
    "topic": Topic,
    "schemas": Schemas,
    "flags": Flags,
    "services": Services,
}
CASES = [
    pytest.param(limit, name, marks=[] if (limit, name) == ("keyspace", "keys") else [long])
    for name, kind in KINDS.items()
    for limit in getattr(kind, "func", kind).limits
]


def start(make_cluster, limit, *flags, size=1):
    cluster = start_open(make_cluster(size, start=False, flags=[*LIMITS[limit], *flags]))
    cluster.cli("keyspace", "create", "data")
    if limit == "tenant":
        api_of(cluster).patch("tenants/default/quotas", {"storage": QUOTA})
    return cluster


def add_ballast(cluster):
    """Leaves less than 1 MiB of the memory for keys."""
    api_of(cluster).post("keyspaces", {"name": "ballast"})
    fill_memory(cluster.etcd(keyspace="ballast"))


def fill(data):
    """Writes until that is refused for a stated reason, and returns the accepted batches."""
    with pytest.raises(REFUSALS) as refused:
        for batch in range(2_000):
            data.write(batch)
    assert re.search(data.refusal, f"{refused.typename} {refused.value}")
    return range(batch)


def clear_alarms(cluster):
    for keyspace in api_of(cluster).items("keyspaces"):
        if keyspace.get("alarms"):
            cluster.cli("alarm", "clear", "--keyspace", keyspace["name"])


@pytest.mark.parametrize(("limit", "kind"), CASES)
def test_a_full_state_can_be_left(make_cluster, limit, kind):
    cluster = start(make_cluster, limit)
    data = KINDS[kind](cluster)
    if limit == "memory":
        add_ballast(cluster)
    batches = fill(data)
    assert data.read()
    data.delete(batches)
    if data.compacted:
        cluster.cli("keyspace", "compact", data.compacted, "--yes")
    clear_alarms(cluster)
    for batch in batches[: min(len(batches) // 2 + 1, 4)]:
        wait_until(lambda batch=batch: data.write(batch) or True, "room", ignore=REFUSALS, timeout=40)
    assert data.read()


def watch_from(etcd, revision):
    request = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(**ALL_KEYS, start_revision=revision))
    responses = etcd.watch.Watch(iter([request]))
    assert next(responses).created
    return responses


@long
def test_no_watch_misses_a_freed_deletion_and_replicas_agree(make_cluster):
    cluster = start(make_cluster, "keyspace", size=3)
    status = cluster.etcd(keyspace="data").maintenance.Status
    leader = wait_until(lambda: status(rpc.StatusRequest()).leader, "a leader")
    follower, absent = (
        node
        for node in cluster.nodes
        if cluster.etcd(node).maintenance.Status(rpc.StatusRequest()).header.member_id != leader
    )
    data, etcd = Keys(cluster), cluster.etcd(follower, "data")

    def delete_and_compact():
        deleted = etcd.kv.DeleteRange(rpc.DeleteRangeRequest(**ALL_KEYS))
        etcd.kv.Compact(rpc.CompactionRequest(revision=deleted.header.revision, physical=True))
        return deleted.header.revision, deleted.deleted

    # With room to spare, the tombstones stay as in etcd.
    data.write(0)
    revision, count = delete_and_compact()
    assert len(next(watch_from(etcd, revision)).events) == count
    fill(data)
    absent.stop()
    live = watch_from(etcd, 0)
    revision, count = delete_and_compact()
    assert etcd.maintenance.Status(rpc.StatusRequest()).dbSize < 10_000
    assert len(next(live).events) == count
    late = next(watch_from(etcd, revision))
    assert late.canceled and late.compact_revision == revision + 1
    absent.start()
    clear_alarms(cluster)
    etcd.put(b"k", b"v")
    assert [event.kv.key for event in next(live).events] == [b"k"]
    clients = [cluster.etcd(node, "data") for node in cluster.nodes]
    wait_until(
        lambda: len({each.maintenance.Hash(rpc.HashRequest()).hash for each in clients}) == 1, "one hash"
    )


@long
@pytest.mark.parametrize("kind", [Schemas, Flags])
def test_a_service_has_no_keyspace_quota(make_cluster, kind):
    """Its deletions are transactions with puts, which the alarm would reject."""
    data, batches = kind(start(make_cluster, "keyspace")), range(25)
    for batch in batches:
        data.write(batch)
    assert sum(row["bytes"] for row in data.api.items("keyspaces")) > QUOTA
    data.delete(batches)


@long
@pytest.mark.parametrize(("kind", "name"), [(Schemas, "__martlet_schemas"), (Flags, "__martlet_flags")])
def test_a_stopped_mirror_catches_up_with_a_deletion_in_a_service(make_cluster, tmp_path, kind, name):
    source, target = start(make_cluster, "keyspace"), make_cluster(1)
    data, copy = kind(source), target.etcd(keyspace=name)
    for batch in range(2):
        data.write(batch)

    def copy_until(count):
        def subjects():
            return copy.prefix(b"subjects/" if kind is Schemas else b"sets/")

        with Operator(tmp_path) as operator:
            operator.start(*sides(source.endpoints, target.endpoints, name))
            wait_until(lambda: len(subjects()) == count, "the copy", ignore=grpc.RpcError)

    copy_until(2)
    data.delete([1])
    copy_until(1)


@long
@pytest.mark.parametrize("flags", [[], ["--keep-revisions"]], ids=["keys", "revisions"])
def test_a_mirror_passes_the_empty_revision(make_cluster, tmp_path, flags):
    source, target = start(make_cluster, "keyspace"), make_cluster(1)
    data, copy = Keys(source), target.etcd(keyspace="data")

    def has_arrived(key):
        return wait_until(lambda: copy.prefix(key), "the copy", ignore=grpc.RpcError)

    def copied_revision():
        found = copy.kv.Range(rpc.RangeRequest(key=b"__martlet_mirror/checkpoint"))
        return found.header.revision if flags else json.loads(found.kvs[0].value)["revision"]

    with Operator(tmp_path) as operator:
        mirror = operator.start(*sides(source.endpoints, target.endpoints, "data"), *flags)
        for is_idle in (True, False):
            for batch in range(8):
                data.write(batch)
            has_arrived(b"k7-")
            revision = data.etcd.kv.DeleteRange(rpc.DeleteRangeRequest(**ALL_KEYS)).header.revision
            wait_until(lambda: not copy.prefix(b"k"), "the deletion", ignore=grpc.RpcError)
            data.etcd.kv.Compact(rpc.CompactionRequest(revision=revision, physical=True))
            if is_idle:
                wait_until(lambda passed=revision + 1: copied_revision() == passed, "the empty revision")
        assert data.etcd.put(b"last", b"v").header.revision == revision + 2
        has_arrived(b"last")
        assert copied_revision() == revision + 2
        assert "the source has compacted" not in mirror.log


@long
def test_automatic_compaction_frees_a_full_tenant(make_cluster):
    data = Keys(start(make_cluster, "tenant", "--auto-compaction-retention", "2s"))
    data.delete(fill(data))
    wait_until(lambda: data.write(0) or True, "room", ignore=grpc.RpcError)


@long
def test_deleting_groups_makes_room_for_offsets(make_cluster):
    cluster = start(make_cluster, "memory")
    create_topic(cluster, "t")
    connection, groups = cluster.raw_kafka(), []

    def commit(connection, name, size):
        code = commit_offset(connection, name, size)
        if code in (0, POLICY_VIOLATION):
            groups.append(name)
        return code

    assert next(filter(None, (settled(commit, connection, 10_000) for _ in range(2_000)))) == POLICY_VIOLATION
    *accepted, refused = groups
    assert commit_offset(connection, accepted[0], 10_000) == 0
    admin = AdminClient(cluster.kafka_config())
    for deletion in admin.delete_consumer_groups([name + "g" * 10_000 for name in accepted]).values():
        deletion.result(90)
    assert commit_offset(connection, refused, 10_000) == 0


FIELDS = names(0, 400, 16_000)
ENTRIES = range(1, 12_001)

# Commands that store something, commands that add twice the reserve to it, and one that then needs no room.
WITHOUT_ROOM = {
    "expire": (
        [("SET", key, 1) for key in FIELDS],
        [("EXPIRE", key, 3600) for key in FIELDS],
        lambda number: ("PEXPIRE", FIELDS[number], 1),
    ),
    "hexpire": (
        [("HSET", "k", field, 1) for field in FIELDS],
        [("HEXPIRE", "k", 3600, "FIELDS", 1, field) for field in FIELDS],
        lambda number: ("HPEXPIRE", "k", 1, "FIELDS", 1, FIELDS[number]),
    ),
    "xreadgroup": (
        [("XGROUP", "CREATE", "k", "g", 0, "MKSTREAM"), *(("XADD", "k", f"{n}-0", "f", 1) for n in ENTRIES)],
        [("XREADGROUP", "GROUP", "g", "c", "COUNT", 30, "STREAMS", "k", ">")] * 400,
        lambda number: ("XACK", "k", "g", *(f"{n}-0" for n in ENTRIES[30 * number :][:30])),
    ),
}


@long
@pytest.mark.parametrize("name", WITHOUT_ROOM)
def test_rows_that_need_no_room_stay_within_the_reserve(make_cluster, name):
    cluster, (stores, additions, release) = start(make_cluster, "memory"), WITHOUT_ROOM[name]
    node = cluster.nodes[0]
    cache = cache_of(node)
    set_durable(cluster, "k", 1)
    pipeline = cache.pipeline(transaction=False)
    for words in stores:
        pipeline.execute_command(*words)
    pipeline.execute()
    add_ballast(cluster)
    accepted = 0
    with suppress(redis.OutOfMemoryError):
        for words in additions:
            cache.execute_command(*words)
            accepted += 1
    wait_until(lambda: node.metric("martlet_key_memory_bytes") > 49 * MIB, "the use of the reserve")
    assert accepted < len(additions) and node.metric("martlet_key_memory_bytes") <= 51 * MIB
    for number in range(accepted):
        cache.execute_command(*release(number))
    wait_until(lambda: cache.execute_command(*additions[accepted]), "room", ignore=redis.OutOfMemoryError)
