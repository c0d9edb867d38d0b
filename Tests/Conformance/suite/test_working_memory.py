"""The memory that requests take while they run stays within --memory, however many run at once.

test_repeated_writes.py covers what writes leave behind. Here each row floods a small node with one kind of
read, and checks the process's peak.
"""

import base64
import json
import os
import random
import re
import struct
import time
import urllib.request
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path
from threading import Barrier

import grpc
import pytest
from kafka.protocol.consumer import FetchRequest
from kafka.record.default_records import DefaultRecordBatchBuilder

from exhaust_ports import PausedClient
from harness import create_topic, rpc
from harness.admin import AdminAPI
from harness.values import compact, key, retry, value, wait_for_eviction, write
from test_key_memory import OPEN_API, status_mib
from test_repeated_writes import FLAGS, MEMORY_MIB, ask, request, succeed

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]

CONNECTIONS, CALLS, KEYS = 20, 400, 200
LARGE = os.urandom(1_000_000)
TOO_MANY = "etcdserver: too many requests"
# On a busy machine, the test's own threads read so slowly that the node ends some calls or connections.
TOO_SLOW = re.compile("too slow|Socket closed|reset by peer")


def check_peak(node):
    peak = status_mib(node, "VmHWM") - status_mib(node, "RssFile")
    print(f"peak memory {peak}")
    assert peak <= MEMORY_MIB


def large(number):
    return b"%08d" % (number % KEYS) + LARGE


def one(number):
    return rpc.RangeRequest(key=key(number % KEYS))


def get(client, number):
    assert client.kv.Range(one(number)).kvs[0].value == large(number)


def get_and_write(client, number):
    """The writes replace the cache while reads wait."""
    if number % 4 == 0:
        client.put(key(number % KEYS), large(number))
    get(client, number)


def page(client, number):
    found = client.kv.Range(rpc.RangeRequest(key=key(number % 100), range_end=key(KEYS), limit=3)).kvs
    assert [each.value for each in found] == [large(number % 100 + step) for step in range(3)]


def txn(client, number):
    answer = client.kv.Txn(rpc.TxnRequest(success=[rpc.RequestOp(request_range=one(number))]))
    assert answer.responses[0].response_range.kvs[0].value == large(number)


def compare(client, number):
    test = rpc.Compare(key=key(number % KEYS), target=rpc.Compare.VALUE, value=b"other")
    put = rpc.RequestOp(request_put=rpc.PutRequest(key=b"never"))
    assert not client.kv.Txn(rpc.TxnRequest(compare=[test], success=[put])).succeeded


def previous(client, number):
    assert client.put(key(number % KEYS), b"", prev_kv=True).prev_kv.value in (large(number), b"")


def watch(client, number):
    create = rpc.WatchCreateRequest(key=key(number % KEYS), start_revision=1)
    responses = client.watch.Watch(iter([rpc.WatchRequest(create_request=create)]))
    assert next(each for each in responses if each.events).events[0].kv.value == large(number)
    responses.cancel()


def snapshot(client, number):
    if number < 2:
        assert sum(len(each.blob) for each in client.maintenance.Snapshot(rpc.SnapshotRequest())) > 200e6


def hash_kv(client, _):
    client.maintenance.HashKV(rpc.HashKVRequest())


def gateway(client, number):
    ends = {"key": key(number % 100), "range_end": key(number % 100 + 2)}
    body = json.dumps({name: base64.b64encode(end).decode() for name, end in ends.items()}).encode()
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(client.url, body) as response:
        assert len(response.read()) > 2 * len(LARGE)


# Each read, and the error that it may get instead of waiting.
READS = {
    get: None,
    get_and_write: TOO_MANY,
    page: None,
    txn: TOO_MANY,
    compare: None,
    previous: TOO_MANY,
    watch: None,
    snapshot: None,
    hash_kv: None,
    gateway: None,
}


def flood(cluster, read, count):
    """Make all calls at once, and count their errors."""
    clients = [cluster.etcd() for _ in range(CONNECTIONS)]
    for client in clients:
        client.url = f"{cluster.nodes[0].url}/v3/kv/range"

    start = Barrier(min(count, CALLS))

    def call(number):
        if number < CALLS:
            start.wait()
        try:
            return read(clients[number % CONNECTIONS], number)
        except grpc.RpcError as error:
            return TOO_SLOW if TOO_SLOW.search(error.details()) else error.details()

    with ThreadPoolExecutor(CALLS) as pool:
        return Counter(pool.map(call, range(count)))


