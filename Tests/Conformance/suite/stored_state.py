"""Every kind of stored state: how to write and read it, and what each operation does with it.

`write` stores a unique mark, and `read` returns contents that include it. test_stored_state.py checks the
cells, and the manual's table is generated from them. `holds` names what the source declares for the kind;
Tests/Tools/test_stored_kinds.py fails for a declaration that no row names.
"""

import copy
import re
from collections.abc import Callable
from contextlib import closing
from typing import NamedTuple

from confluent_kafka import Consumer, Producer, TopicPartition

from harness import cache, consume, produce, rpc, wait_until
from harness.admin import AdminAPI, APIError
from harness.schemas import Registry, avro
from harness.tiering import TIERED, local_start

OPERATIONS = (
    "backup",
    "in place",
    "to a time",
    "mirror",
    "trash",
    "erasure",
    "encryption",
    "quota",
    "growth",
)
MARK = re.compile(r"mark[0-9a-f]{16}")
YEAR_2100 = 4_102_444_800_000
TOPICS = {"records": {}, "tiered": TIERED, "read": {}, "jobs": {}}
PREFIXES = {
    "split:": {"mode": "durable", "partitions": 2},
    "volatile:": {"mode": "volatile"},
    "through:": {"mode": "write-through", "keyspace": "backing"},
    "back:": {"mode": "write-back", "keyspace": "backing"},
}


class Site:
    """One tenant of a cluster, as its admin and the cluster's see it."""

    def __init__(self, tenants, name):
        self.tenants, self.name = tenants, name
        self.admin = tenants.certificate(f"{name}/admin")

    api = property(lambda self: AdminAPI.of(self.admin))
    root = property(lambda self: AdminAPI.of(self.tenants.admin))
    redis = property(lambda self: cache.client(self.admin, decode_responses=True))

    def find(self, path, **query):
        """Nothing if the resource does not exist."""
        try:
            return self.api.get(path, **query)
        except APIError as error:
            if error.status != 404:
                raise
            return {}

    def names(self, path):
        return sorted(item["name"] for item in self.api.items(path) if MARK.fullmatch(item["name"]))

    def create(self):
        """Create the tenant, with the topics, keyspaces and prefixes that the kinds are written to."""
        self.root.post("tenants", {"name": self.name, "admins": ["admin"]})
        for topic, settings in TOPICS.items():
            self.api.post("topics", {"name": topic, "partitions": 1, "settings": settings})
        for topic in ("read", "jobs"):
            produce(self.admin, topic, [b"finished", b"next", b"last"])
        for keyspace in ("backing", "guarded"):
            self.api.post("keyspaces", {"name": keyspace})
        for prefix, rule in PREFIXES.items():
            self.set_prefix(prefix, rule)
        return self

    def set_prefix(self, prefix, rule):
        def attempt():
            try:
                return [self.api.put("cache/prefix", rule, prefix=prefix, accept="durable-data")]
            except APIError as error:
                # The store is starting, or another prefix is moving.
                if error.status not in (409, 503) or "quota" in str(error):
                    raise
                return None

        wait_until(attempt, f"the prefix {prefix}")


class Kind(NamedTuple):
    name: str
    write: Callable
    read: Callable
    cells: dict
    holds: str


def write_key(site, mark):
    site.admin.etcd().put(b"key/\xff", mark.encode() + bytes(range(256)))


def read_key(site):
    return [(each.key, each.value) for each in site.admin.etcd().prefix(b"key/")]


def write_history(site, mark):
    for value in (mark, "overwritten"):
        site.admin.etcd().put(b"history", value.encode())


def read_history(site):
    return [
        item.get("value") for item in site.find("keyspaces/default/history", key="history").get("items", [])
    ]


def write_lease(site, mark):
    client = site.admin.etcd()
    client.put(b"leased/", mark.encode(), lease=client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=7200)).ID)


def read_lease(site):
    client = site.admin.etcd()
    return [
        (each.value, client.lease.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=each.lease)).grantedTTL)
        for each in client.prefix(b"leased/")
    ]


