"""A node answers as a settled node would, or with a retriable error, while it catches up.

The sweep sends the rows of access/*.txt to one node while it restarts, joins, resumes after a pause, installs
a snapshot and changes its leader. Before each phase, the cluster changes what these callers may do:

    anonymous   has no credentials
    revoked     an admin whose token was revoked while the node was away
    stranger    a user without ACLs, in a tenant that was created while the node was away
    admin       the admin of that tenant, who sends the rows that only read
"""

import http.client
import itertools
import queue
import re
import signal
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager, suppress
from copy import copy

import grpc
import pytest
from kafka.protocol.consumer import FetchRequest

from access.exchanges import EXCHANGES, LoginError
from harness import cache, create_topic, produce, rpc, wait_until
from harness.admin import AdminAPI, APIError, add_http_listeners, with_admin_api
from harness.cluster import PASSWORD, USER
from test_access_matrix import Site, table

KAFKA_RETRIABLE = {"5", "6", "7", "14", "15", "16", "41", "74", "75", "78"}
RETRIABLE = {"etcd": {"14"}, "gateway": {"503"}, "http": {"503"}, "kafka": KAFKA_RETRIABLE}
RETRIABLE |= {"cache": {"CLUSTERDOWN", "TRYAGAIN"}}
READS = re.compile(
    r"^GET |^GET$|^MGET$|^Metadata|^Fetch|^List|^Describe|/(Range|Watch|Status|List\w+)$|/range$|/watch$"
)
# Long polls, and rows that name what earlier rows of the matrix create.
SKIPPED_READS = re.compile(r"wait_ms|changes|Share|Transactions")
BULK = bytes(1_000_000)


def attempt(site, protocol, row, token):
    """The answer, or None if the client should retry."""
    try:
        with EXCHANGES[protocol](site, row, token) as exchange:
            answer = exchange.finish()
    except LoginError as error:
        return None if error.answer in RETRIABLE[protocol] else f"login: {error.answer}"
    except TimeoutError:
        return "timeout"
    except (OSError, http.client.HTTPException):
        return None
    # As in etcd, locks and elections report every error with the same code.
    is_unavailable = answer in ("2", "500") and re.search("leader|caught|timed", str(exchange.detail))
    return None if is_unavailable or answer in RETRIABLE[protocol] | {"closed"} else answer


