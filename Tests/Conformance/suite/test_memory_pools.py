"""All uses of memory together stay within --memory, and a node recovers from them by itself."""

import itertools
import json
import os
import socket
import struct
import time
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from threading import Event

import grpc
import h2.exceptions
import pytest
import redis
from confluent_kafka import Producer
from kafka import KafkaConsumer, KafkaProducer, TopicPartition

from exhaust_ports import (
    POLICY_VIOLATION,
    PUT,
    RANGE,
    PausedClient,
    commit_offset,
    fetch_body,
    settled,
    string,
)
from harness import consume, create_topic, produce, rpc, wait_until
from harness.admin import APIError
from harness.cache import make_volatile
from harness.cgroups import memory_limit
from harness.durable import api_of, cache_of, start_open
from harness.raw_produce import produce_once
from harness.tiering import TIERED
from harness.values import compact, key, retry
from test_key_memory import MIB, NO_SPACE, OPEN_API, fill, free, status_mib
from test_repeated_writes import ask, request
from test_working_memory import (
    KEYS,
    LARGE,
    expanding_batch,
    get,
    get_and_write,
    large,
    one,
    page,
    reset_peak,
    txn,
)

MARGIN = 1.15
OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR, DELETE_GROUPS = 8, 9, 10, 42
NOT_COORDINATOR, MESSAGE_TOO_LARGE = 16, 10
GZIP, LZ4 = 1, 3
GROUP_BYTES = 30_000
TOPICS = ["t", "u", "v"]
REFUSALS = (grpc.RpcError, OSError, redis.RedisError, h2.exceptions.H2Error)


def pool_mib(node, pool):
    return node.metric(f'martlet_memory_pool_bytes{{pool="{pool}"}}') / MIB


def delete_groups(connection, names):
    for name in names:
        connection.call_bytes(DELETE_GROUPS, 0, struct.pack(">i", 1) + string(name + "g" * GROUP_BYTES))


def test_keys_groups_and_replicas_share_one_pool(make_cluster):
    """The pool has 56 MiB, of which keys alone could take 48."""
    cluster = make_cluster(1, flags=[*OPEN_API, "--memory", "128MiB"])
    node, client, broker, api = cluster.nodes[0], cluster.etcd(), cluster.raw_kafka(), api_of(cluster)
    create_topic(cluster, "t")
    assert settled(commit_offset, broker, 0) == 0
    names = [f"group-{number}" for number in range(200)]
    for name in names:
        wait_until(lambda name=name: commit_offset(broker, name, GROUP_BYTES) == 0, "a commit")
    assert 30 < fill(client) < 42
    # A coordinator's limit follows the pool at each tick.
    more = (commit_offset(broker, f"more-{n}", GROUP_BYTES) for n in range(60))
    wait_until(lambda: next(more) == POLICY_VIOLATION, "a rejected group", interval=0.1)
    with pytest.raises(APIError, match="raise its --memory"):
        api.post("topics", {"name": "wide", "partitions": 1_000})
    api.post("topics", {"name": "narrow", "partitions": 1})

    delete_groups(broker, names)
    wait_until(lambda: pool_mib(node, "state") < 47, "the groups' memory")
    assert fill(client) > 0
    free(client)
    wait_until(lambda: api.post("topics", {"name": "wide", "partitions": 1_000}), "room", ignore=APIError)


def peak_mib(node):
    return status_mib(node, "VmHWM") - status_mib(node, "RssFile")


def test_volatile_keys_and_scripts_count_against_pools(make_cluster):
    node = start_open(make_cluster(1, start=False), "--memory", "128MiB").nodes[0]
    make_volatile(node)
    cache = cache_of(node)
    for number in range(40):
        cache.set(f"page:{number}", LARGE[:200_000])
    wait_until(lambda: pool_mib(node, "caches") > 7, "the keys' charge")
    for number in range(5):
        cache.script_load(f"return {number}".ljust(250_000))
    assert pool_mib(node, "requests") > 1
    cache.script_flush()
    cache.flushall()
    wait_until(lambda: pool_mib(node, "caches") + pool_mib(node, "requests") < 1, "the memory's release")


def produce_batch(cluster, batch, index=0):
    with cluster.raw_kafka() as connection:
        return ask(connection, "Produce", request("Produce", acks=-1, index=index, records=batch))["error"]


