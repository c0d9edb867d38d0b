"""A transactional pipeline and a kube-apiserver on three secured nodes whose disks misbehave.

File system calls fail at random, bytes are flipped in flushed records on two nodes, and the third is
replaced, while an anonymous client keeps trying to read. The scenario runs once, and each test checks one
result. $PACKAGE_COUNT limits how much of Debian's package index is used; $FAULT_SEED varies the faults.
"""

import http.client
import os
import signal
import threading
from collections import Counter
from contextlib import ExitStack, suppress
from types import SimpleNamespace

import grpc
import pytest
from kafka.protocol.consumer import FetchRequest
from kafka.protocol.metadata import MetadataRequest

from harness import rpc, wait_until
from harness.damage import flip_record, holds_record
from harness.etcd import EtcdClient
from harness.file_faults import FileFaults
from harness.kafka import RawKafka
from harness.kubernetes import KUBE_APISERVER
from harness.tenants import Tenants
from harness.workloads import ConfigMaps, JavaPipeline, Workload, package_index, wait_for_progress

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]

SEED = int(os.environ.get("FAULT_SEED", 1))
FAULT_RATE, FAULTS_MIN = 0.0003, 6
# Twice the nodes' record memory, so that records are flushed.
INPUT_BYTES_MIN = 16 << 20
# The distance between two corruptions in one partition, which puts them in different blocks.
DISTANCE = 256 << 10
CRASH_SIGNALS = {signal.SIGABRT, signal.SIGBUS, signal.SIGILL, signal.SIGSEGV, signal.SIGTRAP}


class Supervisor(Workload):
    """Restarts the nodes that exit, as a service manager would."""

    def start(self, nodes):
        self._nodes, self._lock, self.exits = list(nodes), threading.Lock(), []
        self._repeat(self._restart, 0.2)
        # No node may be started once the cluster has been torn down.
        self.callback(self.stop)
        return self

    def _restart(self):
        with self._lock:
            for node in self._nodes:
                if not node.is_running:
                    self.exits.append((node.name, node.process.returncode))
                    node.start(wait=False)

    def watch(self, nodes):
        with self._lock:
            self._nodes = list(nodes)


class AnonymousReader(Workload):
    """Asks every node, including one that is starting or joining, for data without logging in."""

    def start(self):
        self.leaks, self.rejections = [], Counter()
        self._repeat(self._read, 0.05)
        return self

    def _read(self):
        for node in self.cluster.running:
            for read in (self._keys, self._events, self._snapshot, self._topics, self._admin_api):
                found = None
                with suppress(grpc.RpcError, OSError, http.client.HTTPException):
                    found = read(node)
                if found:
                    self.leaks.append((node.name, read.__name__, repr(found)[:200]))
                else:
                    self.rejections[node.name] += 1

    def _etcd(self, node):
        return EtcdClient(node.etcd, self.cluster.ca.cert, timeout=1)

    def _keys(self, node):
        with self._etcd(node) as client:
            return client.prefix(b"/", serializable=True)

    def _events(self, node):
        request = rpc.WatchCreateRequest(key=b"\0", range_end=b"\0", start_revision=1)
        with self._etcd(node) as client:
            for response in client.watch.Watch(iter([rpc.WatchRequest(create_request=request)])):
                if response.events or response.canceled:
                    return list(response.events)
        return None

    def _snapshot(self, node):
        with self._etcd(node) as client:
            return next(client.maintenance.Snapshot(rpc.SnapshotRequest())).blob

    def _topics(self, node):
        with RawKafka(self.cluster.host, node.ports["kafka"], self.cluster.ssl_context()) as connection:
            return fetch(connection, "packages", 0)

    def _admin_api(self, node):
        status, body = node.get("/api/v1/topics")
        return status == 200 and body

    def progress(self):
        return self.rejections.total()


def fetch(connection, topic, partition):
    """The first megabyte of a partition's batches, as they are stored."""
    wanted = FetchRequest.FetchTopic.FetchPartition(
        partition=partition, fetch_offset=0, partition_max_bytes=1 << 20
    )
    topics = [FetchRequest.FetchTopic(topic=topic, partitions=[wanted])]
    request = FetchRequest(version=10, replica_id=-1, max_bytes=1 << 20, session_epoch=-1, topics=topics)
    responses = connection.call(request).responses
    return responses and bytes(responses[0].partitions[0].records or b"")


