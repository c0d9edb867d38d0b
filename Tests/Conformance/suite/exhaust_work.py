"""Rows of test_budgets.py for budgets that only continuous work keeps exhausted, and for DNS and views."""

import itertools
import json
import os
import select
import socket
import struct
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from functools import partial

import grpc
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient

import exhaust_services
from budget_site import delaying
from exhaust_ports import holding, string
from exhaust_services import check_http, register
from harness import cache, consume, create_topic, produce, rpc, wait_until
from harness.admin import AdminAPI
from harness.discovery import dig, dns_query
from harness.kafka import wait_for_leaders
from harness.raw_produce import produce_frame, produce_once
from harness.schemas import VALIDATED
from harness.tiering import TIERED, local_start
from ports import free_port
from test_view_memory import instances, store

GZIP, NOT_ENOUGH_REPLICAS = 1, 19
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n"


def prepare(node):
    exhaust_services.prepare(node)
    node.ports["dns"] = free_port()
    node.flags += ["--dns", f"127.0.0.1:{node.ports['dns']}", "--record-memory-bytes", "8MiB"]
    (objects := node.folder / "objects").mkdir()
    node.flags += ["--object-store", objects]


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
    # The last ones wait only briefly, so they must arrive together.
    for connection in [stack.enter_context(site.hog.raw_kafka()) for _ in range(24)]:
        connection.socket.sendall(struct.pack(">i", len(frame)) + frame)
    return lambda: produce(site.other, "t", [bytes(100_000)])


def shard_time(site, stack):
    """Long requests take turns on a loop that another tenant also uses, however fast the node is."""
    operation = rpc.RequestOp(request_range=rpc.RangeRequest(key=b"k" * 1000))

    def read(client, count):
        with suppress(grpc.RpcError):
            client.kv.Txn(rpc.TxnRequest(success=[operation] * count))

    hog = [partial(read, stack.enter_context(site.hog.etcd()), 128) for _ in range(4)]
    other = [partial(read, stack.enter_context(site.other.etcd()), 1) for _ in range(2)]
    flood(stack, hog * 4 + other, rounds=5)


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

    flood(stack, [partial(parse, site.hog)] * (4 + 2 * os.cpu_count()))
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
        for _ in range(200):
            pipeline.setrange("k", 1 << 20, "x").delete("k")
        with suppress(*cache.UNAVAILABLE):
            pipeline.execute()

    flood(stack, [transact] * 4)
    return lambda: stack.enter_context(cache.client(site.other)).set("k", "v")


def views(site, stack):
    """The share of keys is 48 MiB, and a schema's text counts twice more for the view."""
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


def dns_queries(site, stack):
    """The service is large, so that queries arrive faster than they are answered."""
    ours, theirs = publish(site.hog), publish(site.other)
    client = stack.enter_context(site.hog.etcd(keyspace="__martlet_services"))
    store(client, instances(["web"], 1_500))
    wait_until(lambda: dig(site.node, f"i1499.{ours}", "A").status == "NOERROR", "the instances")
    address, dropped = ("127.0.0.1", site.node.ports["dns"]), "martlet_dns_dropped_total"
    noisy, quiet = (stack.enter_context(socket.socket(type=socket.SOCK_DGRAM)) for _ in range(2))
    quiet.settimeout(60)

    def ask_behind_a_burst():
        for _ in range(50):
            noisy.sendto(dns_query(ours), address)
        quiet.sendto(dns_query(theirs), address)
        assert quiet.recv(512)[3] & 15 == 0

    def drops():
        return [line for line in site.node.get("/metrics")[1].splitlines() if line.startswith(dropped)]

    # If the other tenant's answer waited for the burst before it, no backlog could build up.
    before = drops()
    for _ in range(40):
        ask_behind_a_burst()
    assert drops() != before
    return ask_behind_a_burst


def schema_checks(site, stack):
    """Each small batch grows to 900 kB, and waits for the registry to reject its schema."""
    api = AdminAPI.of(site.hog)
    wait_until(lambda: register(api, "first", 1) == 200, "the registry")
    api.post("topics", {"name": "t", "settings": VALIDATED | {"compression.type": "uncompressed"}})
    wait_for_leaders(AdminClient(site.hog.kafka_config()), "t")
    large = [produce_frame("t", struct.pack(">bi", 0, 9 + n) + bytes(900_000), -1, GZIP) for n in range(60)]
    # A partition's lookups run one at a time, and a few of these fill one, so the large batches wait.
    small = [produce_frame("t", [struct.pack(">bi", 0, 100 + n) for n in range(1_000)], -1)] * 64
    connections = [stack.enter_context(site.hog.raw_kafka()) for _ in range(18)]
    codes, backlog = set(), 1

    def send():
        """The backlog that a fast node needs would take a slow one minutes, so it grows as needed."""
        nonlocal backlog
        loads = list(zip(connections, [small[:backlog]] * 16 + [large] * 2, strict=True))
        for connection, frames in loads:
            connection.socket.sendall(b"".join(frames))
        for connection, frames in loads:
            codes.update(struct.unpack_from(">h", connection.read_frame(), 19)[0] for _ in frames)
        if NOT_ENOUGH_REPLICAS not in codes:
            backlog = min(2 * backlog, len(small))

    flood(stack, [send], rounds=1)
    wait_until(lambda: NOT_ENOUGH_REPLICAS in codes, "the share")

    def check():
        api = AdminAPI.of(site.other)
        wait_until(lambda: register(api, "checked-value", 1) == 200, "a schema")
        schema = json.loads(api.send("GET", "/subjects/checked-value/versions/1")[2])["id"]
        create_topic(site.other, "checked", config=VALIDATED)
        with site.other.raw_kafka() as theirs:
            assert produce_once(theirs, "checked", struct.pack(">bi", 0, schema)) == 0

    return check


def tiered_reads(site, stack):
    """One fetch reads more partitions than a tenant may read from the store at once."""
    for account, name, count in ((site.hog, "t", 200), (site.other, "cold", 1)):
        create_topic(account, name, count, config=TIERED | {"segment.ms": "1000"})
        producer = Producer(account.kafka_config())
        for index in range(count):
            producer.produce(name, b"cold", partition=index)
        assert producer.flush(120) == 0
        wait_until(partial(local_start, account, name), "the upload", timeout=120)
    body = struct.pack(">iiiibiii", -1, 0, 0, 1 << 24, 0, 0, -1, 1) + string("t") + struct.pack(">i", 200)
    body += b"".join(struct.pack(">iqqi", index, 0, -1, 1000) for index in range(200)) + bytes(4)
    connections = [stack.enter_context(site.hog.raw_kafka()) for _ in range(4)]
    flood(stack, [partial(each.call_bytes, 1, 7, body) for each in connections])
    return lambda: consume(site.other, "cold")[0]


WAYS = {
    "dns-queries": dns_queries,
    "schema-checks": schema_checks,
    "tiered-reads": delaying("jobs", tiered_reads),
    "record-memory": delaying("records", partial(batches, {})),
    "validation": delaying("validation", partial(batches, {"compression.type": "gzip"})),
    "kafka-requests-in-progress": delaying("requests", kafka_requests_in_progress),
    "shard-time": delaying("input", shard_time),
    "password-hashing": delaying("hashing", password_hashing),
    "parsing-threads": delaying("threads", parsing_threads),
    "cache-time": delaying("cache", cache_time),
    "views": views,
    "queries": queries,
}
ROWS = {"dns": dns} | {name: partial(holding, exhaust) for name, exhaust in WAYS.items()}
