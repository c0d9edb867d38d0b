"""Random client writes to every kind of resource. Each acknowledged one goes into the ledger."""

import itertools
import json
import time
from contextlib import contextmanager

from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from etcd3.etcdrpc.auth_pb2 import Permission

from ..admin import segment
from ..cluster import USER
from ..etcd import rpc
from ..kafka import wait_for_leaders
from ..schemas import Registry, avro
from ..system import wait_until
from .ledger import CACHE, FLAGS, SCHEMAS, SERVICES, record_entry, resources, under
from .observer import password_of
from .site import retry

TENANTS = ("default", "acme")
INT64_MAX = 2**63 - 1
DAY_MS = 86_400_000

# A topic's name starts with its profile. An archive's records are older than the default retention.
PROFILES = {
    "events": {},
    "archive": {"retention.ms": -1},
    "state": {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": 0.01},
    "trimmed": {"retention.ms": INT64_MAX},
}
TOPIC_SETTINGS = {
    "compression.type": ["uncompressed", "gzip", "zstd"],
    "delete.retention.ms": [INT64_MAX],
    "max.message.bytes": [500_000, 32 << 20],
    "message.timestamp.after.max.ms": [60_000, INT64_MAX],
    "retention.bytes": [-1, INT64_MAX],
    "segment.bytes": [1 << 20, 2**31 - 1],
    "segment.ms": [1, INT64_MAX],
}
CLUSTER_SETTINGS = {"log.retention.ms": [DAY_MS, 14 * DAY_MS], "num.partitions": [2, 3]}
KEYS = [b"a", b"a/b", b"\0", b"\xff\xff", "\u00e9".encode(), "e\u0301".encode(), b"k" * 300]
ACL_RESOURCES = ["topic", "group", "keyspace", "subject", "flag-set", "service", "cache-key"]


class Workload:
    def __init__(self, site, ledger, random):
        self.site, self.ledger, self.random = site, ledger, random
        self._numbers = itertools.count(1)
        self._writes = [
            self.create_keyspace, self.write_keys, self.commit_transaction, self.move_groups,
            self.change_topic, self.register_schema, self.set_flags, self.set_policy, self.write_cache,
            self.create_user, self.add_acl, self.set_quotas, self.set_defaults,
        ]  # fmt: skip

    def populate(self):
        """Give one tenant every kind of resource, and `default` a few."""
        # A wrong deletion must show within a step.
        self.site.account().cli("cluster", "config", "set", "log.retention.check.interval.ms=1000")
        self.site.api().post("tenants", {"name": "acme", "admins": ["admin", "Zoë"]})
        self.site.tenants.sync()
        for tenant, admins in zip(TENANTS, ([USER], ["Zoë", "admin"]), strict=True):
            self.ledger.write((tenant, "tenant", "roles", "admins"), admins)
            self.ledger.write((tenant, "keyspace", "default", "exists"), True)
        self.ledger.write(("default", "user", USER, "can log in"), True)
        self.ledger.write(("default", "keyspace", "default", "role", USER, "root"), [])
        self.create_topic("default", self.random.choice(list(PROFILES)))
        for profile in PROFILES:
            self.create_topic("acme", profile)
        for write in self._writes:
            write("acme")

    def advance(self):
        """Write to every topic and keyspace, and to a few other resources."""
        for tenant in TENANTS:
            self.append(*self.owned(tenant, "topic"))
            self.write_keys(tenant)
        for write in self.random.sample(self._writes, 3):
            write(self.random.choice(TENANTS))

    def new_name(self, stem):
        return f"{stem}-{next(self._numbers)}"

    def owned(self, tenant, kind):
        found = resources(under(self.ledger.entries, (tenant,)), kind)
        return [resource for resource in found if not resource[2].startswith("__")]

    def any_topic(self, tenant):
        return self.random.choice(self.owned(tenant, "topic"))

    def delete(self, resource):
        tenant, kind, name = resource
        self.site.api(tenant).delete(f"{kind}s/{name}")
        self.ledger.reset(resource, {})

    def _some(self, choices, count):
        return {name: self.random.choice(choices[name]) for name in self.random.sample(list(choices), count)}

    def create_topic(self, tenant, profile):
        name, partitions = self.new_name(profile), self.random.randint(1, 2)
        topic = (tenant, "topic", name)
        self.site.api(tenant).post("topics", {"name": name, "partitions": partitions})
        self.ledger.write((*topic, "partitions"), partitions)
        self.configure(topic, self._some(TOPIC_SETTINGS, 3) | PROFILES[profile])
        self.append(topic)
        if profile == "trimmed":
            admin = AdminClient(self.site.account(tenant).kafka_config())
            [deleted] = admin.delete_records([TopicPartition(name, 0, 1)]).values()
            deleted.result(60)
            self.ledger.write((*topic, "record", 0, 0), None)
        return topic

    def configure(self, topic, settings):
        settings = {name: str(value) for name, value in settings.items()}
        retry(self.site.api(topic[0]).patch, f"topics/{topic[2]}", {"settings": settings})
        self.site.tenants.sync()
        for name, value in settings.items():
            self.ledger.write((*topic, "setting", name), value)

    def change_topic(self, tenant):
        topic = self.any_topic(tenant)
        partitions = self.ledger.entries[*topic, "partitions"] + 1
        retry(self.site.api(tenant).patch, f"topics/{topic[2]}", {"partitions": partitions})
        self.ledger.write((*topic, "partitions"), partitions)
        if (*topic, "queues", "workers", 0) in self.ledger.entries:
            self.ledger.write((*topic, "queues", "workers", partitions - 1), 0)
        self.configure(topic, self._some(TOPIC_SETTINGS, 1))

    def _producer(self, tenant, config):
        codec = self.random.choice(["none", "gzip", "snappy", "lz4", "zstd"])
        config = config | {"compression.type": codec, "retry.backoff.ms": 20}
        producer = Producer(self.site.account(tenant).kafka_config(config))
        retry(producer.list_topics, timeout=30)
        return producer

    def _send(self, producer, topics):
        """Send a few records to each partition, and return their entries."""
        reports = []
        for topic in topics:
            name = topic[2]
            wait_for_leaders(producer, name)
            timestamp = int(time.time() * 1000) - (30 * DAY_MS if name.startswith("archive") else 0)
            for partition in list(range(self.ledger.entries[*topic, "partitions"])) * 3:
                value = self.random.choice([None, *map(self.random.randbytes, (0, 10, 100, 20_000))])
                key = self.random.choice(KEYS if name.startswith("state") else [None, b"", *KEYS])
                headers = self.random.choice([None, [("h", b"\0"), ("h", None)]])

                def report(error, message, topic=topic, headers=headers):
                    reports.append((error, topic, message, headers))

                producer.produce(name, value, key, partition, report, timestamp=timestamp, headers=headers)
            producer.list_topics(name, 30)
        assert producer.flush(120) == 0 and not any(error for error, *_ in reports), reports
        return [record_entry(topic, *rest, topic[2].startswith("state")) for _, topic, *rest in reports]

    def append(self, *topics):
        for entry in self._send(self._producer(topics[0][0], {"enable.idempotence": True}), topics):
            self.ledger.write(*entry)

    def _begin_transaction(self, tenant):
        config = {"transactional.id": self.new_name("job"), "transaction.timeout.ms": 600_000}
        producer = self._producer(tenant, config)
        producer.init_transactions(60)
        producer.begin_transaction()
        return producer

    def commit_transaction(self, tenant):
        producer = self._begin_transaction(tenant)
        entries = self._send(producer, self.owned(tenant, "topic"))
        producer.commit_transaction(60)
        for entry in entries:
            self.ledger.write(*entry)

    @contextmanager
    def open_transaction(self, tenant):
        """Keep acknowledged records behind an open transaction, which is aborted at the end."""
        producer, topic = self._begin_transaction(tenant), self.any_topic(tenant)
        self._send(producer, [topic])
        self.append(topic)
        yield
        producer.abort_transaction(60)

    def move_groups(self, tenant):
        """Move a consumer group and a share group, forward or back."""
        for collection, group in (("groups", "billing/ü"), ("queues", "workers")):
            topic = self.any_topic(tenant)
            reset = {"topic": topic[2], "to": self.random.choice(["start", "end"])}
            moved = retry(self.site.api(tenant).post, f"{collection}/{segment(group)}/offsets", reset)
            for each in moved["partitions"]:
                self.ledger.write((*topic, collection, group, each["partition"]), each["offset"])

    def create_keyspace(self, tenant):
        keyspace = (tenant, "keyspace", self.new_name("config"))
        self.site.api(tenant).post("keyspaces", {"name": keyspace[2]})
        with self.site.account(tenant).etcd(keyspace=keyspace[2]) as etcd:
            retry(etcd.get, b"a")
            etcd.auth.RoleAdd(rpc.AuthRoleAddRequest(name="reader"))
            grant = rpc.AuthRoleGrantPermissionRequest(name="reader", perm=Permission(key=b"a"))
            etcd.auth.RoleGrantPermission(grant)
            etcd.auth.UserAdd(rpc.AuthUserAddRequest(name="app", password=password_of("app")))
            etcd.auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user="app", role="reader"))
        self.ledger.write((*keyspace, "exists"), True)
        self.ledger.write((*keyspace, "role", "app", "reader"), [b"a"])

    def write_keys(self, tenant):
        for keyspace in self.owned(tenant, "keyspace"):
            deleted, leased = self.random.sample(KEYS, 2)
            with self.site.account(tenant).etcd(keyspace=keyspace[2]) as etcd:
                retry(etcd.kv.DeleteRange, rpc.DeleteRangeRequest(key=deleted))
                for aspect in ("key", "lease"):
                    self.ledger.write((*keyspace, aspect, deleted), None)
                ttl = self.random.choice([86_400, 9_000_000_000])
                lease = retry(etcd.lease.LeaseGrant, rpc.LeaseGrantRequest(TTL=ttl)).ID
                for key, lease_id in ((leased, lease), (self.new_name("key").encode(), 0)):
                    value = self.random.randbytes(self.random.choice([0, 1, 16]))
                    retry(etcd.put, key, value, lease=lease_id)
                    self.ledger.write((*keyspace, "key", key), value)
                self.ledger.write((*keyspace, "lease", leased), (lease, ttl))

    def register_schema(self, tenant):
        subject, registry = self.new_name("subject"), Registry(self.site.account(tenant))
        schema = avro(subject.replace("-", "_"), cents=("long", INT64_MAX))
        schema_id = wait_until(lambda: registry.register(subject, schema), subject, ignore=AssertionError)
        value = (schema_id, json.loads(schema["schema"]))
        self.ledger.write((tenant, "keyspace", SCHEMAS, "schema", subject), value)

    def set_flags(self, tenant):
        variants = {"on": self.new_name('ø"\n'), "off": ""}
        flags = {"banner": {"state": "ENABLED", "variants": variants, "defaultVariant": "on"}}
        retry(self.site.api(tenant).put, "flag-sets/shop", {"flags": flags})
        self.ledger.write((tenant, "keyspace", FLAGS, "flags", "shop"), flags)

    def set_policy(self, tenant):
        callers = [self.new_name("caller")]
        retry(self.site.api(tenant).put, "services/web/policy", {"mtls": {"allowed_callers": callers}})
        self.ledger.write((tenant, "keyspace", SERVICES, "callers", "web"), callers)

    def write_cache(self, tenant):
        api, prefix = self.site.api(tenant), self.new_name("cached") + ":"
        retry(api.put, "cache/prefix", {"mode": "write-through", "keyspace": "default"}, prefix=prefix)
        self.ledger.write((tenant, "keyspace", CACHE, "prefix", prefix), "default")
        retry(api.put, "cache/key", {"value": {"data": "Ada"}}, key=f"{prefix}1")
        self.ledger.write((tenant, "keyspace", "default", "key", f"{prefix}1".encode()), b"Ada")

    def create_user(self, tenant):
        user = self.new_name("user")
        self.site.api(tenant).post("users", {"name": user, "password": password_of(user)})
        self.ledger.write((tenant, "user", user, "can log in"), True)

    def add_acl(self, tenant):
        choices = {"resource_type": ACL_RESOURCES, "user": ["*", "Zoë"], "host": ["*", "192.0.2.1"]}
        choices |= {"operation": ["all", "read"], "deny": [False, True], "prefix": [False, True]}
        acl = self._some(choices, len(choices)) | {"resource_name": self.new_name("guarded")}
        retry(self.site.api(tenant).patch, "acls", {"add": [acl]})
        self.ledger.write((tenant, "acl", acl["resource_name"], "rule"), acl)

    def set_quotas(self, tenant):
        for user, name, limits in (
            ("", "storage", [1 << 30, 1 << 50]),
            (self.new_name("limited"), "write-rate", [1, 1 << 50]),
        ):
            limit = self.random.choice(limits)
            retry(self.site.api().patch, f"tenants/{tenant}/quotas", {name: limit}, user=user or None)
            self.ledger.write((tenant, "quota", user, name), limit)

    def set_defaults(self, tenant):
        """Change a setting of the cluster, and one of a share group."""
        [(name, value)] = self._some(CLUSTER_SETTINGS, 1).items()
        self.site.account().cli("cluster", "config", "set", f"{name}={value}", "--accept=retention")
        self.ledger.write(("default", "cluster", name, "setting"), str(value))
        name, value = "share.delivery.count.limit", self.random.choice(["2", "10"])
        change = {"settings": [{"name": name, "value": value}]}
        retry(self.site.api(tenant).patch, "queues/workers/settings", change)
        self.ledger.write((tenant, "queue", "workers", "setting", name), value)