def marker(cluster, topic, partition, position):
    """Bytes from the middle of the first batch with records that begins at or after `position`."""

    def find():
        with cluster.raw_kafka() as connection:
            listed = connection.call(MetadataRequest(version=4, topics=[(topic,)])).topics[0].partitions
        (leader,) = (each.leader_id for each in listed if each.partition_index == partition)
        with cluster.raw_kafka(cluster.brokers()[leader]) as connection:
            batches, start = fetch(connection, topic, partition), 0
        while start < len(batches):
            size = 12 + int.from_bytes(batches[start + 8 : start + 12], "big")
            # A transaction marker is shorter.
            if start >= position and size > 256:
                return batches[start + size // 2 :][:24]
            start += size
        return None

    return wait_until(find, f"a batch of {topic}", 300, ignore=(OSError, LookupError, ValueError), interval=1)


def corrupt(cluster, nodes):
    """Flip bytes in partition 0 of both topics on each node, and return the nodes and original bytes."""
    places = [
        (node, marker(cluster, topic, 0, number * DISTANCE))
        for number, node in enumerate(nodes)
        for topic in JavaPipeline.TOPICS
    ]
    wait_until(lambda: all(holds_record(*place) for place in places), "flushed records", 600, interval=1)
    for node, content in places:
        flip_record(node, content)
    return places


def padded(packages):
    missing = INPUT_BYTES_MIN - sum(map(len, packages.values()))
    return {f"padding-{n}": os.urandom(10_000).hex() for n in range(missing // 20_000)} | packages


def wait_until_ready(nodes):
    for node in nodes:
        wait_until(lambda node=node: node.wait_ready() is None, f"{node}", 300, ignore=AssertionError)


@pytest.fixture(scope="module")
def job(make_module_cluster, java):
    packages = package_index(int(os.environ.get("PACKAGE_COUNT", 0)) or None)
    cluster = make_module_cluster(3, secured=True, start=False, flags=["--record-memory-bytes", "8MiB"])
    first, second, old = cluster.nodes
    faults = {}

    def prepare(node):
        faults[node] = FileFaults(node.folder, node.data)
        node.env |= faults[node].env

    def injected():
        return sum(len(each.injected) for each in faults.values())

    for node in cluster.nodes:
        prepare(node)
    tenants = Tenants(cluster)
    with ExitStack() as stack:
        loads = {"anonymous": stack.enter_context(AnonymousReader(cluster)).start()}
        if KUBE_APISERVER:
            loads["kubernetes"] = stack.enter_context(ConfigMaps(tenants.admin)).start(packages)
        loads["pipeline"] = stack.enter_context(JavaPipeline(tenants.root)).start(java, padded(packages))
        wait_for_progress(loads.values(), "at the start")

        supervisor = stack.enter_context(Supervisor(cluster)).start(cluster.nodes)
        for number, node in enumerate(cluster.nodes):
            faults[node].fail_at_random(SEED * 10 + number, FAULT_RATE)
        flipped = corrupt(cluster, [first, second])
        wait_for_progress(loads.values(), "with corrupt records")

        # A removed node exits for good.
        faults[old].stop()
        wait_until_ready([old])
        supervisor.watch([first, second])
        new = cluster.new_node()
        tenants.add_certificate_listeners(new)
        prepare(new)
        cluster.replace(old, new=new, timeout=900)
        members = [first, second, new]
        supervisor.watch(members)
        faults[new].fail_at_random(SEED * 10 + 3, FAULT_RATE)
        wait_until(lambda: injected() >= FAULTS_MIN, "file system faults", 600, interval=1)
        wait_for_progress(loads.values(), f"after {new} replaced {old}")

        for name in loads.keys() - {"anonymous"}:
            loads[name].stop()
        for each in faults.values():
            each.stop()
        wait_until_ready(members)
        print("progress:", {name: load.progress() for name, load in loads.items()})
        print("faults:", injected(), "exits:", supervisor.exits)
        yield SimpleNamespace(members=members, flipped=flipped, exits=supervisor.exits, **loads)


def test_every_record_is_read_exactly_once(job):
    job.pipeline.verify()


@pytest.mark.skipif(not KUBE_APISERVER, reason="kube-apiserver is not installed")
def test_kubernetes_lists_and_watches_every_object_once(job):
    job.kubernetes.verify()


def test_the_flipped_bytes_are_repaired(job):
    wait_until(lambda: all(holds_record(*place) for place in job.flipped), "the repairs", 600, interval=2)
    wait_until(lambda: not any(node.metric("martlet_groups_damaged") for node in job.members), "health", 300)


def test_no_fault_crashed_a_node(job):
    assert not [(name, code) for name, code in job.exits if -code in CRASH_SIGNALS]


def test_an_anonymous_client_read_nothing(job):
    job.anonymous.stop()
    assert not job.anonymous.leaks
    assert len(job.anonymous.rejections) == 4
