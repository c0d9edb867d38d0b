"""Kafka's administrative requests with many items."""

import os
import struct

from confluent_kafka.admin import AclBinding, AdminClient, NewTopic


def errors(account, method, items):
    """Call an AdminClient method, and return the messages of the items that failed."""
    client = AdminClient(account.kafka_config())
    futures = getattr(client, method)(items, request_timeout=120)
    return [str(error) for future in futures.values() if (error := future.exception())]


def read_acl(name, kind="TOPIC", user="bob"):
    return AclBinding(kind, name, "LITERAL", f"User:{user}", "*", "READ", "ALLOW")


def bulky_topic(name):
    """A topic with 64 kB of settings."""
    value = ",".join(["0:1"] * 8_000)
    return NewTopic(
        name,
        1,
        1,
        config={f"{role}.replication.throttled.replicas": value for role in ("leader", "follower")},
    )


def add_users(connection, names):
    """Create up to 126 users without hashing passwords, and return the response's bytes."""

    def compact(data):
        return bytes([len(data) + 1]) + data

    secret = struct.pack(">bi", 1, 4096) + compact(os.urandom(16)) + compact(os.urandom(32)) + b"\0"
    users = b"".join(compact(name.encode()) + secret for name in names)
    return connection.call_bytes(51, 0, b"\1" + bytes([len(names) + 1]) + users + b"\0", flexible=True)
