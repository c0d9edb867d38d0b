"""Backed prefixes share a keyspace with etcd clients: its room, leases and listings."""

import itertools
import json
import os
import random
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from harness import wait_until
from harness.admin import AdminAPI
from harness.cache import UNAVAILABLE, add_listeners, connect, set_each


def start(make, size, limit=("--quota-backend-bytes", str(2 << 20))):
    flags = ["--admin-api", "anonymous", *limit]
    cluster = make(size, start=False, flags=flags)
    for node in cluster.nodes:
        add_listeners(node)
    cluster.start()
    settle(cluster)
    return cluster


def settle(cluster):
    for node in cluster.running:
        api = AdminAPI(f"http://{node.http}")
        wait_until(lambda api=api: len(api.get("cache")["nodes"]) == len(cluster.running), ignore=Exception)


def caches(cluster):
    return [connect("127.0.0.1", node.ports["resp"]) for node in cluster.running]


def back(cluster, prefix, mode="write-through", keyspace="default", **fields):
    rule = {"mode": mode, "keyspace": keyspace} | fields
    api = AdminAPI(f"http://{cluster.running[0].http}")
    wait_until(lambda: api.status("PUT", "cache/prefix", rule, prefix=prefix) == 200, "the prefix")


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    return start(make_module_cluster, 3)


def test_overwrites_leave_room_and_history_unless_told_to_compact(cluster):
    cluster.cli("keyspace", "create", "pages")
    back(cluster, "page:", keyspace="pages")
    cache, etcd = caches(cluster)[0], cluster.etcd(keyspace="pages")

    def overwrite():
        for _ in range(50):
            cache.set("page:home", os.urandom(100_000))

    with pytest.raises(redis.exceptions.OutOfMemoryError, match="--compact"):
        overwrite()
    etcd.put(b"other", b"x" * 100_000)
    cluster.cli("kv", "get", "other", "--keyspace", "pages", "--rev", 2)
    back(cluster, "page:", keyspace="pages", compact=True)
    overwrite()
    etcd.put(b"other", b"x" * 100_000)


def test_pipelined_sets_of_many_clients_share_a_commit(cluster):
    cluster.cli("keyspace", "create", "wide")
    back(cluster, "wide:", keyspace="wide")
    caches(cluster)[0].set("wide:first", 1)
    connections = [caches(cluster)[0].connection_pool.make_connection() for _ in range(12)]
    keys = [[f"wide:{{one}}{client}-{number}" for number in range(100)] for client in range(12)]
    # Each deadline needs a lease, which also keeps the first round busy while the others arrive.
    sets = [[("SET", key, key, "EX", random.randint(600, 900)) for key in own] for own in keys]
    requests = [connections[0].pack_commands(each) for each in sets]
    for connection in connections:
        connection.connect()
    for connection, request in zip(connections, requests, strict=True):
        connection.send_packed_command(request)
    assert {connection.read_response() for connection in connections for _ in range(100)} == {b"OK"}
    stored = cluster.etcd(keyspace="wide").prefix(b"wide:{")
    assert {entry.value.decode() for entry in stored} == set(itertools.chain(*keys))
    assert len({entry.mod_revision for entry in stored}) < len(connections)


def test_a_full_keyspace_serves_reads_and_deletions(cluster):
    cluster.cli("keyspace", "create", "full")
    cache, etcd = caches(cluster)[0], cluster.etcd(keyspace="full")
    back(cluster, "full:", keyspace="full")
    cache.mset({"full:write-through": 1, "full:write-back": 1})
    with pytest.raises(Exception, match="space exceeded"):
        for _ in range(30):
            etcd.put(b"filler", b"x" * 100_000)
    for mode, fields in (("write-back", {"delay_ms": 10}), ("write-through", {})):
        back(cluster, "full:", mode, "full", **fields)
        key = f"full:{mode}".encode()
        with pytest.raises(redis.exceptions.OutOfMemoryError):
            cache.set(key, 2)
        assert (cache.get(key), cache.delete(key)) == (b"1", 1)
        wait_until(lambda key=key: etcd.get(key) is None, "the deletion")


def test_scans_list_stored_and_unflushed_keys(cluster):
    clients = caches(cluster)
    cache = clients[0]
    back(cluster, "scan:b:")
    stored = {b"scan:b:%s%d" % (tag, number) for tag in (b"", b"{one}") for number in range(100)}
    cache.mset(dict.fromkeys(stored, 1))
    back(cluster, "scan:b:", "write-back", delay_ms=60_000)
    added = {b"scan:b:new", *(b"scan:{one}%d" % number for number in range(40))}
    set_each(cache, added, 1)
    assert cache.delete("scan:b:7") and cache.get("scan:b:8")
    wanted = sorted((stored | added) - {b"scan:b:7"})
    assert sorted(cache.keys("scan:*")) == wanted
    assert sorted(cache.keys("s?an:b:*99")) == [b"scan:b:99", b"scan:b:{one}99"]
    assert not list(cache.scan_iter("scan:*", _type="hash"))
    cursor, found = 0, []
    for each in itertools.islice(itertools.cycle(clients), 1000):
        cursor, keys = each.scan(cursor, "scan:*")
        found += keys
        if keys:
            each.delete(*keys)
        if cursor == 0:
            break
    assert sorted(found) == wanted and cache.keys("scan:*") == []


