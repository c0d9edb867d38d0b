"""Whatever many connections each make a node keep, it stays within --memory."""

import os
import queue
import select
import socket
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from functools import partial

import grpc
import pytest
import redis

from exhaust_ports import (
    SHARE_SESSION_LIMIT_REACHED,
    PausedClient,
    commit_offset,
    open_share_session,
    settled,
    string,
    watch_request,
)
from harness import create_topic, rpc, wait_until, xds
from harness.cache import RawConnection, client, with_cache
from harness.durable import api_of, start_open
from harness.raw_produce import produce_once
from ports import free_port
from test_cache_memory import encode
from test_key_memory import MIB
from test_memory_pools import MARGIN, REFUSALS, peak_mib, pool_mib

pytestmark = pytest.mark.long
LOCK, RANGE = "/v3lockpb.Lock/Lock", "/etcdserverpb.KV/Range"
FETCH, JOIN_GROUP, SASL_HANDSHAKE, SASL_AUTHENTICATE = 1, 11, 17, 36
HEADERS, CONTINUATION, END_HEADERS = 1, 9, 4

# A field that no request has, with half a MiB.
PADDING = b"\x7a" + rpc.RangeRequest(key=bytes(MIB // 2)).SerializeToString()[1:]


def etcd(node, stack, window=100):
    return stack.enter_context(closing(PausedClient(node.cluster.host, node.ports["etcd"], window=window)))


def send_headers(node, stack, last_flags):
    """One field of 60 kB, framed here because `h2` takes long to compress it."""
    caller, block = etcd(node, stack), b"\x00\x01x\x7f\xe1\xd3\x03" + b"v" * 60_000
    frames = [(HEADERS, 0), (CONTINUATION, 0), (CONTINUATION, 0), (CONTINUATION, last_flags)]
    for number, (kind, flags) in enumerate(frames):
        part = block[number * 16_000 :][:16_000]
        caller.socket.sendall(len(part).to_bytes(3, "big") + struct.pack(">bbi", kind, flags, 1) + part)


def long_http1_head(node, stack):
    idle = stack.enter_context(socket.create_connection((node.cluster.host, node.ports["etcd"]), 60))
    idle.sendall(b"POST /v3/kv/range HTTP/1.1\r\nHost: h\r\nLong: " + b"v" * 60_000)


def waiting_lock(node, stack):
    caller = etcd(node, stack)
    caller.call(LOCK, rpc.PutRequest(key=b"name").SerializeToString() + PADDING, end=True)
    caller.sync()


def send_fetches(node, count, padding=0, repetitions=1):
    """They wait for the first record of the topic."""
    body = struct.pack(">hhih", FETCH, 4, 1, 0) + struct.pack(">iiiibi", -1, 300_000, 1, 1, 0, 1)
    body += string("t") + struct.pack(">i", repetitions) + struct.pack(">iqi", 0, 0, 1) * repetitions
    body += bytes(padding)
    connection = node.cluster.raw_kafka(node)
    connection.socket.settimeout(0.1)
    connection.socket.sendall((struct.pack(">i", len(body)) + body) * count)
    return connection


def scram_challenge(node, _):
    connection, message = node.cluster.raw_kafka(node), b"n,,n=user,r=" + b"r" * (MIB // 2)
    connection.call_bytes(SASL_HANDSHAKE, 1, string("SCRAM-SHA-256"))
    connection.call_bytes(SASL_AUTHENTICATE, 0, struct.pack(">i", len(message)) + message)


# The number of clients, and what each does.
KEPT = {
    "headers": (1_900, lambda node, stack: send_headers(node, stack, END_HEADERS)),
    "incomplete headers": (1_900, lambda node, stack: send_headers(node, stack, 0)),
    "rejected HTTP/1 heads": (1_900, long_http1_head),
    "waiting locks": (400, waiting_lock),
    "waiting fetches": (400, lambda node, _: send_fetches(node, 1, MIB // 2)),
    "pipelined fetches": (400, lambda node, _: send_fetches(node, 250, 2_000)),
    "SCRAM challenges": (100, scram_challenge),
}


def start(make_cluster, size=1):
    return start_open(make_cluster(size, start=False), "--memory", "128MiB")


def start_secured(make_cluster):
    return with_cache(make_cluster(1, secured=True, start=False, flags=["--memory", "128MiB"]))


def connect_with_certificate(site, login):
    account = site.certificate(login)
    port, tls = account.port("resp"), account.ssl_context()
    return lambda: RawConnection(site.cluster.host, port, tls)


@pytest.mark.parametrize("name", KEPT)
def test_connections_keep_little(make_cluster, name):
    cluster, (count, connect) = start(make_cluster), KEPT[name]
    create_topic(cluster, "t")
    with ExitStack() as stack:
        for _ in range(count):
            with suppress(*REFUSALS):
                connect(cluster.nodes[0], stack)
        # Nothing tells when the node has read all that it will.
        time.sleep(2)
        cluster.etcd().put(b"key", b"value")
        assert peak_mib(cluster.nodes[0]) <= 128 * MARGIN


@pytest.mark.parametrize("count, size", [(300, MIB), (1_900, 60_000)])
def test_tls_keeps_no_large_buffers(make_cluster, count, size):
    site, value = start_secured(make_cluster), os.urandom(size)
    connect = connect_with_certificate(site, site.admin.login)

    def echoes(_):
        try:
            connection = stack.enter_context(connect())
        except OSError:
            return False
        assert connection.call("ECHO", value) == ("$", value)
        return True

    with ExitStack() as stack, ThreadPoolExecutor(8) as pool:
        assert min(count, 670) <= sum(pool.map(echoes, range(count))) <= 682
        assert peak_mib(site.cluster.nodes[0]) <= 128 * MARGIN


def test_a_tenant_gets_its_share_of_redis_connections(make_cluster):
    site = start_secured(make_cluster)
    hog, other = site.create_tenant("hog"), site.create_tenant("other")
    connect = connect_with_certificate(site, hog.login)
    with ExitStack() as stack:
        replies = (stack.enter_context(connect()).call("PING") for _ in range(400))
        assert b"max number of clients" in next((text for kind, text in replies if kind == "-"), b"")
        with pytest.raises(redis.ConnectionError, match="max number of clients"):
            client(hog).ping()
        assert client(other).ping()
        assert "hog" in site.admin.cli("tenant", "list").stdout
    wait_until(lambda: client(hog).ping(), "room", ignore=redis.RedisError)


def test_an_admin_takes_nothing_from_a_tenants_share(make_cluster):
    site = start_secured(make_cluster)
    tenant, connect = site.create_tenant("tenant"), connect_with_certificate(site, site.admin.login)
    with ExitStack() as stack:
        for _ in range(300):
            assert stack.enter_context(connect()).call("PING") == ("+", b"PONG")
        assert client(tenant).ping()


def test_the_first_tenant_finds_room_beside_older_connections(make_cluster):
    site = start_secured(make_cluster)
    connect = connect_with_certificate(site, "app")
    with ExitStack() as stack:
        older = [stack.enter_context(connect()) for _ in range(300)]
        assert {connection.call("PING")[0] for connection in older} == {"+"}
        assert client(site.create_tenant("first")).ping()
        # A third of the node's 682 connections is for the port, and half of that for one tenant.
        assert 110 <= [connection.call("PING")[0] for connection in older].count("+") <= 114


def unread_http1(port, path, count):
    def connect(node, stack):
        reader = stack.enter_context(socket.create_connection((node.cluster.host, node.ports[port]), 60))
        reader.sendall(b"GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n" % path * count)

    return connect


def unread_http2_pages(node, stack, window):
    caller = etcd(node, stack, window)
    head = {":method": "GET", ":path": "/metrics", ":scheme": "http", ":authority": "h"}
    for stream in range(1, 40, 2):
        caller.http.send_headers(stream, head.items(), end_stream=True)
    caller.socket.sendall(caller.http.data_to_send())


def unread_values(node, stack, window):
    caller = etcd(node, stack, window)
    for _ in range(10):
        caller.call(RANGE, rpc.RangeRequest(key=b"large").SerializeToString(), end=True)
    caller.socket.sendall(caller.http.data_to_send())


UNREAD = {
    "metrics": unread_http1("http", b"/metrics", 30),
    "console files": unread_http1("http", b"/console/app.css", 300),
    "metrics on the etcd port": unread_http1("etcd", b"/metrics", 30),
    "HTTP/2 metrics": partial(unread_http2_pages, window=100),
    "HTTP/2 metrics, open window": partial(unread_http2_pages, window=1 << 30),
    "values, open window": partial(unread_values, window=1 << 30),
    "values but for their ends": partial(unread_values, window=MIB - 100),
}


@pytest.mark.parametrize("name", UNREAD)
def test_unread_responses_keep_little(make_cluster, name):
    cluster = start(make_cluster)
    node = cluster.nodes[0]
    cluster.etcd().put(b"large", bytes(MIB))
    create_topic(cluster, "t" * 200, partitions=250)
    with ExitStack() as stack:
        for number in range(500):
            with suppress(*REFUSALS):
                UNREAD[name](node, stack)
            # Requests that arrive together share a page.
            if number % 4 == 0:
                time.sleep(0.02)
        time.sleep(5)
        assert peak_mib(node) <= 128 * MARGIN
    wait_until(lambda: node.metric("process_cpu_seconds_total"), "a scrape", ignore=(OSError, KeyError))


RETURNING = {
    RANGE: rpc.RangeRequest(key=b"key/1"),
    "/etcdserverpb.KV/Txn": rpc.TxnRequest(
        success=[rpc.RequestOp(request_range=rpc.RangeRequest(key=b"key/1"))]
    ),
    "/etcdserverpb.KV/Put": rpc.PutRequest(key=b"key/1", ignore_value=True, prev_kv=True),
    # An election's name is the first field too.
    "/v3electionpb.Election/Leader": rpc.RangeRequest(key=b"key"),
}


@pytest.mark.parametrize("method", RETURNING)
@pytest.mark.parametrize("size, window", [(MIB, 1 << 30), (250_000, 100), (60_000, 100)])
def test_a_burst_of_unread_replies_keeps_little(make_cluster, method, size, window):
    cluster = start(make_cluster)
    cluster.etcd().put(b"key/1", os.urandom(size))
    with ExitStack() as stack:
        callers = [etcd(cluster.nodes[0], stack, window) for _ in range(1_900)]
        for caller in callers:
            for _ in range(2):
                caller.call(method, RETURNING[method].SerializeToString(), end=True)
        for caller, data in [(caller, caller.http.data_to_send()) for caller in callers]:
            caller.socket.sendall(data)
        time.sleep(3)
        assert peak_mib(cluster.nodes[0]) <= 128 * MARGIN


def test_a_burst_of_unread_gateway_gets_keeps_little(make_cluster):
    cluster, body = start(make_cluster), b'{"key":"a2V5"}'
    cluster.etcd().put(b"key", os.urandom(500_000))
    request = b"POST /v3/kv/range HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s" % (
        len(body),
        body,
    )
    with ExitStack() as stack:
        readers = [stack.enter_context(socket.socket()) for _ in range(1_900)]
        for reader in readers:
            reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2_048)
            reader.connect((cluster.host, cluster.nodes[0].ports["etcd"]))
        for reader in readers:
            reader.sendall(request * 8)
        time.sleep(5)
        assert peak_mib(cluster.nodes[0]) <= 128 * MARGIN


def test_a_write_beside_unread_gets_returns_its_former_value(make_cluster):
    cluster = start(make_cluster)
    healthy, former = cluster.etcd(), os.urandom(20_000)
    healthy.put(b"key", os.urandom(250_000))
    healthy.put(b"own", former)
    with ExitStack() as stack:
        for _ in range(200):
            caller = etcd(cluster.nodes[0], stack)
            caller.call(RANGE, rpc.RangeRequest(key=b"key").SerializeToString(), end=True)
            caller.sync()
        deletion = rpc.DeleteRangeRequest(key=b"own", prev_kv=True)
        assert healthy.kv.DeleteRange(deletion, timeout=90).prev_kvs[0].value == former


def test_unread_gets_over_tls_keep_little(make_cluster):
    site = start_secured(make_cluster)
    site.admin.etcd().put(b"key", os.urandom(MIB))
    address = site.cluster.host, site.admin.port("etcd")
    with ExitStack() as stack:
        tls = site.admin.ssl_context()
        callers = [
            stack.enter_context(closing(PausedClient(*address, tls, window=1 << 30))) for _ in range(640)
        ]
        for caller in callers:
            for _ in range(10):
                caller.call(RANGE, rpc.RangeRequest(key=b"key").SerializeToString(), end=True)
            with suppress(OSError):
                caller.socket.sendall(caller.http.data_to_send())
        time.sleep(8)
        assert peak_mib(site.cluster.nodes[0]) <= 128 * MARGIN


def test_stalled_watchers_leave_room_for_reads_and_small_events(make_cluster):
    cluster, requests = start(make_cluster), queue.SimpleQueue()
    node, healthy = cluster.nodes[0], cluster.etcd()
    healthy.put(b"read", bytes(MIB // 2))
    with ExitStack() as stack:
        for _ in range(300):
            etcd(node, stack).watch(b"large", 1)
        requests.put(watch_request(b"small"))
        stack.callback(requests.put, None)
        # The stalled ones would need over a minute to be disconnected.
        events = healthy.watch.Watch(iter(requests.get, None), timeout=30)
        assert next(events).created
        healthy.put(b"large", bytes(MIB))
        for number in range(3):
            healthy.put(b"small", b"%d" % number)
            assert [event.kv.value for event in next(events).events] == [b"%d" % number]
        assert healthy.kv.Range(rpc.RangeRequest(key=b"read"), timeout=20).kvs[0].value == bytes(MIB // 2)


def test_stalled_scrapers_are_disconnected(make_cluster):
    cluster = start(make_cluster)
    node = cluster.nodes[0]
    create_topic(cluster, "t" * 200, partitions=250)
    with ExitStack() as stack:
        for _ in range(20):
            UNREAD["metrics"](node, stack)
        time.sleep(2)
        wait_until(
            lambda: node.metric("process_cpu_seconds_total"), "a scrape", 40, ignore=(OSError, KeyError)
        )


def test_unread_xds_responses_keep_little(make_cluster):
    cluster, port, services = make_cluster(1, start=False), free_port(), ["a", "b", "c"]
    api = api_of(start_open(cluster, "--memory", "128MiB", "--xds", f"{cluster.host}:{port}"))

    def register(number):
        path = f"services/{services[number % 3]}/instances/i{number}"
        body = {"address": "127.0.0.1", "port": 1 + number, "ttl_seconds": 3600, "zone": f"zone-{number:050}"}
        wait_until(lambda: api.status("PUT", path, body) == 200, path)

    with ExitStack() as stack, ThreadPoolExecutor(16) as pool:
        list(pool.map(register, range(6_000)))
        names = ((3, name) for name in services)
        request = xds.encode((2, xds.encode((1, "client"))), *names, (4, xds.TYPES["endpoint"]))
        for _ in range(400):
            caller = stack.enter_context(closing(PausedClient(cluster.host, port)))
            caller.call(xds.ADS, request)
            caller.sync()
        time.sleep(8)
        assert peak_mib(cluster.nodes[0]) <= 128 * MARGIN
    with grpc.insecure_channel(f"{cluster.host}:{port}") as channel:
        requests = queue.SimpleQueue()
        requests.put(request)
        response = next(channel.stream_stream(xds.ADS)(iter(requests.get, None), timeout=60))
        requests.put(None)
        assert sum(len(xds.endpoint_ports(each)) for each in xds.select(response, 2, 2)) == 6_000


def test_a_long_redis_password_is_rejected_unchecked(make_cluster):
    site = start_secured(make_cluster)
    with connect_with_certificate(site, site.admin.login)() as connection:
        assert b"too long" in connection.call("AUTH", "user", b"p" * 70_000)[1]


def test_transactions_without_a_quorum_keep_little(make_cluster):
    cluster = start(make_cluster, 3)
    survivor, *others = cluster.nodes
    reads = [rpc.RequestOp(request_range=rpc.RangeRequest(key=b"k"))] * 110
    request = rpc.TxnRequest(compare=[rpc.Compare(key=b"k")], success=reads, failure=reads)
    with ExitStack() as stack:
        callers = [etcd(survivor, stack) for _ in range(1_900)]
        for _ in range(4):
            callers[0].call("/etcdserverpb.KV/Txn", request.SerializeToString(), end=True)
        data = callers[0].http.data_to_send()
        for node in others:
            node.kill()
        for caller in callers:
            caller.socket.sendall(data)
        time.sleep(3)
        assert peak_mib(survivor) <= 128 * MARGIN


def test_subscriptions_fit_the_smallest_node(make_cluster):
    cluster = make_cluster(3, start=False)
    for node, memory in zip(cluster.nodes, ["128MiB", "4GiB", "4GiB"], strict=True):
        node.flags += ["--memory", memory]
    small, large, _ = start_open(cluster).nodes
    with ExitStack() as stack:
        kinds = set()
        for number in range(200):
            connection = stack.enter_context(RawConnection(cluster.host, large.ports["resp"]))
            connection.socket.sendall(encode(b"PSUBSCRIBE", *[b"p%d-%d*" % (number, n) for n in range(350)]))
            kinds.add(connection.read()[0])
        assert kinds == {"*", "-"} and peak_mib(small) <= 128 * MARGIN


def test_waiting_requests_do_not_hold_up_a_producer(make_cluster):
    cluster = start(make_cluster)
    create_topic(cluster, "t")
    broker = cluster.raw_kafka()
    assert settled(commit_offset, broker, 0) == 0
    # Each group's second rebalance waits for its first member, which does not join again.
    for number in range(16 + 500):
        body = struct.pack(">hhih", JOIN_GROUP, 1, 1, 0) + string(f"group-{number % 16}")
        body += struct.pack(">ii", 300_000, 300_000) + string("") + string("consumer") + struct.pack(">i", 1)
        body += string("range") + struct.pack(">i", 50_000) + bytes(50_000)
        member = cluster.raw_kafka()
        member.socket.sendall(struct.pack(">i", len(body)) + body)
        if number < 16:
            member.read_frame()
    wait_until(lambda: pool_mib(cluster.nodes[0], "requests") > 16, "the joins")
    assert produce_once(broker, "t", bytes(200_000)) == 0


def test_a_fetch_that_repeats_its_partition_ends_cheaply(make_cluster):
    cluster = start(make_cluster)
    create_topic(cluster, "t")
    node = cluster.nodes[0]
    connections = [send_fetches(node, 1, repetitions=3_900) for _ in range(100)]
    time.sleep(2)
    before = node.metric("process_cpu_seconds_total")
    for connection in connections:
        connection.socket.close()
    time.sleep(1)
    cluster.etcd().put(b"key", b"value")
    assert node.metric("process_cpu_seconds_total") - before < 2


def test_share_sessions_count_their_partitions(make_cluster):
    cluster = start(make_cluster)
    connections = [cluster.raw_kafka() for _ in range(4)]
    codes = (open_share_session(connections[n % 4], f"group-{n}", 20_000) for n in range(4 * 64))
    assert next(filter(None, codes), None) == SHARE_SESSION_LIMIT_REACHED
    assert peak_mib(cluster.nodes[0]) <= 128 * MARGIN


def test_the_number_of_connections_follows_the_memory(make_cluster):
    cluster, closed = start(make_cluster), select.poll()
    with ExitStack() as stack:
        for _ in range(2_500):
            idle = socket.create_connection((cluster.host, cluster.nodes[0].ports["resp"]), 60)
            closed.register(stack.enter_context(idle), select.POLLIN)
        wait_until(lambda: len(closed.poll(0)) >= 2_500 - 2_048, "the rejections")
        assert len(closed.poll(0)) < 500
        assert api_of(cluster).get("topics")["items"] == []
    wait_until(lambda: cluster.etcd().put(b"key", b"value"), "room", ignore=grpc.RpcError)