def reset_peak(node):
    Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")


@pytest.mark.parametrize("read", READS, ids=lambda read: read.__name__)
def test_concurrent_reads_of_large_values(make_cluster, read):
    cluster = make_cluster(1, flags=FLAGS)
    node, client = cluster.nodes[0], cluster.etcd()
    for number in range(KEYS):
        retry(lambda number=number: client.put(key(number), large(number)), "a write")
    wait_for_eviction(node)
    reset_peak(node)
    outcomes = flood(cluster, read, 2 * CALLS)
    print(outcomes)
    check_peak(node)
    assert outcomes[None] > CALLS // 2 and set(outcomes) <= {None, TOO_SLOW, READS[read]}


TAIL = rpc.RangeRequest(key=key(0), range_end=key(KEYS))
# Requests whose responses have values that are in the cache when they begin.
UNREAD = {
    "KV/Range": TAIL,
    "KV/RangeStream": TAIL,
    "KV/Txn": rpc.TxnRequest(success=[rpc.RequestOp(request_range=one(0))] * 3),
    "Maintenance/Snapshot": rpc.SnapshotRequest(),
    "KV/Put": rpc.PutRequest(key=key(0), prev_kv=True),
}


@pytest.mark.parametrize("compacts", [False, True])
@pytest.mark.parametrize("method", UNREAD)
def test_clients_that_stop_reading_keep_few_evicted_values(make_cluster, method, compacts):
    cluster = make_cluster(1, flags=FLAGS)
    node, client = cluster.nodes[0], cluster.etcd()
    with closing(PausedClient(cluster.host, node.ports["etcd"])) as reader:
        for _ in range(30):
            for number in reversed(range(12)):
                retry(lambda number=number: client.put(key(number), large(number)), "a write")
            reader.call(f"/etcdserverpb.{method}", UNREAD[method].SerializeToString(), end=True)
            with suppress(ConnectionError):
                reader.sync()
            if compacts:
                compact(client)
        check_peak(node)
        get(client, 1)


def test_concurrent_sorts_by_value(make_cluster):
    cluster, count = make_cluster(1, flags=FLAGS), 15_000
    client = cluster.etcd()
    write(client, range(count))
    wait_for_eviction(cluster.nodes[0])
    least = min(map(value, range(count)))

    def sort(client, _):
        order = {"sort_target": rpc.RangeRequest.VALUE, "sort_order": rpc.RangeRequest.ASCEND}
        assert client.prefix(b"key/", limit=1, **order)[0].value == least

    assert flood(cluster, sort, 12) == {None: 12}
    check_peak(cluster.nodes[0])


def test_filling_many_keyspaces(make_cluster):
    cluster = make_cluster(1, flags=[*FLAGS, *OPEN_API])
    api = AdminAPI(f"http://{cluster.nodes[0].http}")

    def fill(number):
        api.post("keyspaces", {"name": f"k{number}"})
        with cluster.etcd(keyspace=f"k{number}") as client:
            for index in range(13):
                retry(lambda index=index: client.put(key(index), LARGE[:100_000]), "a write")

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(fill, range(370)))
    check_peak(cluster.nodes[0])


@pytest.mark.parametrize("uses_files", [False, True])
@pytest.mark.parametrize("sizes", [[700_000, 700_000], [1_400_000]], ids=["two", "one"])
def test_a_few_large_puts_into_each_of_many_keyspaces(make_cluster, sizes, uses_files):
    """No keyspace has anything to flush when its last put arrives."""
    cluster = make_cluster(1, flags=[*FLAGS, *OPEN_API])
    node, count = cluster.nodes[0], 200
    for number in range(count):
        AdminAPI(f"http://{node.http}").post("keyspaces", {"name": f"k{number}"})
    clients = [cluster.etcd(keyspace=f"k{number}") for number in range(count)]

    def fill(client):
        for index, size in enumerate(sizes):
            client.put(key(index), (2 * LARGE)[:size])

    for _ in range(1 + uses_files):
        reset_peak(node)
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(fill, clients))
    check_peak(node)