def test_large_work_is_limited_by_the_smallest_node(make_cluster):
    cluster = start_open(make_cluster(1, start=False), "--memory", "128MiB")
    create_topic(cluster, "t")
    assert produce_batch(cluster, expanding_batch(LZ4, 16)) == 0
    assert produce_batch(cluster, expanding_batch(LZ4, 17)) == MESSAGE_TOO_LARGE
    for sql in distinct_blobs(12), "SELECT count(*) FROM t":
        with pytest.raises(APIError, match="more than 8 MiB of memory"):
            api_of(cluster).post("query", {"sql": sql})


@pytest.mark.long
def test_the_elements_of_a_request_follow_the_memory(make_cluster):
    cluster = start_open(make_cluster(1, start=False), "--memory", "128MiB")
    cache, broker = cache_of(cluster.nodes[0]), cluster.raw_kafka()
    assert cache.mget(["k"] * 65_535) == [None] * 65_535
    with pytest.raises(redis.RedisError):
        cache.mget(["k"] * 65_536)
    cache.hset("h", "field", "value")
    assert len(cache.hrandfield("h", -100_000)) == 100_000
    with pytest.raises(redis.ResponseError, match="the reply is larger"):
        cache.hrandfield("h", -500_000)

    def fetch_offsets(count):
        topics = struct.pack(">i", 1) + string("t") + struct.pack(">i", count) + bytes(4 * count)
        return broker.call_bytes(OFFSET_FETCH, 2, string("0") + topics)

    create_topic(cluster, "t")
    assert settled(commit_offset, broker, 0) == 0
    assert len(fetch_offsets(16_000)) == len(fetch_offsets(1))
    with pytest.raises((OSError, AssertionError, EOFError)):
        fetch_offsets(17_000)


@pytest.mark.long
def test_one_value_or_batch_follows_the_memory(make_cluster):
    cluster = start_open(make_cluster(1, start=False), "--memory", "128MiB", "--max-request-bytes", "32MiB")
    cache, client = cache_of(cluster.nodes[0]), cluster.etcd()
    create_topic(cluster, "t", config={"max.message.bytes": str(32 * MIB)})
    with cluster.raw_kafka() as connection:
        for megabytes, error in (7, 0), (12, MESSAGE_TOO_LARGE), (60, MESSAGE_TOO_LARGE), (1, 0):
            frame = request("Produce", acks=-1, index=0, records=expanding_batch(0, megabytes))
            assert ask(connection, "Produce", frame)["error"] == error
    assert len(consume(cluster, "t")) == 8

    assert cache.set("k", bytes(4 * MIB))
    for grow in lambda: cache.append("k", bytes(2 * MIB)), lambda: cache.setbit("new", 80 * MIB, 1):
        with pytest.raises(redis.ResponseError, match=f"maximum allowed size .{5 * MIB} bytes"):
            grow()
    with pytest.raises(redis.RedisError):
        cache.mset({"k": bytes(3 * MIB), "new": bytes(3 * MIB)})
    cache = cache_of(cluster.nodes[0])
    assert (cache.strlen("k"), cache.exists("new")) == (4 * MIB, 0)

    client.put(b"k", bytes(2 * MIB - 100))
    with pytest.raises(grpc.RpcError, match="request is too large"):
        client.put(b"k", bytes(2 * MIB + 100))


@pytest.mark.long
@pytest.mark.parametrize("acks", [0, -1])
def test_a_producer_of_too_many_batches_at_once_delivers_them_all(make_cluster, acks):
    cluster = start_open(make_cluster(1, start=False), "--memory", "128MiB")
    create_topic(cluster, "t", 20)
    producer = KafkaProducer(
        bootstrap_servers=cluster.bootstrap,
        max_request_size=32 * MIB,
        batch_size=MIB,
        linger_ms=2_000,
        acks=acks,
        enable_idempotence=acks != 0,
    )
    with closing(producer):
        values = [b"%02d" % number + LARGE[:900_000] for number in range(40)]
        sent = [producer.send("t", value, partition=number % 20) for number, value in enumerate(values)]
        assert all(each.get(120) for each in sent)
        wait_until(lambda: len(consume(cluster, "t")) >= len(values), "all records")
    found = sorted(
        (message.offset(), message.partition(), message.value()) for message in consume(cluster, "t")
    )
    assert [value for *_, value in found] == values