@pytest.mark.parametrize("mode", ["write-through", "write-back"])
def test_scripts_and_watched_transactions_are_atomic(cluster, mode):
    back(cluster, mode, mode)
    keys = [f"{mode}{number}" for number in range(6)]

    def increment(pipeline):
        values = pipeline.mget(keys)
        pipeline.multi()
        pipeline.mset({key: int(value or 0) + 1 for key, value in zip(keys, values, strict=True)})

    def work(cache):
        script = "for _, k in ipairs(KEYS) do redis.call('set', k, (redis.call('get', k) or 0) + 1) end"
        for _ in range(3):
            cache.eval(script, len(keys), *keys)
            cache.transaction(increment, *keys)

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(work, caches(cluster)))
    cache = caches(cluster)[0]
    with pytest.raises(redis.ResponseError, match="only strings"):
        cache.eval("redis.call('sadd', KEYS[1], 1)", 1, f"{mode}set")
    assert cache.mget(keys) == [b"18"] * len(keys)
    cache.flushdb()
    assert cache.eval("return #redis.call('keys', ARGV[1])", 0, f"{mode}*") == len(keys)


def test_a_command_on_several_keys_is_one_commit_or_nothing(cluster):
    cluster.cli("keyspace", "create", "whole")
    back(cluster, "whole:t", keyspace="whole")
    back(cluster, "whole:b", "write-back", "whole", delay_ms=60_000)
    cache, etcd = caches(cluster)[0], cluster.etcd(keyspace="whole")
    keys = [f"whole:{kind}{number}" for kind in "tb" for number in range(100)]
    assert cache.set(keys[-1], 0) and cache.mset(dict.fromkeys(keys, 1))
    revisions = [entry.mod_revision for entry in etcd.prefix(b"whole:")]
    assert revisions == revisions[:1] * len(keys) != []
    with pytest.raises(redis.exceptions.OutOfMemoryError):
        cache.mset(dict.fromkeys([*keys, "beside-whole"], "x" * 9_000))
    assert cache.mget([*keys, "beside-whole"]) == [b"1"] * len(keys) + [None]


def test_a_flush_deletes_stored_keys_only_if_told_to(cluster):
    cache, etcd = caches(cluster)[0], cluster.etcd()
    back(cluster, "kept:")
    back(cluster, "gone:t", clearable=True)
    back(cluster, "gone:b", "write-back", delay_ms=60_000, clearable=True)
    assert cache.set("kept:a", 1) and cache.flushdb()
    others = len(cache.keys())
    for key in (b"gone:t", b"gone:b"):
        etcd.put(key, b"never cached")
    set_each(cache, [f"gone:{kind}{number}" for kind in "tbv" for number in range(10)], 1)
    with pytest.raises(redis.ResponseError, match="cannot both clear"):
        cache.pipeline().flushdb().set("gone:t", 1).execute()
    assert connect("127.0.0.1", cluster.nodes[0].ports["resp"], db=1).flushdb()
    pipeline = cache.pipeline(transaction=False).dbsize().flushdb().set("gone:t1", 2).keys("gone:*")
    assert pipeline.execute() == [others + 32, True, True, [b"gone:t1"]]
    assert cache.pipeline().flushall().execute() == [True]
    assert (etcd.get(b"gone:t1"), cache.get("gone:b"), cache.get("kept:a")) == (None, None, b"1")


@pytest.mark.long
def test_one_owner_rejects_a_listing_that_it_cannot_lock(make_cluster):
    cluster = start(make_cluster, 1)
    (cache,) = caches(cluster)
    wait_until(lambda: cache.set("a", 1), "an owner", ignore=UNAVAILABLE)
    assert cache.pipeline().rename("a", "b").keys().execute() == [True, [b"b"]]
    back(cluster, "stored:")
    for words in (["RENAME", "b", "c"], ["EVAL", "return redis.call('del', KEYS[1])", 1, "b"]):
        with pytest.raises(redis.ResponseError, match="send them separately"):
            cache.pipeline().execute_command(*words).keys().execute()
    assert cache.keys() == [b"b"]


@pytest.mark.long
def test_listings_stay_within_the_buffers(make_cluster):
    cluster = start(make_cluster, 1, ("--memory", "256MiB"))
    back(cluster, "k:", clearable=True)
    cache, etcd = caches(cluster)[0], cluster.etcd()
    keys = [(b"k:{%03d}" % number).ljust(60_000) for number in range(400)]
    for key in keys:
        etcd.put(key, b"")
    with pytest.raises(redis.exceptions.OutOfMemoryError, match="use SCAN"):
        cache.keys()
    assert sorted(key.strip() for key in cache.scan_iter(count=1000)) == [key.strip() for key in keys]
    assert (cache.dbsize(), cache.flushdb(), cache.dbsize()) == (400, True, 0)


@pytest.mark.long
def test_unused_leases_are_revoked_while_others_attach_keys(cluster):
    back(cluster, "ttl:")
    cache, etcd, base = caches(cluster)[0], cluster.etcd(), 4_000_000_000

    def leases():
        return len(json.loads(cluster.etcdctl("lease", "list", "-w", "json").stdout)["leases"] or [])

    keys, counts = [f"ttl:{number}" for number in range(12)], [0]

    def is_swept_twice():
        for key in keys * 5:
            assert cache.set(key, 1, exat=base + random.randrange(150), xx=True), f"{key} was lost"
        counts.append(leases())
        return sum(after < before for before, after in itertools.pairwise(counts)) >= 2

    cache.mset(dict.fromkeys(keys, 0))
    wait_until(is_swept_twice, "two sweeps", interval=0)

    def is_clean():
        for key in keys:
            cache.set(key, random.random(), exat=base)
        return leases() == 1 and not etcd.prefix(b"__martlet_cache_fence/")

    wait_until(is_clean, "the last sweep", interval=0.2)
