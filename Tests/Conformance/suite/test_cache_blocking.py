"""Blocking commands, the order of a pipeline, and units that are refused whole, in every home."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
import redis

from harness import wait_until
from harness.admin import AdminAPI
from harness.cache import RawConnection, client, with_cache

HOMES = ["durable:", "volatile:", "split:"]

# A command that waits for the key K, the write that ends its wait, and its reply.
WAITS = [
    ("BLPOP E K 0", "RPUSH K a b", "K a"),
    ("BRPOP K 30", "RPUSH K a b", "K b"),
    ("BLMPOP 0 2 E K RIGHT COUNT 2", "RPUSH K a b", "K b a"),
    ("BLMOVE K E LEFT RIGHT 0", "LPUSH K a", "a"),
    ("BRPOPLPUSH K E 0", "EVAL return(redis.call('RPUSH',KEYS[1],'a')) 1 K", "a"),
    ("BZPOPMIN K 0", "ZADD K 2 b 1 a", "K a 1"),
    ("BZPOPMAX K 0", "ZADD K 2 b 1 a", "K b 2"),
    ("BZMPOP 0 1 K MIN", "ZADD K 1 a", "K a 1"),
    ("XREAD BLOCK 0 STREAMS K $", "XADD K 7-1 f v", "K 7-1 f v"),
]


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    tenants = with_cache(make_module_cluster(3, secured=True, start=False))
    api = AdminAPI.of(tenants.admin)
    api.put("cache/prefix", {"mode": "volatile"}, prefix="volatile:", accept="durable-data")
    api.put("cache/prefix", {"mode": "durable", "partitions": 3}, prefix="split:")
    return tenants


def words(text, key):
    return [{"K": key, "E": f"{key}:other"}.get(word, word) for word in text.split()]


def flatten(reply):
    _, value = reply
    return [word for part in value for word in flatten(part)] if isinstance(value, list) else [value.decode()]


def block(tenants, node, command):
    """A connection whose command has had time to find nothing."""
    connection = RawConnection.of(tenants.root, tenants.cluster.nodes[node])
    connection.send([command])
    time.sleep(0.15)
    return connection


@pytest.mark.long
@pytest.mark.parametrize("home", HOMES)
def test_a_write_on_another_node_ends_each_wait(tenants, name, home):
    for number, (command, write, reply) in enumerate(WAITS):
        key = f"{home}{{{name}}}{number}"
        with block(tenants, number % 3, words(command, key)) as waiter:
            client(tenants.root, tenants.cluster.nodes[1]).execute_command(*words(write, key))
            assert flatten(waiter.read()) == words(reply, key), command


@pytest.mark.parametrize("home", HOMES)
def test_a_wait_ends_with_its_timeout_and_holds_back_the_pipeline(tenants, name, home):
    key = home + name
    with RawConnection.of(tenants.root) as connection:
        start = time.monotonic()
        replies = connection.pipeline([["BLPOP", key, 0.3], ["RPUSH", key, "a"], ["BLPOP", key, 0]])
        assert time.monotonic() - start >= 0.3
        assert replies == [("*", b"-1"), (":", b"1"), ("*", [("$", key.encode()), ("$", b"a")])]
        assert connection.pipeline([["MULTI"], ["BLPOP", key, 0], ["EXEC"]])[-1] == ("*", [("*", b"-1")])
        assert connection.call("BLPOP", key, -1) == ("-", b"ERR timeout is negative")


@pytest.mark.parametrize("rule", [{"mode": "volatile"}, {"mode": "durable", "clearable": True}])
def test_a_wait_does_not_time_out_beside_an_element_in_a_new_home(tenants, name, rule):
    key, start = f"{name}:queue", time.monotonic()
    with block(tenants, 0, ["BLPOP", key, 1.9]) as waiter:
        AdminAPI.of(tenants.admin).put("cache/prefix", rule, prefix=f"{name}:", accept="durable-data")
        client(tenants.root).rpush(key, "a")
        is_late = time.monotonic() - start >= 1.9
        reply = waiter.read()
    left = client(tenants.root).llen(key)
    assert flatten(reply) == [key, "a"] and left == 0 or is_late and left == 1


@pytest.mark.parametrize("home", HOMES)
def test_waiters_are_served_in_order_and_one_that_has_left_takes_nothing(tenants, name, home):
    key, writer = home + name, client(tenants.root)
    with block(tenants, 0, ["BLPOP", key, 0]):
        pass
    with block(tenants, 1, ["BLPOP", key, 0]) as first, block(tenants, 2, ["BLPOP", key, 0]) as second:
        for waiter, value in ((first, "a"), (second, "b")):
            writer.rpush(key, value)
            assert flatten(waiter.read()) == [key, value]
    writer.rpush(key, "kept")
    time.sleep(0.3)
    assert writer.lrange(key, 0, -1) == [b"kept"]


@pytest.mark.parametrize("megabytes", [8, 70])
def test_a_client_that_leaves_with_queued_requests_takes_nothing(tenants, name, megabytes):
    writer = client(tenants.root)
    with block(tenants, 0, ["BLPOP", name, 0]) as waiter, suppress(OSError):
        waiter.send([["ECHO", bytes(1 << 20)]] * megabytes)
    time.sleep(0.5)
    writer.rpush(name, "kept")
    time.sleep(0.3)
    assert writer.lrange(name, 0, -1) == [b"kept"]


@pytest.mark.parametrize("home", HOMES)
@pytest.mark.parametrize("transfer", ["MOVE K 0", "COPY K K DB 0"])
def test_a_key_from_another_database_ends_a_wait(tenants, name, home, transfer):
    key, writer = home + name + transfer[:4], client(tenants.root, db=3)
    writer.rpush(key, "job")
    with block(tenants, 1, ["BLPOP", key, 2]) as waiter:
        writer.execute_command(*words(transfer, key))
        assert flatten(waiter.read()) == [key, "job"]


@pytest.mark.parametrize("home", HOMES)
def test_each_element_goes_to_one_of_many_waiters(tenants, name, home):
    key = home + name

    def drain(number):
        cache = client(tenants.root, tenants.cluster.nodes[number % 3])
        return [int(value) for _, value in iter(lambda: cache.blpop([key], 0), (key.encode(), b"end"))]

    with ThreadPoolExecutor(9) as pool:
        results, writer = [pool.submit(drain, number) for number in range(9)], client(tenants.root)
        for value in [*range(200), *["end"] * 9]:
            writer.rpush(key, value)
        assert sorted(value for result in results for value in result.result(60)) == list(range(200))


def test_a_pipeline_takes_effect_in_order_across_homes(tenants, name):
    keys, reader = [home + name for home in HOMES], client(tenants.root, tenants.cluster.nodes[1])
    with RawConnection.of(tenants.root) as writer:
        writer.send([["INCR", key] for _ in range(150) for key in keys])

        def is_done():
            counts = [int(reader.get(key) or 0) for key in reversed(keys)]
            assert counts == sorted(counts), "a later write was seen before an earlier one"
            return counts[0] == 150

        wait_until(is_done, "the pipeline", interval=0)


@pytest.mark.parametrize(("first", "second"), [HOMES[:2], HOMES[1:], HOMES[::-2]])
def test_a_unit_on_two_homes_is_refused_whole(tenants, name, first, second):
    cache, own, foreign = client(tenants.root), first + name, second + name
    script = "redis.call('SET', KEYS[1], 1) redis.pcall('SET', ARGV[1], 1)"
    attempts = [
        lambda: cache.mset({own: 1, foreign: 1}),
        lambda: cache.eval(script, 1, own, foreign),
        lambda: cache.pipeline().set(own, 1).set(foreign, 1).ping().execute(raise_on_error=False),
        lambda: cache.pipeline().set(own, 1).eval(script, 1, own, foreign).execute(raise_on_error=False),
        lambda: cache.pipeline().set(own, 1).dbsize().execute(raise_on_error=False),
    ]
    for attempt in attempts:
        with pytest.raises(redis.exceptions.ClusterCrossSlotError):
            attempt()
        assert (cache.get(own), cache.get(foreign)) == (None, None)


def test_a_flush_deletes_all_keys_or_none(tenants, name):
    cache, keys = client(tenants.root), [home + name for home in HOMES]
    for key in keys:
        cache.set(key, 1)
    with pytest.raises(redis.ResponseError, match="split:.*--clearable"):
        cache.flushall()
    assert [cache.exists(key) for key in keys] == [1, 1, 1]
    assert set(cache.scan_iter(f"*{name}")) == set(cache.keys(f"*{name}")) == {key.encode() for key in keys}
    AdminAPI.of(tenants.admin).put("cache/prefix", {"mode": "durable", "clearable": True}, prefix="split:")
    assert cache.flushall() and cache.dbsize() == 0 and cache.randomkey() is None


@pytest.mark.parametrize("home", HOMES[:2])
def test_a_transaction_whose_reply_is_too_large_loses_no_element(tenants, name, home):
    cache, large, queue = client(tenants.root), f"{home}{name}:large", f"{home}{name}:queue"
    cache.set(large, bytes(8 << 20))
    cache.rpush(queue, "job" * 100)
    pipeline = cache.pipeline().rpush(queue, "undone")
    for _ in range(9):
        pipeline.get(large)
    with pytest.raises(redis.ResponseError, match="reply is larger"):
        pipeline.lpop(queue).execute(raise_on_error=False)
    assert cache.lrange(queue, 0, -1) == [b"job" * 100]


def test_consumers_drain_a_volatile_stream_on_a_full_node(make_cluster):
    cluster = make_cluster(1, secured=True, start=False, flags=["--cache-memory", "8MiB"])
    cache = client(with_cache(cluster, volatile=True).root)
    cache.xgroup_create("jobs", "workers", mkstream=True)
    job = cache.xadd("jobs", {"work": 1})
    with pytest.raises(redis.exceptions.OutOfMemoryError):
        for number in range(200):
            cache.set(number, bytes(100_000))
    assert cache.xreadgroup("workers", "one", {"jobs": ">"}) == [[b"jobs", [(job, {b"work": b"1"})]]]
    with pytest.raises(redis.exceptions.OutOfMemoryError):
        cache.xadd("jobs", {"work": 2})
