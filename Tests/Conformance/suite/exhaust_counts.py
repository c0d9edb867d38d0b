"""Rows of test_budgets.py for counts that only a large node reaches before it runs out of memory."""

import struct
from functools import partial

from confluent_kafka.admin import AdminClient, NewTopic

from exhaust_metadata import filling
from exhaust_ports import holding, paused, string
from harness import wait_until
from harness.batch_admin import errors, read_acl

MEMORY = 16 << 30
OBSERVE = "/v3electionpb.Election/Observe"


def prepare(node):
    node.flags[node.flags.index("--memory") + 1] = f"{MEMORY >> 30}GiB"


def lock_waiters(site, stack):
    """Lock, Campaign and Observe share the budget, and only the last needs no writes."""
    login = site.hog.etcd()
    for number in range(26):
        client = paused(site, stack, login)
        for _ in range(1_000):
            client.call(OBSERVE, b"\x0a\x01e", end=True)
        assert not client.sync() or number == 25
    assert b"too many requests" in wait_until(client.sync, "a rejection")[0]
    return lambda: site.other.etcdctl("lock", "free", "true")


def configure_groups(connection, names):
    setting = struct.pack(">i", 1) + string("share.auto.offset.reset") + b"\0" + string("earliest")
    groups = b"".join(b"\x20" + string(name) + setting for name in names)
    return connection.call_bytes(44, 0, struct.pack(">i", len(names)) + groups + b"\0")


def limit_users(connection, names):
    quota = struct.pack(">i", 1) + string("producer_byte_rate") + struct.pack(">db", 1 << 20, 0)
    users = b"".join(struct.pack(">i", 1) + string("user") + string(name) + quota for name in names)
    return connection.call_bytes(49, 0, struct.pack(">i", len(names)) + users + b"\0")


def settings(error, request, site, stack):
    ours, theirs = (stack.enter_context(account.raw_kafka()) for account in (site.hog, site.other))
    batches = ([f"n{batch}-{index}" for index in range(1_000)] for batch in range(50))
    assert any(error in request(ours, names) for names in batches)

    def check():
        assert request(theirs, ["late"])[8:10] == bytes(2)

    return check


def partition_share(site, _):
    """A dry run counts towards the share like a creation, but starts none of the 90,000 Raft groups."""
    client = AdminClient(site.hog.kafka_config())
    topics = [NewTopic(f"n{number}", 9_500, 1) for number in range(10)]
    futures = client.create_topics(topics, validate_only=True, request_timeout=120)
    *fitting, last = (future.exception() for future in futures.values())
    assert not any(fitting) and "share of the cluster's partitions (it has 85500)" in str(last)


def add_topic(partitions, account, name):
    return "".join(errors(account, "create_topics", [NewTopic(name, partitions, 1)]))


def add_keyspace(account, name):
    result = account.cli("keyspace", "create", name, check=False)
    return result.stderr if result.returncode else ""


def within_quota(quota, limit, add, site, _):
    """A quota for two more items replaces the share, which only tens of thousands would reach."""
    tenant = site.hog.login.split("/")[0]
    site.tenants.root.cli("quota", "set", "--tenant", tenant, f"{quota}={limit}")
    *fitting, last = (add(site.hog, f"n{number}") for number in range(3))
    assert not any(fitting) and "quota" in last

    def check():
        assert not add(site.other, f"beside-{tenant}")

    return check


ROWS = {
    "partition-share": partial(holding, partition_share),
    "topic-count": partial(holding, partial(within_quota, "partitions", 2, partial(add_topic, 1))),
    "partition-count": partial(holding, partial(within_quota, "partitions", 25, partial(add_topic, 10))),
    "keyspace-count": partial(holding, partial(within_quota, "keyspaces", 3, add_keyspace)),
    "lock-waiters": partial(holding, lock_waiters),
    "group-settings": partial(
        holding, partial(settings, b"cluster's groups with settings", configure_groups)
    ),
    # For these two, a fixed limit per tenant is below the share.
    "user-quotas": partial(holding, partial(settings, b"1000 users with quotas", limit_users)),
    "acls": filling("ACLs", "create_acls", read_acl, 1_000, 11, "10000 ACLs of a tenant"),
}