def write_etcd_user(site, mark):
    auth = site.admin.etcd(keyspace="guarded").auth
    for name in auth.UserList(rpc.AuthUserListRequest()).users:
        auth.UserDelete(rpc.AuthUserDeleteRequest(name=name))
    auth.RoleAdd(rpc.AuthRoleAddRequest(name=mark))
    auth.UserAdd(rpc.AuthUserAddRequest(name=mark, password="secret"))
    auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user=mark, role=mark))


def read_etcd_user(site):
    auth = site.admin.etcd(keyspace="guarded").auth
    names = auth.UserList(rpc.AuthUserListRequest()).users
    return {name: list(auth.UserGet(rpc.AuthUserGetRequest(name=name)).roles) for name in names}


def write_topic(site, mark):
    site.api.post("topics", {"name": mark, "partitions": 2, "settings": {"cleanup.policy": "compact"}})


def read_topic(site):
    def describe(topic):
        policy = [each["value"] for each in topic["settings"] if each["name"] == "cleanup.policy"]
        return len(topic["partitions"]), policy

    return {name: describe(site.api.get(f"topics/{name}")) for name in site.names("topics")}


def transact(site, transactional_id, topic, committed, aborted):
    producer = Producer(site.admin.kafka_config({"transactional.id": transactional_id}))
    producer.init_transactions(60)
    for value, end in ((aborted, producer.abort_transaction), (committed, producer.commit_transaction)):
        producer.begin_transaction()
        producer.produce(topic, value, b"key", headers={"header": b"\xff"})
        assert producer.flush(60) == 0
        end(60)


def write_records(site, mark):
    produce(site.admin, "records", [b"plain"])
    transact(site, "writer", "records", mark, "aborted")


def read_records(site, topic="records"):
    return [
        (each.offset(), each.timestamp(), each.key(), each.value(), each.headers())
        for each in consume(site.admin, topic)
    ]


def write_tiered(site, mark):
    (sent,) = produce(site.admin, "tiered", [mark])
    # Each account object keeps a connection, which a deletion of the tenant closes.
    account = copy.copy(site.admin)
    wait_until(lambda: (local_start(account, "tiered") or 0) > sent.offset(), "the upload", 120)


def write_transactional_id(site, mark):
    Producer(site.admin.kafka_config({"transactional.id": mark})).init_transactions(60)


def read_transactional_ids(site):
    list_transactions, found = 66, b""
    for node in site.tenants.cluster.running:
        with site.admin.raw_kafka(node) as connection:
            found += connection.call_bytes(list_transactions, 0, b"\1\1\0", flexible=True)
    return sorted(MARK.findall(found.decode("latin-1")))


def write_offset(site, mark):
    with closing(Consumer(site.admin.kafka_config({"group.id": "readers"}))) as consumer:
        consumer.commit(offsets=[TopicPartition("read", 0, 1, mark)], asynchronous=False)


def read_offset(site):
    with closing(Consumer(site.admin.kafka_config({"group.id": "readers"}))) as consumer:
        (found,) = consumer.committed([TopicPartition("read", 0)], 60)
    return found.offset, found.metadata


def write_queue(site, mark):
    """The new queue has finished nothing, and the older ones a record."""
    for name, offset in (dict.fromkeys(site.names("queues"), 1) | {mark: 0}).items():
        site.api.post(f"queues/{name}/offsets", {"topic": "jobs", "to": "offset", "value": offset})


def read_queue(site):
    found = {name: site.api.get(f"queues/{name}")["partitions"] for name in site.names("queues")}
    return {name: [each["start_offset"] for each in rows] for name, rows in found.items()}


def write_group_setting(site, mark):
    setting = {"name": "errors.deadletterqueue.topic.name", "value": mark}
    site.api.patch("queues/workers/settings", {"settings": [setting]})


def read_group_setting(site):
    return [each["value"] for each in site.api.items("queues/workers/settings") if not each["is_default"]]


def write_schema(site, mark):
    Registry(site.admin).register(mark, avro(mark, item="string"))


def write_flag(site, mark):
    flag = {"state": "ENABLED", "variants": {"on": mark}, "defaultVariant": "on"}
    site.api.put("flag-sets/default", {"flags": {"flag": flag}})


def write_policy(site, mark):
    policy = {"mtls": {"allowed_callers": [mark]}}
    site.api.put("services/web/policy", policy, accept="wider-access")


