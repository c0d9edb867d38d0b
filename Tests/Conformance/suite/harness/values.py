"""Keyspaces whose values are in files."""

import hashlib
import re
from functools import partial
from pathlib import Path

import grpc

from .etcd import rpc
from .system import find_paths, wait_until

# Holds a few values, and makes even a small keyspace use files.
TINY_CACHE = ("--value-cache-bytes", "4KiB")
VALUE_BYTES = 4096

retry = partial(wait_until, ignore=grpc.RpcError)


def key(number):
    return b"key/%08d" % number


def value(number, version=0):
    """Bytes that do not compress, and that a reader can compute again."""
    return hashlib.shake_128(b"%d %d" % (number, version)).digest(VALUE_BYTES)


def transaction(numbers, version=0):
    puts = (rpc.PutRequest(key=key(number), value=value(number, version)) for number in numbers)
    return rpc.TxnRequest(success=[rpc.RequestOp(request_put=put) for put in puts])


def write(client, numbers, version=0):
    for start in range(0, len(numbers), 100):
        retry(partial(client.kv.Txn, transaction(numbers[start : start + 100], version)), "a write")


def assert_stored(client, numbers, version=0):
    """Reads the keys of a range of numbers in pages; there must be no others between them."""
    for start in range(0, len(numbers), 500):
        page = numbers[start : start + 500]
        request = rpc.RangeRequest(key=key(page[0]), range_end=key(page[-1] + 1))
        found = retry(partial(client.kv.Range, request), "a page").kvs
        assert [each.key for each in found] == [key(number) for number in page]
        assert not [n for n, each in zip(page, found, strict=True) if each.value != value(n, version)]


def compact(client):
    revision = client.kv.Range(rpc.RangeRequest(key=b"any")).header.revision
    client.kv.Compact(rpc.CompactionRequest(revision=revision, physical=True))


def hash_of(client, timeout=60):
    """The linearizable read makes the node catch up first."""
    retry(lambda: client.kv.Range(rpc.RangeRequest(key=b"any")), "a read", timeout)
    return client.maintenance.HashKV(rpc.HashKVRequest()).hash


def value_files(node):
    return set(find_paths(node.data, "*.values"))


def wait_for_eviction(node):
    def is_evicted():
        budget = node.metric('martlet_memory_budget_bytes{use="value_cache"}')
        return value_files(node) and node.metric("martlet_value_cache_bytes") <= budget

    wait_until(is_evicted, f"values to leave the memory of {node}")


def process_figure(process, file, field):
    """A number from /proc/PID/status (in KiB) or /proc/PID/io."""
    return int(re.search(rf"^{field}:\s*(\d+)", Path(f"/proc/{process.pid}/{file}").read_text(), re.M)[1])