class Sweep:
    """Three secured nodes, of which the first stays up. `stride` selects every nth row."""

    def __init__(self, cluster, stride):
        self.cluster, self.site, self.stride = cluster, Site(cluster), stride
        self.site.create_tenant("old")
        self.phases = itertools.count()

    def at(self, node):
        site = copy(self.site)
        site.node = node
        # An exchange sets the context's ALPN protocols, so threads cannot share one.
        site.tls = site.root.ssl_context()
        return site

    def change_access(self):
        """Return the requests of a phase: its protocol, row, caller and token."""
        site, phase = self.site, next(self.phases)
        tenant = f"late{phase}"
        tokens = {"anonymous": None, "revoked": site.token("old")}
        tokens |= {"stranger": site.token(tenant, "nobody"), "admin": site.token(tenant)}
        wait_until(lambda: site.api.post("revocations", {"token": tokens["revoked"]}), ignore=Exception)
        site.create_tenant(tenant)
        return [
            (protocol, row, caller, token)
            for protocol in EXCHANGES
            for index, row in enumerate(table(protocol))
            for caller, token in tokens.items()
            if (index + phase) % self.stride == 0 and self.applies(row, caller)
        ]

    @staticmethod
    def applies(row, caller):
        is_read = READS.search(row.operation) and not SKIPPED_READS.search(row.operation)
        return caller != "admin" or row.caller == "tenant" and is_read

    @contextmanager
    def checking(self, node, requests):
        """Send the requests to the node until it is ready after the block, and then each once more."""
        is_over = threading.Event()

        def send(share):
            site, remaining, seen = self.at(node), len(share), {}
            for request in itertools.cycle(share):
                remaining -= is_over.is_set()
                if remaining < 0:
                    return seen
                protocol, row, _, token = request
                if (answer := attempt(site, protocol, row, token)) is None:
                    time.sleep(0.02)
                else:
                    seen.setdefault(request, set()).add(answer)

        # Each protocol and caller has a thread, so that all of them meet the node's first moments.
        shares = {}
        for protocol, row, caller, token in requests:
            shares.setdefault((protocol, caller), []).append((protocol, row, caller, token))
        with ThreadPoolExecutor(len(shares)) as pool:
            senders = [pool.submit(send, share) for share in shares.values()]
            try:
                yield
                node.wait_ready()
            finally:
                is_over.set()
            seen = [sender.result() for sender in senders]
            assert sum(map(len, seen)) > len(requests) / 2, "the node answered too few requests"
            wrong = list(itertools.chain(*pool.map(lambda found: self.compare(node, found), seen)))
        assert not wrong, "\n".join(wrong)

    def compare(self, node, seen):
        """Describe the answers that settled nodes do not give."""
        # Only a partition's leader and a group's coordinator answer some Kafka requests.
        sites, wrong = [self.at(self.site.node), self.at(node)] * 2, []
        for (protocol, row, caller, token), answers in seen.items():
            for site in sites:
                if answers:
                    answers.discard(attempt(site, protocol, row, token))
            if answers:
                wrong.append(f"{protocol} {row.operation} by {caller}: {sorted(answers)}")
        return wrong

    def write_backlog(self, count):
        client = self.site.tenants.admin.etcd(self.site.node)
        for _ in range(count):
            retrying(lambda: client.put(b"backlog", BULK))

    def restart(self, backlog=10):
        node = self.cluster.nodes[2]
        node.stop()
        self.write_backlog(backlog)
        with self.checking(node, self.change_access()):
            node.start(wait=False)

    def join(self):
        node = self.cluster.new_node()
        node.flags += self.site.flags
        cache.add_listeners(node)
        add_http_listeners(node)
        requests = self.change_access()
        wait_until(lambda: self.site.tenants.admin.cli("cluster", "add", node.peer), ignore=AssertionError)
        with self.checking(node, requests):
            node.start(wait=False)

    def rejoin(self):
        node = self.cluster.nodes[2]
        node.process.freeze()
        # A shorter pause is ordinary replication lag.
        time.sleep(4)
        self.write_backlog(10)
        with self.checking(node, self.change_access()):
            node.process.send_signal(signal.SIGCONT)

    def install_snapshot(self):
        self.restart(backlog=300)
        assert "installed a snapshot" in self.cluster.nodes[2].log

    def change_leader(self):
        requests = self.change_access()
        first, *others = self.cluster.nodes[:3]
        # Each leader of the node's groups is lost once.
        for node in others:
            with self.checking(first, requests):
                node.kill()
                first.wait_ready()
                node.start()


@pytest.mark.long
def test_a_sample_of_the_matrix_while_a_node_restarts(make_cluster):
    Sweep(make_cluster(3, secured=True, start=False), stride=6).restart()


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize("phase", ["restart", "join", "rejoin", "install_snapshot", "change_leader"])
def test_the_whole_matrix(make_cluster, phase):
    getattr(Sweep(make_cluster(3, secured=True, start=False), stride=1), phase)()


def retrying(call):
    """Repeat a call while the node is unavailable, and return its result or its other error."""

    def outcome():
        try:
            return [call()]
        except grpc.RpcError as error:
            return error.code() != grpc.StatusCode.UNAVAILABLE and [error.code()]

    return wait_until(outcome, "an answer", 120, interval=0.005)[0]


def enable_authentication(cluster):
    for words in (
        ["user", "add", f"{USER}:{PASSWORD}"],
        ["user", "grant-role", USER, "root"],
        ["auth", "enable"],
    ):
        wait_until(lambda words=words: cluster.etcdctl(*words), words[0], ignore=AssertionError)
    cluster.auth_enabled = True


