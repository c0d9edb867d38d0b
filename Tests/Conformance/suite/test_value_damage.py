"""Damaged value files are repaired from other replicas, and a lost value costs only its key."""

import os

import grpc
import pytest

from harness import rpc, run, wait_until
from harness.diagnosis import doctor
from harness.values import (
    TINY_CACHE,
    assert_stored,
    compact,
    hash_of,
    key,
    value,
    value_files,
    wait_for_eviction,
    write,
)
from test_recover import command, refusal

NUMBERS = range(40)


def corrupt(node, number):
    if node.is_running:
        wait_for_eviction(node)
    for path in value_files(node):
        with open(path, "r+b") as file:
            if (offset := file.read().find(value(number)[100:200])) >= 0:
                file.seek(offset)
                file.write(b"garbage!")
                return
    pytest.fail(f"no file of {node} has value {number}")


def test_a_damaged_value_is_repaired_from_a_peer(make_cluster):
    cluster = make_cluster(3, flags=TINY_CACHE)
    node = cluster.nodes[0]
    client = cluster.etcd(node)
    write(client, NUMBERS)
    corrupt(node, 3)
    assert_stored(client, NUMBERS)
    wait_until(lambda: "damaged values are repaired" in node.log, "the repair")


@pytest.mark.long
def test_a_lost_value_is_named_until_it_is_replaced(make_cluster):
    cluster = make_cluster(1, flags=TINY_CACHE)
    client = cluster.etcd()
    write(client, NUMBERS)
    corrupt(cluster.nodes[0], 3)
    with pytest.raises(grpc.RpcError):
        client.kv.Range(rpc.RangeRequest(key=key(3)))
    wait_until(lambda: key(3).decode() in doctor(cluster)["integrity"]["finding"], "the key's name")
    assert_stored(client, NUMBERS[20:])
    write(client, NUMBERS[:20], version=1)
    compact(client)
    wait_until(lambda: cluster.nodes[0].metric("martlet_groups_damaged") == 0, "the end of the damage")
    assert_stored(client, NUMBERS[:20], version=1)


@pytest.mark.long
def test_a_node_that_lost_a_file_keeps_its_others(make_cluster):
    cluster = make_cluster(3, flags=TINY_CACHE)
    node, numbers = cluster.nodes[2], range(400)
    write(cluster.etcd(node), numbers)
    wait_for_eviction(node)
    node.stop()
    first, *others = sorted(value_files(node))
    os.remove(first)
    node.start()
    assert_stored(cluster.etcd(node), numbers)
    assert len(value_files(node).intersection(others)) > len(others) / 2
    assert hash_of(cluster.etcd(node)) == hash_of(cluster.etcd(cluster.nodes[0]))


@pytest.mark.long
def test_a_replay_compares_and_keeps_a_lost_value(make_cluster):
    cluster = make_cluster(1, flags=TINY_CACHE)
    node, client = cluster.nodes[0], cluster.etcd()
    write(client, NUMBERS)
    wait_for_eviction(node)
    compare = rpc.Compare(key=key(3), target="VALUE", result="NOT_EQUAL", value=value(4))
    put = rpc.RequestOp(request_put=rpc.PutRequest(key=key(3), ignore_value=True))
    assert client.kv.Txn(rpc.TxnRequest(compare=[compare], success=[put])).succeeded
    before = hash_of(client)
    node.kill()
    corrupt(node, 3)
    node.start(wait=False)
    assert hash_of(client) == before


@pytest.mark.long
@pytest.mark.parametrize("result", ["GREATER", "EQUAL"])
def test_a_replay_that_needs_a_lost_value_halts_until_the_loss_is_accepted(make_cluster, result):
    cluster = make_cluster(1, flags=TINY_CACHE)
    node, client = cluster.nodes[0], cluster.etcd()
    write(client, NUMBERS)
    wait_for_eviction(node)
    given = value(3) if result == "EQUAL" else b"\0"
    compare = rpc.Compare(key=key(3), target="VALUE", result=result, value=given)
    put = rpc.RequestOp(request_put=rpc.PutRequest(key=b"flag"))
    assert client.kv.Txn(rpc.TxnRequest(compare=[compare], success=[put])).succeeded
    node.kill()
    corrupt(node, 3)
    node.start(wait=False)
    wait_until(lambda: "keyspace default is halted on this node" in node.log, "the health finding")
    node.kill()
    assert "--accept incomplete-groups" in refusal(node)
    run(*command(node, "--accept", "incomplete-groups"))
    node.start()
    client = cluster.etcd()
    assert_stored(client, NUMBERS[20:])
    with pytest.raises(grpc.RpcError):
        client.kv.Txn(rpc.TxnRequest(compare=[compare], success=[put]))
    assert client.put(key(3), b"new").header.revision > 10**9