@pytest.mark.parametrize(
    "nodes, memory_mib, producers, partitions, codec, size",
    [
        (1, 128, 40, 6, "lz4", 900_000),
        pytest.param(3, 128, 6, 6, "none", 900_000, marks=pytest.mark.long),
        pytest.param(3, 128, 40, 1, "none", 900_000, marks=pytest.mark.long),
        pytest.param(3, 1024, 80, 1, "none", 900_000, marks=pytest.mark.long),
        pytest.param(3, 128, 500, 1, "none", 40_000, marks=pytest.mark.long),
    ],
)
def test_an_overloaded_node_keeps_records_without_acks(
    make_cluster, nodes, memory_mib, producers, partitions, codec, size
):
    cluster = start_open(make_cluster(nodes, start=False), "--memory", f"{memory_mib}MiB")
    create_topic(cluster, "t", partitions, config={"max.message.bytes": str(5 * MIB)})
    count = 216_000_000 // size // producers
    settings = {
        "acks": 0,
        "enable.idempotence": False,
        "compression.type": codec,
        "message.max.bytes": 5 * MIB,
        "batch.size": 4 * MIB if size > 64_000 else size,
        "linger.ms": 100,
    }

    def send(number):
        producer = Producer({"bootstrap.servers": cluster.bootstrap, **settings})
        for _ in range(count):
            producer.produce("t", LARGE[:size], partition=number % partitions)
        return producer.flush(120)

    with ThreadPoolExecutor(producers) as pool:
        assert not any(pool.map(send, range(producers)))
    with closing(KafkaConsumer(bootstrap_servers=cluster.bootstrap)) as reader:
        every = [TopicPartition("t", index) for index in range(partitions)]
        wait_until(lambda: sum(reader.end_offsets(every).values()) == count * producers, "all records")
    for node in cluster.nodes:
        assert node.metric("martlet_kafka_evictions_total") == 0
        assert peak_mib(node) <= memory_mib * MARGIN


def test_a_larger_value_of_a_node_that_had_more_memory_stays_readable(make_cluster):
    node = start_open(make_cluster(1, start=False)).nodes[0]
    cache_of(node).set("k", bytes(16 * MIB))
    cache_of(node).rpush("jobs", bytes(11 * MIB))
    node.flags += ["--memory", "128MiB"]
    node.restart()
    assert wait_until(lambda: cache_of(node).get("k"), "the value", ignore=redis.RedisError) == bytes(
        16 * MIB
    )
    with pytest.raises(redis.ResponseError, match="maximum allowed size"):
        cache_of(node).lmove("jobs", "taken")
    assert len(cache_of(node).lpop("jobs")) == 11 * MIB


@pytest.mark.long
def test_many_clients_of_the_largest_values(make_cluster):
    node = start_open(make_cluster(1, start=False), "--memory", "128MiB").nodes[0]
    names, size = [f"k{number}" for number in range(8)], 5 * MIB - 100
    for name in names:
        cache_of(node).set(name, os.urandom(size))
    client = node.cluster.etcd()
    fill_keys(client)
    client.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"small/0/000", range_end=b"small/0/0003"))
    compact(client)
    for command in ["GET"], ["STRLEN"], ["SETBIT", 1, 1], ["SET", bytes(size)], ["SETRANGE", size - 1, "x"]:

        def run(name, command=command):
            with suppress(redis.OutOfMemoryError):
                cache_of(node).execute_command(command[0], name, *command[1:])
            return True

        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda name: wait_until(lambda: run(name), "a turn", 120, redis.RedisError), names))
        print(f"peak memory {peak_mib(node)} after {command[0]}")
        assert peak_mib(node) <= 128 * MARGIN


