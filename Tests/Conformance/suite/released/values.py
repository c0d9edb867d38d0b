"""Writes a data directory and a backup with the formats that release 8a5c8530 introduced.

They are value files, durable rows, the sleep file, the trash, tiered inventories, the backup index and
cluster backup format 2. Automatic deletion is paused, so nothing depends on the calendar.
"""

from harness import Cluster, create_topic, durable, produce, rpc, wait_until
from harness.cache import UNAVAILABLE
from harness.tiering import TIERED, local_start
from harness.values import TINY_CACHE, value_files

from . import pack

FLAGS = [*TINY_CACHE, "--backup-store", "backups"]
# More than one chunk of a backup, which then stores the keyspace as runs of versions.
KEYS = {b"large/%03d" % number: b"%03d" % number * 30_000 for number in range(120)}
LEASE, LEASE_SECONDS = 7, 1_000_000
YEAR_2200 = 7_258_118_400
ROWS = {
    "string": b"\xff\x00",
    "hash": {b"name": b"Ada"},
    "list": [b"a", b"b", b"c"],
    "set": {b"x", b"y"},
    "sorted": [(b"low", -1.5), (b"high", 2.0)],
    "expiry": YEAR_2200,
}


def prepare(cluster):
    (node,) = cluster.nodes
    node.flags += FLAGS
    durable.prepare(node)
    return node


def read_rows(node):
    cache = durable.cache_of(node)

    def read():
        return {
            "string": cache.get("d:string"),
            "hash": cache.hgetall("d:hash"),
            "list": cache.lrange("d:list", 0, -1),
            "set": cache.smembers("d:set"),
            "sorted": cache.zrange("d:sorted", 0, -1, withscores=True),
            "expiry": cache.expiretime("d:string"),
        }

    return wait_until(read, "the durable keys", ignore=UNAVAILABLE)


def read_keys(cluster):
    etcd = cluster.etcd()
    return {key: etcd.get(key) for key in KEYS}


def generate(folder, output):
    with Cluster(folder, 1) as cluster:
        node = prepare(cluster)
        cluster.start()
        durable.set_durable(cluster, "d:", 2)
        cache = durable.cache_of(node)
        cache.set("d:string", ROWS["string"], exat=YEAR_2200)
        cache.hset("d:hash", mapping=ROWS["hash"])
        cache.rpush("d:list", *ROWS["list"])
        cache.sadd("d:set", *ROWS["set"])
        cache.zadd("d:sorted", dict(ROWS["sorted"]))
        etcd = cluster.etcd()
        for key, value in KEYS.items():
            etcd.put(key, value)
        create_topic(cluster, "cold", config=TIERED)
        produce(cluster, "cold", [b"tiered"])
        wait_until(lambda: local_start(cluster, "cold"), "a record that is only in the store", 120)
        cluster.cli("cluster", "config", "set", "trash.retention.ms=1d")
        create_topic(cluster, "deleted", config={"retention.ms": "-1"})
        produce(cluster, "deleted", [b"kept"])
        cluster.cli("cluster", "deletion", "pause")
        cluster.cli("topic", "delete", "deleted", "--yes")
        etcd.lease.LeaseGrant(rpc.LeaseGrantRequest(ID=LEASE, TTL=LEASE_SECONDS))
        etcd.put(b"leased", b"held", lease=LEASE)
        cluster.cli("backup", "create", "--timeout", "60")
        assert value_files(node) and list(node.data.glob("objects/**/inventories/*"))
        wait_until(lambda: list(node.data.glob("shard-*/clocks/sleep")), "the sleep file")
        node.stop()
        pack(output / "values.tar.xz", {f"n1/{name}": node.folder / name for name in ("data", "backups")})