@pytest.mark.long
def test_a_transaction_across_a_pause_ends_with_its_exec(make_cluster):
    cluster = make_cluster(3, start=False)
    for node in cluster.nodes:
        cache.add_listeners(node)
    node, *others = cluster.start().nodes
    with socket.create_connection((cluster.host, node.ports["resp"]), 60) as connection:
        replies = connection.makefile("rb")

        def call(command):
            connection.sendall(command + b"\r\n")
            return replies.readline()

        wait_until(lambda: call(b"SET key 1") == b"+OK\r\n", "the cache")
        assert [call(b"MULTI"), call(b"SET key 2")] == [b"+OK\r\n", b"+QUEUED\r\n"]
        node.process.freeze()
        try:
            # Longer than a pause that counts as lag, and than a command's wait.
            time.sleep(6)
            for other in others:
                other.process.freeze()
            connection.sendall(b"EXEC\r\n")
            node.process.send_signal(signal.SIGCONT)
            resumed_at = time.monotonic()
            assert node.get("/health?serializable=true")[0] == 200
            reply = replies.readline()
            assert time.monotonic() - resumed_at > 1, reply
        finally:
            for each in cluster.nodes:
                each.process.send_signal(signal.SIGCONT)
        # A node that is cut off before the wait ends accepts EXEC, and then fails the transaction.
        if reply == b"*1\r\n":
            reply = replies.readline()
        assert reply.startswith(b"-CLUSTERDOWN"), reply
        with suppress(ConnectionError):
            assert call(b"PING") in (b"+PONG\r\n", b"")


def waiting_reads(account, node):
    """Calls that wait for the next change of a key, a partition or a service, and return it."""
    api, kafka = AdminAPI.of(account, node), account.raw_kafka(node)
    create = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"key"))
    watch = account.etcd(node).watch.Watch(iter([create]))
    revision, version = next(watch).header.revision, api.get("services/shop")["version"]
    topic = FetchRequest.FetchTopic
    partitions = [topic.FetchPartition(partition=0, fetch_offset=0, partition_max_bytes=1000)]
    topics = [topic(topic="orders", partitions=partitions)]
    fetch = FetchRequest(
        version=11, replica_id=-1, rack_id="a", max_wait_ms=30_000, min_bytes=1, topics=topics
    )
    position = {"after": revision, "keyspace_id": api.get("keyspaces/default/keys")["keyspace_id"]}
    return {
        "watch": lambda: next(watch),
        "fetch": lambda: bytes(kafka.call(fetch).responses[0].partitions[0].records or b""),
        "changes": lambda: api.get("keyspaces/default/changes", **position, wait_ms=30_000),
        "service": lambda: api.get("services/shop", after=version, wait_ms=30_000),
    }


@pytest.mark.long
def test_reads_that_wait_across_a_pause_get_nothing_from_after_their_revocation(make_cluster):
    tenants = with_admin_api(make_cluster(3, secured=True, start=False))
    admin, user = tenants.create_tenant("acme"), tenants.create_user("acme/ann")
    api, etcd, (first, _, node) = AdminAPI.of(admin), admin.etcd(), tenants.cluster.nodes

    def change_acls(change, user, names):
        rules = [
            {"user": user, "operation": "all", "resource_type": kind, "resource_name": name}
            for kind, name in itertools.product(("keyspace", "topic", "service"), names)
        ]
        wait_until(lambda: api.patch("acls", {change: rules}), "an ACL change", ignore=APIError)

    def write(text):
        retrying(lambda: etcd.put(b"key", text.encode()))
        body = {"address": "10.0.0.1", "port": 80, "ttl_seconds": 3600}
        wait_until(lambda: api.put(f"services/shop/instances/{text}", body), "an instance", ignore=APIError)

    create_topic(admin, "orders")
    write("public")
    change_acls("add", "ann", ["*"])
    tenants.sync()
    renewal = rpc.LeaseKeepAliveRequest(ID=etcd.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=600)).ID)
    renewals = queue.SimpleQueue()
    renewed = user.etcd(node).lease.LeaseKeepAlive(iter(renewals.get, None))
    renewals.put(renewal)
    next(renewed)
    with ThreadPoolExecutor(8) as pool:
        reads = {name: pool.submit(read) for name, read in waiting_reads(user, node).items()}
        permitted = {name: pool.submit(read) for name, read in waiting_reads(admin, node).items()}
        time.sleep(1)
        assert not any(read.done() for read in reads.values())
        node.process.freeze()
        try:
            time.sleep(4)
            # The backlog makes the metadata catch up last.
            for change in ["add", "remove"] * 75:
                change_acls(change, "other", [f"{number:060}" for number in range(20)])
            change_acls("remove", "ann", ["*"])
            renewals.put(renewal)
            renewals.put(None)
            write("secret")
            produce(admin, "orders", [b"secret"], {"bootstrap.servers": first.kafka})
        finally:
            node.process.send_signal(signal.SIGCONT)
        assert permitted["watch"].result().events[0].kv.value == b"secret"
        wait(permitted.values(), timeout=10)
        assert [name for name, read in permitted.items() if not read.done()] == []
        with pytest.raises(grpc.RpcError):
            next(renewed)
        assert [
            name for name, read in reads.items() if "secret" in str(read.exception() or read.result())
        ] == []