@pytest.mark.long
def test_waiting_candidates_count_with_their_values(make_cluster):
    cluster = start_open(make_cluster(1, start=False), "--memory", "128MiB")
    client, name = cluster.etcd(), rpc.PutRequest(key=b"election").SerializeToString()
    campaign = client.channel.unary_unary("/v3electionpb.Election/Campaign")
    # The tag of field 3, then the length and the bytes.
    value = b"\x1a" + rpc.RangeRequest(range_end=LARGE[: MIB // 2]).SerializeToString()[1:]
    calls = []
    for lease in range(1, 401):
        client.lease.LeaseGrant(rpc.LeaseGrantRequest(ID=lease, TTL=600))
        calls.append(campaign.future(name + rpc.LeaseGrantRequest(ID=lease).SerializeToString() + value))
        entered = b"election/%x" % lease
        wait_until(
            lambda key=entered: calls[-1].done() or client.get(key, keys_only=True) is not None, "a place"
        )
    errors = {call.exception().details() for call in calls if call.done() and call.exception()}
    assert errors == {"etcdserver: too many requests"}
    assert 3 < sum(not call.done() for call in calls) < 100
    assert peak_mib(cluster.nodes[0]) <= 128 * MARGIN


@pytest.mark.long
def test_commands_on_a_large_durable_key_take_turns(make_cluster):
    node = start_open(make_cluster(1, start=False), "--memory", "128MiB").nodes[0]
    count, cache = 190_000, cache_of(node)
    for first in range(0, count, 2_000):
        cache.sadd("k", *range(first, first + 2_000))

    def union(_):
        # A command that has waited too long for its turn is not executed.
        return wait_until(lambda: len(cache_of(node).sunion("k", "k")), "a turn", 300, redis.RedisError)

    with ThreadPoolExecutor(8) as pool:
        assert list(pool.map(union, range(8))) == [count] * 8
    print(f"peak memory {peak_mib(node)}")
    assert peak_mib(node) <= 128 * MARGIN
    with pytest.raises(redis.ResponseError, match="less at a time"):
        cache.sort("k", by="weight:*")


@pytest.mark.parametrize("key_bytes, count", [(MIB, 30), pytest.param(1_000, 27_000, marks=pytest.mark.long)])
def test_a_full_node_returns_what_it_deletes(make_cluster, key_bytes, count):
    cluster = make_cluster(1, flags=["--memory", "128MiB"])
    client, step = cluster.etcd(), min(100, MIB // key_bytes)
    with pytest.raises(grpc.RpcError, match="space exceeded"):
        for start in range(0, 100_000, step):
            keys = [(b"k/%05d" % number).ljust(key_bytes) for number in range(start, start + step)]
            client.kv.Txn(
                rpc.TxnRequest(success=[rpc.RequestOp(request_put=rpc.PutRequest(key=k)) for k in keys])
            )
    before = status_mib(cluster.nodes[0], "RssAnon")
    reset_peak(cluster.nodes[0])
    deletion = rpc.DeleteRangeRequest(key=b"k/", range_end=b"k/%05d" % count, prev_kv=True)
    assert len(client.kv.DeleteRange(deletion).prev_kvs) == count
    # A second copy of the keys would take 27 MiB or more.
    assert peak_mib(cluster.nodes[0]) - before < 25


@pytest.mark.long
def test_a_response_that_a_full_node_can_never_hold_is_not_retriable(make_cluster):
    client = make_cluster(1, flags=["--memory", "128MiB"]).etcd()
    for number in range(46):
        retry(lambda number=number: client.put(b"k/%03d" % number, bytes(MIB)), "a write")
    fill_keys(client)
    with pytest.raises(grpc.RpcError, match="use smaller ranges"):
        client.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"k/", range_end=b"k0", prev_kv=True))
    assert client.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"k/", range_end=b"k0")).deleted == 46


def distinct_blobs(megabytes):
    numbers = f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {10 * megabytes})"
    return f"{numbers} SELECT count(*) FROM (SELECT DISTINCT randomblob(100000) FROM n)"


def fill_keys(client, round_=0):
    """Write small keys, which take the most memory for what they count, until one is rejected."""
    for number in range(10_000):
        names = [b"small/%d/%06d/%d" % (round_, number, n) for n in range(128)]
        try:
            client.kv.Txn(
                rpc.TxnRequest(success=[rpc.RequestOp(request_put=rpc.PutRequest(key=n)) for n in names])
            )
        except grpc.RpcError as error:
            if error.details() == NO_SPACE:
                return 128 * number
            raise
    raise AssertionError("no write was rejected")


def count_keys(client, serializable=False):
    whole = rpc.RangeRequest(key=b"small/", range_end=b"small0", count_only=True, serializable=serializable)
    return retry(lambda: client.kv.Range(whole), "a read").count


