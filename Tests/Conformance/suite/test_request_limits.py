"""--max-request-bytes, --max-txn-ops and the Raft timing flags, on nodes whose limits differ."""

import base64
import json
import random
import time

import grpc
import pytest

from harness import MARTLET, run, wait_until
from harness.admin import AdminAPI
from harness.etcd import rpc
from harness.gateway import b64, fetch
from harness.values import TINY_CACHE, wait_for_eviction

REQUEST_BYTES, OPERATIONS = 32 << 20, 20_000
RAISED = ["--max-request-bytes", REQUEST_BYTES, "--max-txn-ops", OPERATIONS]
LOWERED = ["--max-request-bytes", 4096, "--max-txn-ops", 2]
TIMING = ["--heartbeat-interval", 300, "--election-timeout", 3000]

# With the key "large", the request has exactly REQUEST_BYTES.
VALUE = random.Random(1).randbytes(REQUEST_BYTES - 12)


def puts(prefix, count):
    return rpc.TxnRequest(
        success=[rpc.RequestOp(request_put=rpc.PutRequest(key=prefix + b"%d" % n)) for n in range(count)]
    )


def assert_rejected(code, text, call, *arguments):
    with pytest.raises(grpc.RpcError) as raised:
        call(*arguments)
    assert raised.value.code() == code
    assert text in raised.value.details()


def assert_limits(client, request_bytes, operations):
    invalid, exhausted = grpc.StatusCode.INVALID_ARGUMENT, grpc.StatusCode.RESOURCE_EXHAUSTED
    assert_rejected(invalid, "too many operations", client.kv.Txn, puts(b"no", operations + 1))
    assert_rejected(invalid, "request is too large", client.put, b"no", bytes(request_bytes))
    message_bytes = request_bytes + (512 << 10)
    assert_rejected(exhausted, f"vs. {message_bytes})", client.put, b"no", bytes(message_bytes))


def assert_holds_everything(client, **options):
    assert client.get(b"large", **options) == VALUE
    assert len(client.prefix(b"many/", **options)) == OPERATIONS


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    """n1 and n2 have raised limits, and have taken the largest requests through a follower.

    n3 has lowered limits, and was down meanwhile.
    """
    cluster = make_module_cluster(3, secured=True, start=False, flags=TIMING)
    for node, flags in zip(cluster.nodes, (RAISED, RAISED, LOWERED), strict=True):
        node.flags += flags
    cluster.start()
    assert cluster.nodes[2].stop() == 0
    leader = cluster.leader()
    client = cluster.etcd(next(node for node in cluster.running if node is not leader))
    assert rpc.PutRequest(key=b"large", value=VALUE).ByteSize() == REQUEST_BYTES
    client.put(b"large", VALUE)
    assert len(client.kv.Txn(puts(b"many/", OPERATIONS)).responses) == OPERATIONS
    return cluster


def test_raised_limits_hold_with_a_node_down(cluster):
    for node in cluster.nodes[:2]:
        assert_holds_everything(cluster.etcd(node))
    assert_limits(cluster.etcd(), REQUEST_BYTES, OPERATIONS)


def test_watches_deliver_the_largest_requests(cluster):
    def events(key, end, count):
        create = rpc.WatchCreateRequest(key=key, range_end=end, start_revision=1)
        stream = cluster.etcd().watch.Watch(iter([rpc.WatchRequest(create_request=create)]))
        assert next(stream).created
        found = next(stream).events
        stream.cancel()
        assert len(found) == count
        return found

    assert events(b"large", b"", 1)[0].kv.value == VALUE
    events(b"many/", b"many0", OPERATIONS)


def test_the_json_gateway_follows_the_limits(cluster):
    node = cluster.nodes[1]
    headers = {"Authorization": dict(cluster.etcd(node).metadata)["token"]}

    def post(path, body):
        status, text = fetch(node, "/v3/kv/" + path, body, headers)
        assert status == 200, text
        return json.loads(text)

    post("put", {"key": b64("json"), "value": base64.b64encode(VALUE[: 10 << 20]).decode()})
    assert cluster.etcd().get(b"json") == VALUE[: 10 << 20]
    assert base64.b64decode(post("range", {"key": b64("large")})["kvs"][0]["value"]) == VALUE
    operations = [{"request_put": {"key": b64(f"json/{n}")}} for n in range(1000)]
    assert len(post("txn", {"success": operations})["responses"]) == 1000