def write_instance(site, mark):
    instance = {"address": "127.0.0.1", "port": 8000, "ttl_seconds": 3600, "labels": {"mark": mark}}
    site.api.put(f"services/api/instances/{mark}", instance)


def store_keys(prefix, has_collections=True):
    """The two functions for keys of every type under a prefix, with an expiry."""
    collections = {
        "hash": (("HSET", "field"), ("HGETALL",)),
        "set": (("SADD",), ("SMEMBERS",)),
        "zset": (("ZADD", 1.5), ("ZRANGE", 0, -1, "WITHSCORES")),
        "list": (("RPUSH", "first"), ("LRANGE", 0, -1)),
    }
    types = {"string": (("SET",), ("GET",))} | (collections if has_collections else {})

    def write(site, mark):
        with site.redis as redis:
            for name, ((command, *words), _) in types.items():
                redis.execute_command(command, prefix + name, *words, mark)
                if has_collections:
                    redis.pexpireat(prefix + name, YEAR_2100)
        if not has_collections:
            backing = site.admin.etcd(keyspace="backing")
            wait_until(lambda: backing.get(f"{prefix}string".encode()) == mark.encode(), "the flush")

    def read(site):
        with site.redis as redis:
            return [
                (redis.execute_command(command, prefix + name, *words), redis.pexpiretime(prefix + name))
                for name, (_, (command, *words)) in types.items()
            ]

    return write, read


def write_field_expiry(site, mark):
    with site.redis as redis:
        redis.hset("fields", mapping={"expiring": mark, "lasting": mark})
        assert redis.hpexpireat("fields", YEAR_2100, "expiring") == [1]


def read_field_expiry(site):
    with site.redis as redis:
        return redis.hgetall("fields"), redis.hpexpiretime("fields", "expiring", "lasting")


def write_stream(site, mark):
    with site.redis as redis:
        entries = [redis.xadd("stream", {"field": mark}) for _ in range(4)]
        redis.xgroup_create("stream", mark, entries[0])
        redis.xreadgroup(mark, "consumer", {"stream": ">"}, count=2)
        redis.xack("stream", mark, entries[1])
        redis.xdel("stream", entries[3])


def read_stream(site):
    with site.redis as redis:
        if not redis.exists("stream"):
            return None
        groups = [
            (group["name"], group["last-delivered-id"], redis.xpending("stream", group["name"]))
            for group in redis.xinfo_groups("stream")
        ]
        return redis.xrange("stream"), redis.xinfo_stream("stream")["last-generated-id"], groups


def read_prefixes(site):
    rules = site.api.items("cache/prefixes")
    return {rule["prefix"]: (rule["mode"], rule.get("keyspace"), rule.get("partitions")) for rule in rules}


def write_user(site, mark):
    for name in site.names("users"):
        site.api.delete(f"users/{name}")
    site.admin.cli("user", "create", mark, "--iterations", "4096", input=f"password of {mark}\n")


def read_users(site):
    def logs_in(name):
        with site.tenants.cluster.raw_kafka(login=False) as connection:
            connection.login(f"{site.name}/{name}", f"password of {name}")
        return name

    return [logs_in(name) for name in site.names("users")]


def write_acl(site, mark):
    rule = {"user": "bob", "operation": "read", "resource_type": "topic", "resource_name": mark}
    change = {"add": [rule, rule | {"deny": True, "host": "192.0.2.0/24"}], "remove": site.api.items("acls")}
    site.api.patch("acls", change, accept="wider-access")


def write_revocation(site, mark):
    # The digest of a credential is 32 hexadecimal digits.
    site.api.post("revocations", {"id": f"token-{YEAR_2100}-{mark[4:] * 2}"})


def read_revocations(site):
    listed = [each["id"] for each in site.api.items("revocations")]
    return sorted(f"mark{each[-16:]}" for each in listed if each.startswith("token-"))


def write_quota(site, mark):
    site.root.patch(f"tenants/{site.name}/quotas", {"connections": 7}, user=mark)


def read_tenant(*fields):
    return lambda site: [site.api.get(f"tenants/{site.name}").get(field) for field in fields]