def encrypt_and_back_up(cluster):
    """Flags for encryption at rest, and for a store that the nodes share."""
    key_file, store = cluster.folder / "wrapping.key", cluster.folder / "objects"
    key_file.write_text(os.urandom(32).hex())
    key_file.chmod(0o600)
    store.mkdir()
    return "--encryption-key-file", key_file, "--object-store", store


@pytest.mark.long
def test_a_batch_of_many_records_is_compacted_and_browsed(make_cluster):
    cluster = start_open(make_cluster(1, start=False), "--memory", "128MiB")
    count, config = 1_000_000, {"max.message.bytes": str(8 * MIB), "cleanup.policy": "compact"}
    create_topic(cluster, "t", config=config | {"max.compaction.lag.ms": "1000", "segment.ms": "1000"})
    fill_keys(cluster.etcd())
    assert produce_batch(cluster, expanding_batch(GZIP, count, size=0)) == 0
    for order in "oldest", "newest":
        assert api_of(cluster).get("topics/t/messages", limit=2, order=order)["items"]
    wait_until(
        lambda: (
            produce_batch(cluster, expanding_batch(GZIP, 1, size=0)) == 0
            and api_of(cluster).get("topics/t/messages", limit=1, order="oldest")["items"][0]["offset"] > 0
        ),
        "the compaction",
        timeout=180,
        interval=1,
    )
    assert peak_mib(cluster.nodes[0]) <= 128 * MARGIN


@pytest.mark.long
def test_a_full_node_backs_up_and_restores(make_cluster):
    cluster, width = make_cluster(1, start=False), 6
    start_open(cluster, "--memory", "128MiB", *encrypt_and_back_up(cluster))
    create_topic(cluster, "t", width, config=TIERED)
    records = [os.urandom(500_000) for _ in range(50)]
    for index in range(width):
        produce(cluster, "t", records, partition=index)
    fill_keys(cluster.etcd())
    cluster.cli("backup", "create", timeout=300)
    cluster.cli("backup", "restore", "latest", "--topic", "t", "--as", "copy", timeout=300)
    assert Counter(message.value() for message in consume(cluster, "copy")) == dict.fromkeys(records, width)
    print(f"peak memory {peak_mib(cluster.nodes[0])}")
    assert peak_mib(cluster.nodes[0]) <= 128 * MARGIN


def fill_coordinators(broker, width, metadata_bytes=0):
    """Commit offsets in the topic `t` for the groups g0, g1 and so on; return the error code of each."""
    errors = []
    assert settled(commit_offset, broker, 0) == 0
    offsets = b"".join(struct.pack(">iq", n, 1) + string("m" * metadata_bytes) for n in range(width))
    while errors.count(POLICY_VIOLATION) < 200:
        head = string(f"g{len(errors)}") + struct.pack(">i", -1) + string("") + struct.pack(">qi", -1, 1)
        reply = broker.call_bytes(OFFSET_COMMIT, 2, head + string("t") + struct.pack(">i", width) + offsets)
        errors += struct.unpack(">h", reply[-2:])
    return errors


@pytest.mark.long
@pytest.mark.timeout(600)
@pytest.mark.parametrize("metadata_bytes", [0, 4_000])
def test_full_coordinators_are_backed_up_and_restored(make_cluster, metadata_bytes):
    cluster, width = make_cluster(1, start=False), 100 if metadata_bytes == 0 else 10
    start_open(cluster, "--memory", "128MiB", *encrypt_and_back_up(cluster))
    create_topic(cluster, "t", width)
    produce(cluster, "t", [b"x"], partition=0)
    broker = cluster.raw_kafka()
    errors = fill_coordinators(broker, width, metadata_bytes)
    fill_keys(cluster.etcd())
    for _ in "first", "incremental":
        cluster.cli("backup", "create", timeout=300)
    contents = json.loads(cluster.cli("backup", "show", "latest", "-o", "json").stdout)
    assert [item["groups"] for item in contents["items"] if item["name"] == "t"] == [errors.count(0) + 1]
    print(f"peak memory {peak_mib(cluster.nodes[0])} after backups of {errors.count(0)} groups")
    for option in "--dry-run", "--yes":
        done = cluster.cli("backup", "restore", "latest", "--topic", "t", "--replace", option, check=False)
        assert done.returncode == 1 and "offsets do not fit in memory" in done.stdout + done.stderr
    cluster.cli("topic", "delete", "t", "--yes")
    cluster.cli("trash", "purge", "t", "--yes")
    cluster.cli("backup", "restore", "latest", "--topic", "t", timeout=300)
    asked = string(f"g{errors.index(0)}") + struct.pack(">i", 1) + string("t") + struct.pack(">ii", 1, 0)
    offset, length = struct.unpack_from(">qh", broker.call_bytes(OFFSET_FETCH, 2, asked), 15)
    assert offset > 0 and length == metadata_bytes
    print(f"peak memory {peak_mib(cluster.nodes[0])}")
    assert peak_mib(cluster.nodes[0]) <= 128 * MARGIN