def test_a_node_with_lower_limits_catches_up_leads_and_recovers(cluster):
    first, _, third = cluster.nodes
    third.start()
    assert_holds_everything(cluster.etcd(third))
    assert_limits(cluster.etcd(third), 4096, 2)
    cluster.etcd(third).kv.Txn(puts(b"two/", 2))

    cluster.cli("cluster", "transfer-leader", third.name)
    assert cluster.leader() is third
    cluster.etcd(first).put(b"forwarded", VALUE[: 3 << 20])
    cluster.etcd(first).kv.Txn(puts(b"forwarded/", 500))

    for node in cluster.nodes:
        node.kill()
    cluster.start()
    client = cluster.etcd(third)
    assert_holds_everything(client)
    assert client.get(b"forwarded") == VALUE[: 3 << 20]
    assert len(client.prefix(b"forwarded/")) == 500


def test_a_backup_restores_and_replicates_under_the_default_limits(cluster, make_cluster, tmp_path):
    cluster.cli("snapshot", "save", tmp_path / "backup", node=cluster.nodes[0])
    restored = make_cluster(1, start=False)
    (node,) = restored.nodes
    words = ["--data-dir", node.data, "--name", node.name, *node.membership]
    run(MARTLET, "snapshot", "restore", tmp_path / "backup", *words)
    node.start()
    restored.auth_enabled = True
    restored.etcdctl("auth", "disable")
    restored.auth_enabled = False
    joined = restored.join()
    assert_holds_everything(restored.etcd(joined))
    assert "installed a snapshot from the leader" in joined.log


@pytest.mark.long
def test_a_small_node_reads_the_largest_value_from_disk(make_cluster):
    cluster = make_cluster(1, flags=[*RAISED, *TINY_CACHE, "--memory", "2GiB"])
    client = cluster.etcd()

    def cold():
        wait_for_eviction(cluster.nodes[0])
        return client

    client.put(b"large", VALUE)
    assert cold().get(b"large") == VALUE
    differs = rpc.Compare(key=b"large", target=rpc.Compare.VALUE, result=rpc.Compare.NOT_EQUAL, value=b"x")
    get = rpc.RequestOp(request_range=rpc.RangeRequest(key=b"large"))
    read = cold().kv.Txn(rpc.TxnRequest(compare=[differs], success=[get]))
    assert read.responses[0].response_range.kvs[0].value == VALUE
    kept = cold().kv.Put(rpc.PutRequest(key=b"large", ignore_value=True, prev_kv=True))
    assert kept.prev_kv.value == VALUE
    create = rpc.WatchCreateRequest(key=b"large", start_revision=kept.header.revision, prev_kv=True)
    stream = cold().watch.Watch(iter([rpc.WatchRequest(create_request=create)]))
    assert next(stream).created
    (event,) = next(stream).events
    stream.cancel()
    assert event.kv.value == event.prev_kv.value == VALUE


def test_a_small_node_lists_and_queries_large_values_on_disk(make_cluster):
    cluster = make_cluster(1, flags=["--admin-api", "anonymous", *TINY_CACHE, "--memory", "128MiB"])
    (node,) = cluster.nodes
    for number in range(12):
        cluster.etcd().put(b"big/%02d" % number, b"x" * 1_200_000)
    wait_for_eviction(node)
    api = AdminAPI(f"http://{node.http}")
    assert len(api.get("keyspaces/default/keys", prefix="big/")["items"]) == 12
    assert api.post("query", {"sql": "select sum(length(raw_value)) from keys"})["rows"] == [[12 * 1_200_000]]


def test_elections_and_leases_follow_the_election_timeout(cluster):
    cluster.start()
    leader = cluster.leader()
    client = cluster.etcd(next(node for node in cluster.nodes if node is not leader))
    assert client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=1)).TTL == 5
    began = time.monotonic()
    # A killed leader's port would refuse connections, which starts an election at once.
    leader.process.freeze()
    wait_until(lambda: client.put(b"after", b"v"), "a write after the election", ignore=grpc.RpcError)
    leader.kill()
    # A lower bound only: with the default timing, an election takes at most a second.
    assert time.monotonic() - began > 2
