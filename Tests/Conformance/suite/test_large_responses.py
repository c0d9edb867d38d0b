"""Responses that are larger than any of a node's buffers reach their clients."""

import json

import pytest

from harness import rpc, wait_until
from harness.gateway import b64, fetch

COUNT, VALUE = 34, "v" * 1_000_000


@pytest.fixture(scope="module")
def emptied(make_module_cluster):
    """A small node, and the revision that deleted its keys."""
    cluster = make_module_cluster(1, start=False)
    cluster.nodes[0].flags += ["--memory", "256MiB", "--value-cache-bytes", "4MiB"]
    cluster.start()
    with cluster.etcd() as client:
        for index in range(COUNT):
            client.put(b"p/%d" % index, VALUE.encode())
        wait_until(lambda: cluster.nodes[0].metric("martlet_value_cache_bytes") < 8 << 20, "eviction")
        deletion = client.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"p/", range_end=b"p0"))
    return cluster, deletion.header.revision


def test_a_json_range_is_streamed(emptied):
    cluster, revision = emptied
    request = {"key": b64("p/"), "range_end": b64("p0"), "revision": revision - 1}
    status, text = fetch(cluster.nodes[0], "/v3/kv/range", request)
    assert status == 200
    assert [pair["value"] for pair in json.loads(text)["kvs"]].count(b64(VALUE)) == COUNT


@pytest.mark.parametrize("fragment", [False, True])
def test_a_watch_passes_a_prefix_deletion(emptied, fragment):
    cluster, revision = emptied
    create = rpc.WatchCreateRequest(key=b"p/", range_end=b"p0", start_revision=revision, prev_kv=True)
    # The client's schema predates field 8, `fragment`.
    create.MergeFromString(bytes([8 << 3, fragment]))
    values = []
    with cluster.etcd() as client:
        for response in client.watch.Watch(iter([rpc.WatchRequest(create_request=create)])):
            values += [event.prev_kv.value for event in response.events]
            if response.canceled or len(values) >= COUNT:
                break
    assert values.count(VALUE.encode()) == COUNT
    assert len(response.events) == (2 if fragment else COUNT)