@pytest.mark.long
@pytest.mark.parametrize("megabytes, fits", [(7, True), (12, False), (25, False)])
def test_a_restore_replaces_only_what_every_node_can_take(make_cluster, megabytes, fits):
    cluster = make_cluster(3, start=False)
    start_open(cluster, *encrypt_and_back_up(cluster))
    create_topic(cluster, "t", 3, config={"max.message.bytes": str(32 * MIB)})
    producer = KafkaProducer(bootstrap_servers=cluster.bootstrap, max_request_size=32 * MIB)
    with closing(producer):
        for index in range(3):
            producer.send("t", os.urandom(megabytes * MIB), partition=index).get(60)
    cluster.cli("backup", "create", timeout=120)
    for node in cluster.nodes:
        node.flags += ["--memory", "128MiB"]
        node.restart()
    for option in "--dry-run", "--yes":
        done = cluster.cli("backup", "restore", "latest", "--topic", "t", "--replace", option, check=False)
        assert (done.returncode == 0) == fits
        assert ("raise --memory" in done.stdout + done.stderr) != fits
    assert len(consume(cluster, "t")) == 3


@pytest.mark.long
def test_offsets_that_a_backup_lacks_are_not_all_loaded(make_cluster):
    cluster = make_cluster(1, start=False)
    start_open(cluster, "--memory", "128MiB", *encrypt_and_back_up(cluster))
    create_topic(cluster, "t", 100)
    cluster.cli("backup", "create")
    fill_coordinators(cluster.raw_kafka(), 100)
    done = cluster.cli("backup", "restore", "latest", "--topic", "t", "--replace", "--yes", check=False)
    assert done.returncode == 1 and "delete unused groups" in done.stdout + done.stderr
    assert peak_mib(cluster.nodes[0]) <= 128 * MARGIN


@pytest.mark.long
def test_a_full_follower_installs_a_full_snapshot(make_cluster):
    cluster = start_open(make_cluster(3, start=False), "--memory", "128MiB")
    leader = cluster.leader()
    follower, client = next(node for node in cluster.nodes if node is not leader), cluster.etcd(leader)
    count = fill_keys(client)
    assert count_keys(cluster.etcd(follower)) == count
    follower.stop()
    for round_ in 1, 2, 3:
        client.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"small/", range_end=b"small0"))
        compact(client)
        count = wait_until(lambda round_=round_: fill_keys(client, round_), "room for keys")
    follower.start()
    assert count_keys(cluster.etcd(follower)) == count
    assert "installed" in follower.log
    print(f"peak memory {[peak_mib(node) for node in cluster.nodes]}")
    assert max(map(peak_mib, cluster.nodes)) <= 128 * MARGIN


