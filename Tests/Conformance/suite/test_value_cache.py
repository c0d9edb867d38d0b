"""The value cache holds what is live and read, and a scan of the rest reads its data about once."""

import random

import pytest

from harness import rpc, wait_until
from harness.values import VALUE_BYTES, assert_stored, key, process_figure, write
from test_encryption import new_key

MIB = 1 << 20


def cached(node):
    return node.metric("martlet_value_cache_bytes")


@pytest.mark.parametrize("is_encrypted", [False, True], ids=["plain", "encrypted"])
def test_a_cold_range_reads_its_values_about_once(make_cluster, tmp_path, is_encrypted):
    flags = ["--encryption-key-file", new_key(tmp_path / "key")] if is_encrypted else []
    cluster = make_cluster(1, flags=["--memory", "128MiB", "--value-cache-bytes", "256KiB", *flags])
    node, numbers = cluster.nodes[0], range(1_000)
    write(cluster.etcd(), random.Random(1).sample(numbers, len(numbers)))
    wait_until(lambda: cached(node) <= 256 << 10, "the eviction")
    before = process_figure(node.process, "io", "rchar")
    assert_stored(cluster.etcd(), numbers)
    assert node.metric("martlet_value_reads_total") > 900
    assert process_figure(node.process, "io", "rchar") - before < 2 * len(numbers) * VALUE_BYTES


def test_the_tables_of_blocks_count_as_memory_for_keys(make_cluster):
    cluster = make_cluster(1, flags=["--memory", "128MiB", "--value-cache-bytes", "256KiB"])
    node, numbers = cluster.nodes[0], range(1_000)
    write(cluster.etcd(), numbers)
    # Each value has a block, but the last 256 KiB may be in no file.
    least = len(numbers) * (240 + len(key(0))) + 900 * 32
    wait_until(lambda: least < node.metric("martlet_key_memory_bytes") < 2 * least, "the tables")


@pytest.mark.long
def test_superseded_values_leave_a_cache_that_has_room(make_cluster):
    cluster = make_cluster(1, flags=["--memory", "2GiB", "--value-cache-bytes", "1GiB"])
    node, client, numbers = cluster.nodes[0], cluster.etcd(), range(500)
    first = None
    for version in range(20):
        write(client, numbers, version)
        first = first or client.kv.Range(rpc.RangeRequest(key=key(0))).header.revision
    # The last flush may leave up to 4 MiB, which are not worth a snapshot.
    wait_until(lambda: cached(node) < len(numbers) * VALUE_BYTES + 4 * MIB, "old values to leave", 60)
    assert_stored(client, numbers, version=19)
    assert node.metric("martlet_value_reads_total") == 0
    assert client.kv.Range(rpc.RangeRequest(key=key(0), revision=first)).kvs[0].version == 1
    assert node.metric("martlet_value_reads_total") == 1


@pytest.mark.long
def test_by_default_only_reads_fill_a_large_cache(make_cluster):
    cluster = make_cluster(1, flags=["--memory", "16GiB"])
    node, client, numbers = cluster.nodes[0], cluster.etcd(), range(64 * MIB // VALUE_BYTES)
    write(client, numbers)
    wait_until(lambda: cached(node) <= 32 * MIB, "the eviction")

    def is_all_cached():
        assert_stored(client, numbers)
        return cached(node) == 64 * MIB

    wait_until(is_all_cached, "the values to return", 60)