def write_setting(site, mark):
    site.tenants.admin.cli("cluster", "config", "set", f"user.name.prefixes={mark}")


def read_setting(site):
    return MARK.findall(site.tenants.admin.cli("cluster", "config", "list", "-o", "json").stdout)


def write_audit(site, mark):
    rule = {"user": "audited", "operation": "read", "resource_type": "group", "resource_name": mark}
    for change in ("add", "remove"):
        site.root.patch("acls", {change: [rule]})
    wait_until(lambda: mark in read_audit(site), "the audit record")


def read_audit(site):
    return sorted(set(MARK.findall(str(site.root.items("audit", search="audited")))))


def kind(name, write, read, cells, *, holds=""):
    assert len(cells.split()) == len(OPERATIONS), f"the row of {name} is incomplete"
    return Kind(name, write, read, dict(zip(OPERATIONS, cells.split(), strict=True)), holds)


# The cells are in the order of OPERATIONS; docs/reference/stored-state.md explains their words.
KINDS = [
    kind(
        "keyspaces",
        lambda site, mark: site.api.post("keyspaces", {"name": mark}),
        lambda site: site.names("keyspaces"),
        "yes kept refused yes yes yes yes no yes",
        holds="MetadataImage.keyspaceTable",
    ),
    kind(
        "keys",
        write_key,
        read_key,
        "yes yes refused yes yes yes yes refused yes",
        holds="SnapshotChunkKind.keyspaceHeader SnapshotChunkKind.keyspaceRecords"
        " SnapshotChunkKind.keyspaceFiles SnapshotChunkKind.keyspaceLayout",
    ),
    kind(
        "key history",
        write_history,
        read_history,
        "no no refused no yes yes yes refused yes",
        holds="SnapshotChunkKind.keyspaceTimeline",
    ),
    kind(
        "leases",
        write_lease,
        read_lease,
        "yes yes refused yes yes yes yes refused yes",
        holds="SnapshotChunkKind.keyspaceLeases",
    ),
    kind(
        "topics and their settings",
        write_topic,
        read_topic,
        "yes kept refused yes yes yes yes no yes",
        holds="MetadataImage.topicTable",
    ),
    kind(
        "records",
        write_records,
        read_records,
        "yes yes yes yes yes yes yes refused yes",
        holds="SnapshotChunkKind.partitionSegments PartitionChunkKind.batches"
        " PartitionChunkKind.abortedTransactions PartitionChunkKind.compaction"
        " PartitionChunkKind.timeline",
    ),
    kind(
        "tiered records",
        write_tiered,
        lambda site: read_records(site, "tiered"),
        "yes yes yes yes yes yes yes refused yes",
        holds="PartitionChunkKind.remoteLog PartitionChunkKind.remoteSegments",
    ),
    kind(
        "producers and transactional IDs",
        write_transactional_id,
        read_transactional_ids,
        "no kept refused no yes later yes no yes",
        holds="PartitionChunkKind.producers CoordinatorChunkKind.transactions"
        " CoordinatorChunkKind.endedProducers CoordinatorChunkKind.pendingOffsets",
    ),
    kind(
        "consumer groups' offsets",
        write_offset,
        read_offset,
        "yes yes kept yes yes yes yes no yes",
        holds="CoordinatorChunkKind.group CoordinatorChunkKind.offsets",
    ),
    kind(
        "queues' start offsets",
        write_queue,
        read_queue,
        "yes yes kept yes yes yes yes no yes",
        holds="CoordinatorChunkKind.shareGroup PartitionChunkKind.shareGroup",
    ),
    kind(
        "groups' settings",
        write_group_setting,
        read_group_setting,
        "yes kept refused named yes yes yes no yes",
        holds="MetadataImage.groupConfigs",
    ),
    kind(
        "schemas",
        write_schema,
        lambda site: Registry(site.admin)("GET", "/schemas"),
        "yes yes refused yes yes yes yes refused yes",
        holds="SystemKeyspaceName.schemas",
    ),
    kind(
        "flags",
        write_flag,
        lambda site: site.find("flag-sets/default/definition"),
        "yes yes refused yes yes yes yes refused yes",
        holds="SystemKeyspaceName.flags",
    ),
    kind(
        "services' policies",
        write_policy,
        lambda site: site.find("services/web").get("policy"),
        "yes yes refused yes yes yes yes refused yes",
        holds="SystemKeyspaceName.services",
    ),
    kind(
        "services' instances",
        write_instance,
        lambda site: site.find("services/api").get("instances"),
        "no no refused yes yes yes yes refused yes",
    ),
    kind(
        "the store's prefixes",
        lambda site, mark: site.set_prefix(mark, {"mode": "volatile"}),
        read_prefixes,
        "yes yes refused yes yes yes yes no yes",
        holds="SystemKeyspaceName.cache",
    ),
    kind(
        "durable keys",
        *store_keys(""),
        "yes yes refused yes yes yes yes refused yes",
        holds="CachePrefixResource.Mode.durable ValueType.string ValueType.hash ValueType.set"
        " ValueType.zset ValueType.list RowTag.key RowTag.metadata RowTag.element",
    ),
    kind(
        "durable keys of a split prefix", *store_keys("split:"), "yes yes refused yes yes yes yes refused yes"
    ),
    kind(
        "expiry of hash fields",
        write_field_expiry,
        read_field_expiry,
        "yes yes refused yes yes yes yes refused yes",
    ),
    kind(
        "streams and their groups",
        write_stream,
        read_stream,
        "yes yes refused yes yes yes yes refused yes",
        holds="ValueType.stream",
    ),
    kind(
        "write-through keys",
        *store_keys("through:", has_collections=False),
        "yes yes refused yes yes yes yes refused yes",
        holds="CachePrefixResource.Mode.writeThrough",
    ),
    kind(
        "write-back keys, once flushed",
        *store_keys("back:", has_collections=False),
        "yes yes refused yes yes yes yes refused yes",
        holds="CachePrefixResource.Mode.writeBack",
    ),
    kind(
        "volatile keys",
        *store_keys("volatile:"),
        "no kept refused named maybe – – no maybe",
        holds="CachePrefixResource.Mode.volatile MetadataImage.cache",
    ),
    kind(
        "tenants and their admins",
        lambda site, mark: site.root.patch(f"tenants/{site.name}", {"admins": ["admin", f"{mark}-admin"]}),
        read_tenant("admins", "regions", "suspended"),
        "yes kept refused named yes yes yes no yes",
        holds="MetadataImage.tenancy Tenancy.tenants Tenancy.requiresAuthentication TenantRecord.name"
        " TenantRecord.admins TenantRecord.regions TenantRecord.isSuspended",
    ),
    kind(
        "users and passwords",
        write_user,
        read_users,
        "yes kept refused named yes yes yes no yes",
        holds="MetadataImage.users",
    ),
    kind(
        "user groups",
        lambda site, mark: site.api.put(
            "user-groups/staff", {"members": [f"{mark}-member"]}, accept="wider-access"
        ),
        lambda site: site.api.items("user-groups"),
        "yes kept refused named yes yes yes no yes",
        holds="TenantRecord.access TenantAccess.groups",
    ),
    kind(
        "ACLs",
        write_acl,
        lambda site: site.api.items("acls"),
        "yes kept refused named yes yes yes no yes",
        holds="TenantRecord.sortedACLs",
    ),
    kind(
        "revocations",
        write_revocation,
        read_revocations,
        "yes kept refused named yes yes yes no yes",
        holds="TenantAccess.revocations",
    ),
    kind(
        "etcd users and roles",
        write_etcd_user,
        read_etcd_user,
        "yes kept refused named yes yes yes no yes",
        holds="SnapshotChunkKind.keyspaceAccess",
    ),
    kind(
        "quotas",
        write_quota,
        read_tenant("user_quotas"),
        "yes kept refused named yes yes yes no yes",
        holds="TenantRecord.quotas TenantRecord.userQuotas TenantRecord.clientQuotas",
    ),
    kind(
        "cluster settings",
        write_setting,
        read_setting,
        "yes kept refused no yes yes yes no yes",
        holds="MetadataImage.clusterSettings",
    ),
    kind("audit log", write_audit, read_audit, "no kept refused no yes yes yes no yes"),
]
