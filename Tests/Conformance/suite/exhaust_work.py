"""Rows of test_budgets.py for budgets that only continuous work keeps exhausted, and for DNS and views."""

import itertools
import select
import socket
import struct
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from functools import partial

import grpc
from confluent_kafka.admin import AdminClient

import exhaust_services
from exhaust_ports import holding, string
from exhaust_services import check_http, register
from harness import cache, create_topic, produce, rpc, wait_until
from harness.admin import AdminAPI
from harness.discovery import dig, dns_query
from harness.kafka import wait_for_leaders
from harness.raw_produce import produce_frame
from ports import free_port

ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n"


def prepare(node):
    exhaust_services.prepare(node)
    node.ports["dns"] = free_port()
    node.flags += ["--dns", f"127.0.0.1:{node.ports['dns']}", "--record-memory-bytes", "8MiB"]


def flood(stack, steps, rounds=2):
    """Repeat each step on a thread until the row ends; returns once each has run `rounds` times."""
    stop, counts = threading.Event(), [0] * len(steps)

    def repeat(index):
        while not stop.is_set():
            steps[index]()
            counts[index] += 1

    pool = stack.enter_context(ThreadPoolExecutor(len(steps)))
    stack.callback(stop.set)
    runs = [pool.submit(repeat, index) for index in range(len(steps))]
    wait_until(lambda: [run.result() for run in runs if run.done()] or min(counts) >= rounds, "the load")


def batches(settings, site, stack):
    """With a codec in the topic's settings, every batch waits for a worker."""
    AdminAPI.of(site.hog).post("topics", {"name": "t", "settings": settings})
    connections = [stack.enter_context(site.hog.raw_kafka()) for _ in range(16)]
    wait_for_leaders(AdminClient(site.hog.kafka_config()), "t")
    frame = produce_frame("t", bytes(900_000), acks=-1)

    def send(connection):
        connection.socket.sendall(frame)
        connection.read_frame()

    flood(stack, [partial(send, each) for each in connections])
    return lambda: produce(site.other, "t", [bytes(100_000)])


def kafka_requests_in_progress(site, stack):
    """Each fetch waits for records, and has 900 kB of topics to forget."""
    create_topic(site.hog, "t")
    frame = struct.pack(">hhihiiiibiii", 1, 7, 1, 0, -1, 300_000, 1, 1000, 0, 0, -1, 1) + string("t")
    frame += struct.pack(">iiqqii", 1, 0, 0, -1, 1000, 30) + (string("n" * 30_000) + bytes(4)) * 30
    for _ in range(24):
        stack.enter_context(site.hog.raw_kafka()).socket.sendall(struct.pack(">i", len(frame)) + frame)
    return lambda: produce(site.other, "t", [bytes(100_000)])


def shard_time(site, stack):
    client = stack.enter_context(site.hog.etcd())
    request = rpc.TxnRequest(success=[rpc.RequestOp(request_range=rpc.RangeRequest(key=b"k"))] * 128)

    def read():
        with suppress(grpc.RpcError):
            client.kv.Txn(request)

    flood(stack, [read] * 32, rounds=5)


def password_hashing(site, stack):
    client = stack.enter_context(site.hog.etcd())

    def add_user():
        client.auth.UserAdd(rpc.AuthUserAddRequest(name=uuid.uuid4().hex, password="a-password"))

    flood(stack, [add_user] * 8)
    return lambda: site.tenants.create_user("other/late").etcd()


def parsing_threads(site, stack):
    flags = {f"f{n}": {"state": "ENABLED", "variants": {"on": n}, "defaultVariant": "on"} for n in range(500)}

    def parse(account):
        return AdminAPI.of(account).put("flag-sets/large", {"flags": flags}, dry_run="true")

    flood(stack, [partial(parse, site.hog)] * 6)
    return partial(parse, site.other)


def queries(site, stack):
    body = b'{"sql": "%s"}' % ENDLESS.encode()
    for _ in range(8):
        exhaust_services.begin(stack, site.hog, "POST /api/v1/query", body, len(body))
    wait_until(lambda: AdminAPI.of(site.hog).status("POST", "query", {"sql": "SELECT 1"}) == 429, "the share")
    return lambda: AdminAPI.of(site.other).post("query", {"sql": "SELECT 1"})


def cache_time(site, stack):
    cache.settle(site.tenants)
    client = stack.enter_context(cache.client(site.hog))

    def transact():
        pipeline = client.pipeline()
        for _ in range(900):
            pipeline.incr("k")
        with suppress(*cache.UNAVAILABLE):
            pipeline.execute()

    flood(stack, [transact] * 4)
    return lambda: stack.enter_context(cache.client(site.other)).set("k", "v")


def views(site, stack):
    """The share of keys is 48 MiB, and a view counts twice on top of its keyspace."""
    api = AdminAPI.of(site.hog)
    wait_until(lambda: register(api, "first", 1) == 200, "the registry")
    statuses = (register(api, f"s{number}", 500_000) for number in range(40))
    assert 28 <= len(list(itertools.takewhile(lambda status: status == 200, statuses))) <= 33
    return lambda: check_http(site)


def publish(account):
    api = AdminAPI.of(account)
    wait_until(lambda: api.status("PUT", "services/web/policy", {"dns": True}) == 200, "the catalogue")
    return f"web.{account.login.split('/')[0]}"


@contextmanager
def dns(site):
    ours, theirs = publish(site.hog), publish(site.other)
    address, closed = ("127.0.0.1", site.node.ports["dns"]), select.poll()
    with ExitStack() as stack:
        for _ in range(300):
            # Connections are divided by address.
            idle = socket.create_connection(address, 60, ("127.0.0.2", 0))
            closed.register(stack.enter_context(idle), select.POLLIN)
        assert closed.poll(20_000), "no connection was displaced"
        datagrams = stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        for _ in range(5_000):
            datagrams.sendto(dns_query(ours), address)
        yield lambda: wait_until(lambda: dig(site.node, theirs, "A", "+tcp").status == "NOERROR", "an answer")


WAYS = {
    "record-memory": partial(batches, {}),
    "validation": partial(batches, {"compression.type": "gzip"}),
    "kafka-requests-in-progress": kafka_requests_in_progress,
    "shard-time": shard_time,
    "password-hashing": password_hashing,
    "parsing-threads": parsing_threads,
    "cache-time": cache_time,
    "views": views,
    "queries": queries,
}
ROWS = {"dns": dns} | {name: partial(holding, exhaust) for name, exhaust in WAYS.items()}
