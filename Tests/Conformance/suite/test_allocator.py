"""Memory that one thread frees is reused by others, and returns to the system."""

import os

import pytest

from harness import MARTLET, rpc, run, wait_until
from harness.values import compact, process_figure, wait_for_eviction

ALL = {"key": b"k", "range_end": b"l"}


def mebibytes(node, field="RssAnon"):
    return process_figure(node.process, "status", field) >> 10


def put_mebibyte(client, number):
    puts = [rpc.PutRequest(key=b"k%d/%d" % (number, part), value=bytes(52_400)) for part in range(20)]
    client.kv.Txn(rpc.TxnRequest(success=[rpc.RequestOp(request_put=put) for put in puts]))


def test_jemalloc_is_linked_and_accepts_its_settings():
    report = run(MARTLET, "version", env=os.environ | {"MALLOC_CONF": "confirm_conf:true"}).stderr
    assert "Set conf value: narenas:1" in report
    assert "Invalid" not in report


def test_an_idle_node_returns_what_it_has_freed(make_cluster):
    cluster = make_cluster(1, flags=["--memory", "2GiB"])
    node, client = cluster.nodes[0], cluster.etcd()
    for number in range(40):
        put_mebibyte(client, number)
    node.restart()
    assert len(cluster.etcd().kv.Range(rpc.RangeRequest(**ALL)).kvs) == 800
    full = mebibytes(node)
    client.kv.DeleteRange(rpc.DeleteRangeRequest(**ALL))
    compact(client)
    wait_until(lambda: mebibytes(node) < full - 12, "the memory to return")


@pytest.mark.parametrize("writes", [pytest.param(False, marks=pytest.mark.long), True])
def test_large_responses_take_their_size_once(make_cluster, writes):
    cluster = make_cluster(1, flags=["--memory", "256MiB", "--value-cache-bytes", "4MiB"])
    node, client = cluster.nodes[0], cluster.etcd()
    for number in range(20):
        put_mebibyte(client, number)
    wait_for_eviction(node)
    operations = [rpc.RequestOp(request_range=rpc.RangeRequest(**ALL))] * 3
    operations += [rpc.RequestOp(request_put=rpc.PutRequest(key=b"other"))] * writes
    before = mebibytes(node, "VmHWM")
    # Successive responses are built on different threads.
    for _ in range(4):
        response = client.kv.Txn(rpc.TxnRequest(success=operations))
        assert sum(len(each.response_range.kvs) for each in response.responses) == 1_200
    assert mebibytes(node, "VmHWM") - before < 1.4 * 60