@pytest.mark.parametrize(
    ("node_count", "size", "in_flight"),
    [(1, 700_000, 24), (1, 700_000, 200), (1, 100_000, 200), (3, 700_000, 24)],
)
def test_concurrent_large_puts_into_many_new_keyspaces(make_cluster, node_count, size, in_flight):
    cluster, count = make_cluster(node_count, flags=[*FLAGS, *OPEN_API]), 120
    for number in range(count):
        AdminAPI(f"http://{cluster.nodes[0].http}").post("keyspaces", {"name": f"k{number}"})
    clients = [cluster.etcd(cluster.nodes[0], f"k{number}") for number in range(count)]
    targets = random.Random(1).choices(clients, k=200_000_000 // size)

    def put(number):
        for _ in range(600):
            try:
                return targets[number].put(key(number), LARGE[:size])
            except grpc.RpcError as error:
                # On a busy machine, a put may also time out or meet an election.
                assert error.details() == TOO_MANY or error.code() == grpc.StatusCode.UNAVAILABLE
                time.sleep(in_flight / 200)
        raise AssertionError("a put was never accepted")

    with ThreadPoolExecutor(in_flight) as pool:
        list(pool.map(put, range(len(targets))))
    for node in cluster.nodes:
        check_peak(node)


def fetch(width, partition_bytes, **fields):
    topic = FetchRequest.FetchTopic
    partitions = [
        topic.FetchPartition(partition=index, fetch_offset=0, partition_max_bytes=partition_bytes)
        for index in range(width)
    ]
    topics = [topic(topic="t", partitions=partitions)]
    return FetchRequest(version=11, replica_id=-1, max_bytes=50 << 20, topics=topics, **fields)


def test_abandoned_fetch_sessions(make_cluster):
    cluster, width = make_cluster(1, flags=FLAGS), 1_000
    create_topic(cluster, "t", width)
    sessions = []
    for _ in range(300):
        with cluster.raw_kafka() as connection:
            sessions.append(connection.call(fetch(width, 1 << 20, session_epoch=0)).session_id)
    check_peak(cluster.nodes[0])
    assert sessions[0] and not sessions[-1]


def test_fetches_with_a_limit_below_the_size_of_a_batch(make_cluster):
    cluster, width = make_cluster(1, flags=FLAGS), 250
    create_topic(cluster, "t", width)
    with cluster.raw_kafka() as connection:
        for index in range(width):
            batch = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1 << 20)
            batch.append(0, None, None, LARGE[:900_000], [])
            succeed(connection, "Produce", acks=-1, index=index, records=bytes(batch.build()))
        before = read_bytes(cluster.nodes[0])
        partitions = connection.call(fetch(width, 1_024)).responses[0].partitions
    assert [bool(each.records) for each in partitions] == [True] + [False] * (width - 1)
    assert read_bytes(cluster.nodes[0]) - before < 40 << 20
    check_peak(cluster.nodes[0])


def read_bytes(node):
    return int(Path(f"/proc/{node.process.pid}/io").read_text().split()[1])


def expanding_batch(codec, count, size=1_000_000):
    """Records that compress to little; the key of each replaces the one before."""
    batch = DefaultRecordBatchBuilder(2, codec, False, -1, -1, -1, 1 << 30)
    now = int(time.time() * 1_000)
    for offset in range(count):
        batch.append(offset, now + min(offset, 100), b"k", bytes(size), [])
    return bytes(batch.build())


@pytest.mark.parametrize("codec", [1, 3], ids=["gzip", "lz4"])
def test_batches_that_expand(make_cluster, codec):
    cluster, width = make_cluster(1, flags=[*FLAGS, *OPEN_API]), 6
    node, batch = cluster.nodes[0], expanding_batch(codec, MEMORY_MIB // 8)
    create_topic(cluster, "t", width)
    api = AdminAPI(f"http://{node.http}")

    def produce(index):
        with cluster.raw_kafka() as connection:
            frame = request("Produce", acks=-1, index=index, records=batch)
            assert ask(connection, "Produce", frame)["error"] == 0

    def search(index):
        (first,) = struct.unpack_from(">q", batch, 27)
        with cluster.raw_kafka() as connection:
            assert ask(connection, "ListOffsets", index=index, timestamp=first + 7)["offset"] == 7

    def scan(index):
        assert len(api.get("topics/t/messages", partition=index, limit=2)["items"]) == 2

    for step in produce, search, scan:
        with ThreadPoolExecutor(width) as pool:
            list(pool.map(step, range(width)))
        check_peak(node)