@pytest.mark.long
@pytest.mark.timeout(600)
@pytest.mark.parametrize("memory_mib", [128, 192, 512])
def test_large_work_takes_turns(make_cluster, memory_mib):
    """Each request holds about as much as it may, and none of them costs a volatile key."""
    width = 6
    flags = ["--memory", f"{memory_mib}MiB", "--admin-api-queries", str(2 * width)]
    cluster = start_open(make_cluster(1, start=False), *flags)
    node, api, batch = cluster.nodes[0], api_of(cluster), expanding_batch(LZ4, memory_mib // 8)
    make_volatile(node)
    cache = cache_of(node)
    for number in range(memory_mib // 4):
        cache.set(f"page:{number}", LARGE[:200_000], ex=3_600)
    create_topic(cluster, "t", width)

    def append(index):
        assert produce_batch(cluster, batch, index) == 0

    def scan(index):
        assert len(api.get("topics/t/messages", partition=index, limit=2)["items"]) == 2

    def query(_):
        megabytes = memory_mib // 26
        assert api.post("query", {"sql": distinct_blobs(megabytes)})["rows"] == [[10 * megabytes]]

    for steps in [append], [query], [append, scan, query]:
        with ThreadPoolExecutor(3 * width) as pool:
            for call in [pool.submit(step, index) for index in range(width) for step in steps]:
                call.result()
        print(f"peak memory {peak_mib(node)}")
        assert peak_mib(node) <= memory_mib * MARGIN
    assert cache.dbsize() == memory_mib // 4
    wait_until(lambda: pool_mib(node, "requests") < 1, "the reservations' release")


class Floods:
    """Each public method is one round of a flood of one node; what it opens stays open for a while."""

    def __init__(self, cluster, memory_mib):
        self.cluster, self.memory_mib = cluster, memory_mib
        self.numbers, self.is_full = itertools.count(), Event()
        self.batches, self.records, self.groups = [], [], []

    def keys(self, node, stack):
        client = stack.enter_context(self.cluster.etcd(node))
        for number in itertools.islice(self.numbers, 50):
            names = [(b"flood/%08d/%d" % (number, n)).ljust(4 * self.memory_mib) for n in range(100)]
            puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=name)) for name in names]
            try:
                client.kv.Txn(rpc.TxnRequest(success=puts))
            except grpc.RpcError as error:
                if error.details() == NO_SPACE:
                    self.is_full.set()
                raise
            self.batches.append(number)

    def offsets(self, node, stack):
        broker = stack.enter_context(self.cluster.raw_kafka(node))
        broker.call_bytes(FIND_COORDINATOR, 0, string("g"))
        for _ in range(self.memory_mib // 2):
            self.groups.append(name := uuid.uuid4().hex)
            if commit_offset(broker, name, GROUP_BYTES) in (NOT_COORDINATOR, POLICY_VIOLATION):
                self.groups.remove(name)

    def produces(self, node, stack):
        broker = stack.enter_context(self.cluster.raw_kafka(node))
        for topic in TOPICS * 20:
            label = b"%08d" % next(self.numbers)
            if produce_once(broker, topic, label + LARGE[:500_000]) == 0:
                self.records.append(label)

    def values(self, node, stack):
        client = stack.enter_context(self.cluster.etcd(node))
        with ThreadPoolExecutor(8) as pool:
            reads = [get, get_and_write, page, txn] * 8
            for call in [pool.submit(read, client, 4 * next(self.numbers)) for read in reads]:
                call.result()

    def cached_strings(self, node, stack):
        cache = stack.enter_context(cache_of(node))
        for _ in range(self.memory_mib // 4):
            cache.set(f"page:{next(self.numbers)}", LARGE[:200_000], ex=3_600)

    def etcd_buffers(self, node, stack):
        for _ in range(self.memory_mib // 64):
            client = stack.enter_context(closing(PausedClient(self.cluster.host, node.ports["etcd"])))
            for number in range(8):
                client.call(RANGE, one(number).SerializeToString(), end=True)
                client.call(PUT, bytes(900_000), length=1_000_000)
                client.sync()

    def kafka_buffers(self, node, stack):
        fetch = struct.pack(">hhih", 1, 7, 1, 0) + fetch_body(-1)
        self._send(node, "kafka", stack, (struct.pack(">i", len(fetch)) + fetch) * 20, 4)
        self._send(
            node, "kafka", stack, struct.pack(">i", 2 * MIB) + bytes(2 * MIB - 1), self.memory_mib // 12
        )

    def cache_buffers(self, node, stack):
        command = b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n" % (4 * MIB) + bytes(4 * MIB - 1)
        self._send(node, "resp", stack, command, min(self.memory_mib // 12, 60))

    def http_bodies(self, node, stack):
        head = b"POST /subjects/s/versions HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
        self._send(node, "http", stack, head + b"Content-Length: 900000\r\n\r\n" + bytes(899_999), 40)

    def _send(self, node, port, stack, data, count):
        for _ in range(count):
            connection = stack.enter_context(
                socket.create_connection((self.cluster.host, node.ports[port]), 1)
            )
            with suppress(OSError):
                connection.sendall(data)


def repeat(flood, node, stop):
    outcomes = Counter()
    while not stop.is_set():
        with ExitStack() as stack:
            try:
                flood(node, stack)
                outcomes["done"] += 1
            except REFUSALS as error:
                outcomes[type(error).__name__] += 1
            stop.wait(3 if flood.__name__.endswith(("buffers", "bodies")) else 0.1)
    return f"{flood.__name__} of {node}: {dict(outcomes)}"


def administer(cluster):
    api = api_of(cluster)
    for step in (
        lambda: api.post("topics", {"name": "during"}),
        lambda: api.get("health"),
        lambda: api.delete("topics/during") or True,
    ):
        wait_until(step, "an admin's request", ignore=APIError)


def is_backed_up(cluster):
    assert cluster.running == cluster.nodes
    return cluster.cli("backup", "create", timeout=600, check=False).returncode == 0


def check_acknowledged(cluster, floods):
    for node in cluster.nodes:
        client = cluster.etcd(node)
        for number in floods.batches:
            ends = {"key": b"flood/%08d/" % number, "range_end": b"flood/%08d0" % number}
            count = rpc.RangeRequest(count_only=True, **ends)
            assert retry(lambda c=client, r=count: c.kv.Range(r), "a read").count == 100
    stored = {message.value()[:8] for topic in TOPICS for message in consume(cluster, topic)}
    assert floods.batches and floods.records and stored >= set(floods.records)


def delete_everything(cluster, floods):
    client = cluster.etcd()
    for prefix in b"flood", b"key":
        client.kv.DeleteRange(rpc.DeleteRangeRequest(key=prefix + b"/", range_end=prefix + b"0"))
    compact(client)
    for node in cluster.nodes:
        delete_groups(cluster.raw_kafka(node), floods.groups)
    cache_of(cluster.nodes[0]).flushall()


@pytest.fixture(params=[256, 2_048])
def confined(make_cluster, request):
    """Three encrypted nodes and their --memory in MiB; the kernel kills one that exceeds it by the margin."""
    cluster, memory_mib = make_cluster(3, start=False), request.param
    flags = ["--memory", f"{memory_mib}MiB", "--quota-backend-bytes", "-1", "--shards", "2"]
    with ExitStack() as stack:
        for node in cluster.nodes:
            stack.enter_context(memory_limit(node, int(memory_mib * MIB * MARGIN)))
        yield start_open(cluster, *flags, *encrypt_and_back_up(cluster)), memory_mib


@pytest.mark.long
@pytest.mark.timeout(1_800)
def test_all_floods_at_once(confined):
    cluster, memory_mib = confined
    make_volatile(cluster.nodes[0])
    for topic, config in zip(TOPICS, [TIERED, None, None], strict=True):
        create_topic(cluster, topic, 1, 3, config)
    client = cluster.etcd()
    for number in range(KEYS):
        retry(lambda number=number: client.put(key(number), large(number)), "a write")

    floods, stop = Floods(cluster, memory_mib), Event()
    kinds = [getattr(floods, name) for name in vars(Floods) if not name.startswith("_")]
    with ThreadPoolExecutor(len(kinds) * 3) as pool:
        running = [pool.submit(repeat, kind, node, stop) for kind in kinds for node in cluster.nodes]
        try:
            assert floods.is_full.wait(1_200), "the keys never filled their pool"
            time.sleep(15)
            administer(cluster)
            wait_until(lambda: is_backed_up(cluster), "a backup", 900)
        finally:
            stop.set()
        print(*(each.result() for each in running), sep="\n")

    assert cluster.running == cluster.nodes
    check_acknowledged(cluster, floods)
    delete_everything(cluster, floods)
    peaks = [peak_mib(node) for node in cluster.nodes]
    print(f"peak memory {peaks}")
    assert max(peaks) <= memory_mib * MARGIN
    for node in cluster.nodes:
        wait_until(
            lambda node=node: status_mib(node, "RssAnon") < memory_mib / 3, f"memory of {node} to return"
        )
        retry(lambda node=node: cluster.etcd(node).put(b"after", LARGE), "a write")
