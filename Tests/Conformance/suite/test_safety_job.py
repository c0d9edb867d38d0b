"""One tenant runs a transactional pipeline and a kube-apiserver, while other clients send hostile input.

The tests are stages in the life of one cluster. With FULL_TESTS=1 the pipeline carries all of Debian's
package index, unless $PACKAGE_COUNT limits it, and the faults last longer.
"""

import os
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from types import SimpleNamespace

import grpc
import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AclBinding, AdminClient

from harness import MARTLET, consume, create_topic, produce, rpc, wait_until
from harness.admin import AdminAPI, console_url, with_admin_api
from harness.batches import Partition
from harness.imports import PROMOTE, SOURCE, begin_at, envelope
from harness.kubernetes import KUBE_APISERVER
from harness.oidc import SigningKey, key_set, oidc_flags
from harness.system import environment
from harness.wan import Link
from harness.workloads import ConfigMaps, JavaPipeline, package_index, wait_for_progress
from harness.xds import encode

pytestmark = pytest.mark.timeout(1000)

IS_FULL = os.environ.get("FULL_TESTS") == "1"
# In the full run, a fault outlasts the nodes' own request timeouts.
FAULT_SECONDS = 12 if IS_FULL else 2
JSON = {"Content-Type": "application/json"}
LONG_NUMBER = "0." + "0" * 130 + "1e148"
NESTED_ARRAYS = "[" * 500 + ",".join(["[]"] * 5001) + "]" * 500


@pytest.fixture(scope="module")
def job(make_module_cluster, java):
    packages = package_index(int(os.environ.get("PACKAGE_COUNT", 0 if IS_FULL else 1000)) or None)
    cluster = make_module_cluster(3, secured=True, start=False)
    key = SigningKey(cluster.folder, "issuer")
    (cluster.folder / "jwks").write_text(key_set(key))
    with ExitStack() as stack:
        # The other nodes reach n3 through a link that can fail.
        link, last = stack.enter_context(Link(0)), cluster.nodes[2]
        advertised = f"{cluster.host}:{link.forward(last.ports['peer'])}"
        for node in cluster.nodes:
            node.membership[1] = node.membership[1].replace(last.peer, advertised)
            node.flags += oidc_flags(cluster.folder / "jwks")
        tenants = with_admin_api(cluster)
        shop, other = tenants.create_tenant("shop"), tenants.create_tenant("other")
        loads = [stack.enter_context(JavaPipeline(shop)).start(java, packages)]
        if KUBE_APISERVER:
            loads.append(stack.enter_context(ConfigMaps(tenants.certificate("shop/admin"))).start(packages))
        wait_for_progress(loads, "at the start")
        yield SimpleNamespace(
            cluster=cluster, tenants=tenants, other=other, key=key, link=link, loads=loads, imported={}
        )


@pytest.fixture
def other(job):
    """The second tenant's admin. Whatever a test sends, every node and the first tenant's job continue."""
    assert job.cluster.running == job.cluster.nodes
    yield job.other
    assert [node.get("/livez")[0] for node in job.cluster.nodes] == [200] * 3
    wait_for_progress(job.loads, "after the input")


def http_client(node, token=None):
    headers = JSON | ({"Authorization": f"Bearer {token}"} if token else {})
    return AdminAPI(console_url(node), node.cluster.ssl_context(), headers)