@pytest.mark.long
def test_a_cache_read_that_waits_for_a_link_across_a_pause_is_authorized_again(make_cluster):
    tenants = cache.with_cache(make_cluster(3, secured=True, start=False))
    admin, user = tenants.create_tenant("acme"), tenants.create_user("acme/ann")
    api, writer, (*peers, node) = AdminAPI.of(admin), cache.client(admin), tenants.cluster.nodes
    rules = [{"user": "ann", "operation": "all", "resource_type": "cache-key", "resource_name": "*"}]
    api.patch("acls", {"add": rules})
    tenants.sync()
    readers = {f"key{number}": cache.RawConnection.of(user, node) for number in range(12)}

    def send_signal(number, nodes):
        for each in nodes:
            each.process.send_signal(number)

    def write(key, value):
        wait_until(lambda: writer.set(key, value), "a write", ignore=cache.UNAVAILABLE)

    for key in readers:
        write(key, "public")
    with ThreadPoolExecutor(len(readers)) as pool:
        try:
            send_signal(signal.SIGSTOP, peers)
            for key, reader in readers.items():
                reader.send([["GET", key]])
            time.sleep(0.3)
            send_signal(signal.SIGSTOP, [node])
            send_signal(signal.SIGCONT, peers)
            time.sleep(3)
            wait_until(lambda: api.patch("acls", {"remove": rules}), "an ACL change", ignore=APIError)
            for key in readers:
                pool.submit(write, key, "secret")
            time.sleep(1)
        finally:
            send_signal(signal.SIGCONT, [node, *peers])
    for reader in readers.values():
        with reader:
            assert reader.read()[1] != b"secret"


def test_a_joining_member_needs_a_login_and_is_ready_once_it_votes(make_cluster):
    cluster = make_cluster(1)
    founder, client = cluster.nodes[0], cluster.etcd()
    client.put(b"secret", b"value")
    for number in range(20):
        client.put(b"bulk/%d" % number, BULK)
    enable_authentication(cluster)
    node = cluster.new_node()
    wait_until(lambda: cluster.cli("cluster", "add", node.peer), "cluster add", ignore=AssertionError)
    anonymous = cluster.etcd(node, login=False)
    node.start(wait=False)
    assert retrying(lambda: anonymous.get(b"secret", serializable=True)) == grpc.StatusCode.INVALID_ARGUMENT
    node.wait_ready()
    # Of two voters, neither commits alone.
    client = cluster.etcd(founder)
    node.kill()
    with pytest.raises(grpc.RpcError):
        client.kv.Put(rpc.PutRequest(key=b"alone"), timeout=2)


@pytest.mark.long
def test_a_restarted_member_watches_from_now_and_rejects_expired_tokens(make_cluster):
    cluster = make_cluster(3, flags=["--auth-token-ttl", "3"])
    cluster.cli("keyspace", "create", "plain")
    enable_authentication(cluster)
    token, issued_at = cluster.etcd().metadata, time.monotonic()
    node, writer = cluster.nodes[2], cluster.etcd(keyspace="plain")
    node.stop()
    for number in range(20):
        revision = retrying(lambda number=number: writer.put(b"bulk/%d" % number, BULK)).header.revision
    time.sleep(max(0, issued_at + 4 - time.monotonic()))

    reader, holder = cluster.etcd(node, keyspace="plain"), cluster.etcd(node, login=False)
    holder.metadata.extend(token)
    request = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"key"))
    node.start(wait=False)
    assert retrying(lambda: next(reader.watch.Watch(iter([request])))).header.revision == revision
    assert retrying(lambda: holder.get(b"key")) == grpc.StatusCode.UNAUTHENTICATED
