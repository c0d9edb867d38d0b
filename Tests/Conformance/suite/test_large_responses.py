"""Responses that are larger than any of a node's buffers reach their clients."""

import json

import pytest

from harness import gateway, rpc, wait_until
from harness.gateway import b64, fetch
from harness.values import process_figure, value_files, wait_for_eviction

COUNT, VALUE = 34, "v" * 1_000_000


@pytest.fixture(scope="module", params=[1, pytest.param(4, marks=pytest.mark.long)])
def emptied(request, make_module_cluster):
    """A small node, which forwards if it has peers, and the revision that emptied the keyspace."""
    cluster = make_module_cluster(request.param, start=False)
    for node in cluster.nodes:
        node.flags += ["--memory", "256MiB", "--value-cache-bytes", "4MiB"]
    cluster.start()
    create = ["keyspace", "create", "large", *(["--replicas", "3"] if request.param > 1 else [])]
    wait_until(lambda: cluster.cli(*create, check=False).returncode == 0, "the keyspace")
    with cluster.etcd(keyspace="large") as client:
        for index in range(COUNT):
            client.put(b"p/%d" % index, VALUE.encode())
        wait_until(lambda: len(list(filter(value_files, cluster.nodes))) == min(request.param, 3), "files")
        for holder in filter(value_files, cluster.nodes):
            wait_for_eviction(holder)
        deletion = client.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"p/", range_end=b"p0"))
    return min(cluster.nodes, key=lambda node: len(value_files(node))), deletion.header.revision


def test_a_json_range_is_streamed(emptied):
    node, revision = emptied
    request = {"key": b64("p/"), "range_end": b64("p0"), "revision": revision - 1}
    status, text = fetch(node, "/v3/kv/range", request, {"Martlet-Keyspace": "large"})
    assert status == 200
    assert [pair["value"] for pair in json.loads(text)["kvs"]].count(b64(VALUE)) == COUNT


@pytest.mark.parametrize("fragment", [False, True])
def test_a_watch_passes_a_prefix_deletion(emptied, fragment):
    node, revision = emptied
    create = rpc.WatchCreateRequest(key=b"p/", range_end=b"p0", start_revision=revision, prev_kv=True)
    # The client's schema predates field 8, `fragment`.
    create.MergeFromString(bytes([8 << 3, fragment]))
    values = []
    with node.cluster.etcd(node, "large") as client:
        for response in client.watch.Watch(iter([rpc.WatchRequest(create_request=create)])):
            values += [event.prev_kv.value for event in response.events]
            if response.canceled or len(values) >= COUNT:
                break
    assert values.count(VALUE.encode()) == COUNT
    assert len(response.events) == (2 if fragment else COUNT)


@pytest.mark.long
def test_a_watch_does_not_copy_a_revision_whose_values_are_cached(make_cluster):
    cluster = make_cluster(1, flags=["--memory", "1GiB"])
    (node,), client = cluster.nodes, cluster.etcd()
    for index in range(COUNT):
        client.put(b"p/%d" % index, VALUE.encode())
    revision = client.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"p/", range_end=b"p0")).header.revision
    before = process_figure(node.process, "status", "VmHWM")
    create = {"key": b64("p/"), "range_end": b64("p0"), "start_revision": revision, "prev_kv": True}
    with gateway.request(node, "/v3/watch", {"create_request": create}) as response:
        response.readline()
        events = json.loads(response.readline())["result"]["events"]
    assert [event["prev_kv"]["value"] for event in events].count(b64(VALUE)) == COUNT
    assert (process_figure(node.process, "status", "VmHWM") - before) << 10 < 2 * COUNT * len(VALUE)