@pytest.mark.parametrize("value", [LONG_NUMBER, NESTED_ARRAYS], ids=["number", "nesting"])
def test_json_bodies_are_rejected(job, other, value):
    requests = [(http_client(node), "/api/v1/session") for node in job.cluster.nodes] * 4
    requests += [(AdminAPI.of(other), path) for path in ("/api/v1/topics", "/subjects/s/versions")]
    with ThreadPoolExecutor(len(requests)) as pool:
        sent = [pool.submit(api.send, "POST", path, f'{{"extra":{value}}}', JSON) for api, path in requests]
    assert {each.result()[0] // 100 for each in sent} == {4}


def test_tokens_with_large_numbers_log_in(job, other):
    for node, number in zip(job.cluster.nodes, (2**63 - 1, 10**20, -(2**63) - 1), strict=True):
        token = job.key.token("admin", "other", quota=number)
        assert http_client(node, token).status("GET", "topics") == 200
        (node.folder / "token").write_text(token)
        job.cluster.cli("topic", "list", "--token-file", node.folder / "token", node=node, login=False)


def test_a_lookalike_name_is_not_the_admin(job, other):
    AdminAPI.of(job.tenants.admin).patch("tenants/default", {"admins": ["root", "Kim"]})
    job.tenants.sync()
    for user, statuses in {"Kim": {200}, "\N{KELVIN SIGN}im": {401, 403}}.items():
        assert (
            http_client(job.cluster.nodes[0], job.key.token(user)).status("GET", "tenants/shop") in statuses
        )


def test_a_rule_for_a_distinguished_name_applies(job, other):
    create_topic(other, "payroll")
    job.tenants.allow("other/*", "--producer", "--topic", "payroll")
    bob, admin = job.tenants.certificate("other/bob"), AdminClient(other.kafka_config())
    produce(bob, "payroll", [b"allowed"])
    rule = AclBinding("TOPIC", "payroll", "LITERAL", "User:CN=other/bob", "*", "WRITE", "DENY")
    admin.create_acls([rule])[rule].result(60)
    job.tenants.sync()
    with pytest.raises(KafkaException, match="AUTHORIZATION_FAILED"):
        produce(bob, "payroll", [b"denied"], {"enable.idempotence": False})


def test_an_argument_is_stored_unchanged_or_rejected(other):
    value = "café".encode("latin-1")
    done = other.cli("kv", "put", "latin", os.fsdecode(value), check=False)
    assert (done.returncode, other.etcd().get(b"latin")) in ((0, value), (64, None))


def test_consume_does_not_commit_unwritten_records(other):
    produce(other, create_topic(other, "export"), [b"record"] * 1000)
    words = ["consume", "export", "--group", "export"]
    with open("/dev/full", "wb") as full:
        command = [MARTLET, *words, *other.connection_flags("kafka")]
        assert subprocess.run(command, stdout=full, env=environment(other.env), timeout=120).returncode > 0
    assert other.cli(*words).stdout.split() == ["record"] * 1000


def records(account, topic):
    return [(message.offset(), len(message.value())) for message in consume(account, topic)]


@pytest.mark.parametrize("offset", [2**40, 2**60 - 1])
def test_an_import_at_a_high_offset(job, other, offset):
    """The extreme offset may be rejected at any step. What is accepted must survive the restart."""
    config = {
        "import.source": SOURCE,
        "cleanup.policy": "compact",
        "segment.ms": "100",
        "min.cleanable.dirty.ratio": "0",
    }
    topic = f"at-{offset}"
    partition = Partition(other.cluster, topic, config, account=other)
    for command in (begin_at(offset), PROMOTE):
        partition.produce(envelope(command))
    AdminAPI.of(other).patch(f"topics/{topic}", {"settings": {"import.source": None}})
    job.tenants.sync()
    job.imported[topic] = []
    with suppress(KafkaException):
        for size in (100_000, 1, 2):
            [message] = produce(other, topic, [(b"key", bytes(size))])
            job.imported[topic] = [(message.offset(), size)]
    assert offset > 2**40 or job.imported[topic] == [(offset + 2, 2)]
    # Compaction writes the snapshot that the next start has to load.
    wait_until(lambda: records(other, topic) == job.imported[topic], "compaction", 180, interval=0.5)


@contextmanager
def partitioned(job):
    job.link.drop()
    try:
        yield
    finally:
        job.link.restore()


@contextmanager
def paused(job):
    job.cluster.nodes[2].process.freeze()
    try:
        yield
    finally:
        job.cluster.nodes[2].process.send_signal(signal.SIGCONT)


@pytest.mark.parametrize("fault", [partitioned, paused])
def test_an_abandoned_call_does_not_release_the_lock_of_its_retry(job, other, name, fault):
    account = job.tenants.certificate("other/admin")
    healthy, victim = (account.etcd(node) for node in job.cluster.nodes[::2])
    methods = {f"{name}/lock": "/v3lockpb.Lock/Lock", f"{name}/election": "/v3electionpb.Election/Campaign"}
    first, second, third = range(1, 4) if fault is paused else range(4, 7)

    def retry(call):
        return wait_until(call, "the keyspace", 180, ignore=grpc.RpcError)

    def acquire(client, lease):
        # In both requests, field 1 is the name and field 2 the lease.
        return [
            client.channel.unary_unary(method).future(encode((1, key)) + bytes([16, lease]), timeout=180)
            for key, method in methods.items()
        ]

    def keys(lease):
        return [(kv.key, kv.create_revision) for kv in healthy.prefix(name.encode()) if kv.lease == lease]

    for lease in (first, second, third):
        healthy.lease.LeaseGrant(rpc.LeaseGrantRequest(ID=lease, TTL=3600))
    retry(lambda: [call.result() for call in acquire(healthy, first)])
    abandoned = acquire(victim, second)
    retry(lambda: len(victim.prefix(name.encode())) == 4)
    released = keys(first)
    with fault(job):
        for call in abandoned:
            call.cancel()
        retry(lambda: [healthy.kv.DeleteRange(rpc.DeleteRangeRequest(key=key)) for key, _ in released])
        retry(lambda: [call.result() for call in acquire(healthy, second)])
        held = retry(lambda: keys(second))
        time.sleep(FAULT_SECONDS)
    retry(lambda: victim.put(b"recovered", b""))
    waiting = acquire(healthy, third)
    # A cleanup that is fenced has no effect to wait for.
    time.sleep(FAULT_SECONDS)
    assert len(held) == 2 and keys(second) == held
    assert not any(call.done() and not call.exception() for call in waiting)
    healthy.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=second))
    retry(lambda: [call.result() for call in acquire(healthy, third)])


def test_all_nodes_restart_and_every_record_is_read_once(job):
    cluster = job.cluster
    assert cluster.running == cluster.nodes
    for load in job.loads:
        load.stop()
    print("acknowledged:", [load.progress() for load in job.loads])
    with ThreadPoolExecutor() as pool:
        assert list(pool.map(lambda node: node.stop(), cluster.nodes)) == [0] * 3
    cluster.start()
    assert [node.metric("martlet_groups_damaged") for node in cluster.nodes] == [0] * 3
    assert {topic: records(job.other, topic) for topic in job.imported} == job.imported
    job.loads[0].verify()


@pytest.mark.skipif(not KUBE_APISERVER, reason="kube-apiserver is not installed")
def test_kubernetes_lists_and_watches_every_object_once(job):
    job.loads[1].verify()
