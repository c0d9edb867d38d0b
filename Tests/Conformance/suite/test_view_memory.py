"""What a node counts for a service's view covers the memory that the view really takes."""

import json

import grpc
import pytest

from harness import rpc, wait_until
from harness.admin import AdminAPI, APIError
from test_key_memory import MIB, NO_SPACE, OPEN_API, status_mib

COUNTED = "martlet_key_memory_bytes"
FLAG = {"state": "ENABLED", "variants": {"on": True, "off": False}, "defaultVariant": "on"}
# For each service, a request that creates its keyspace, and one that loads the view.
SERVICES = {
    "flags": (("PUT", "/api/v1/flag-sets/first", {"flags": {}}), "/api/v1/flag-sets"),
    "services": (("PUT", "/api/v1/services/first/policy", {"dns": True}), "/api/v1/services/first"),
    "schemas": (("PUT", "/config", {"compatibility": "NONE"}), "/config"),
}


def lines(*values):
    return "\n".join(json.dumps(value, separators=(",", ":")) for value in values)


def flag_sets(flags):
    return {f"sets/s{n}": lines({"name": "s", "version": 1, "time": 1}, {"flags": flags}) for n in range(60)}


def targeting(rule):
    return flag_sets({"f": FLAG | {"targeting": rule}})


def instances(services, count, labels=None):
    fields = {"address": "10.0.0.1", "zone": "", "weight": 1, "labels": labels or {}, "draining": False}
    return {
        f"instances/{name}/i{n}": lines({"instance": fields | {"id": f"i{n}", "port": n + 1}})
        for name in services
        for n in range(count)
    }


def subject(first, count):
    versions = [{"version": n + 1, "id": first + n, "deleted": False} for n in range(count)]
    return lines({"versions": versions, "settings": {}})


def schemas(count, **metadata):
    header = {"format": "AVRO", "references": [], "metadata": metadata}
    return {f"schemas/{n + 1}": lines(header, f"s{n}") for n in range(count)}


def store(client, entries):
    lease = client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=3600)).ID
    puts = [
        rpc.PutRequest(key=key.encode(), value=text.encode(), lease=lease) for key, text in entries.items()
    ]
    for start in range(0, len(puts), 20):
        client.kv.Txn(rpc.TxnRequest(success=[rpc.RequestOp(request_put=put) for put in puts[start:][:20]]))


SHAPES = {
    "flags-plain": lambda: flag_sets({f"f{n}": FLAG for n in range(200)}),
    "flags-numbers": lambda: targeting({"+": [0] * 2_100}),
    "flags-lists": lambda: targeting({"merge": [[[[0]]]] * 600}),
    "flags-operators": lambda: targeting({"or": [{"!": {"!": [0]}}] * 600}),
    "flags-segments": lambda: targeting({"in": ["a", [f"{n:016}" for n in range(1_600)]]}),
    "services-single": lambda: instances([f"s{n}" for n in range(6_200)], 1),
    "services-labels": lambda: instances(["s"], 3_100, {f"l{n:015}": "v" * 16 for n in range(13)}),
    "schemas-small": lambda: schemas(12_300),
    "schemas-tags": lambda: schemas(100, tags={f"{n}": [""] for n in range(800)}),
    "schemas-versions": lambda: {f"subjects/s{n}": subject(n * 500, 500) for n in range(100)},
}


@pytest.mark.long
@pytest.mark.parametrize("shape", SHAPES)
def test_a_view_takes_no_more_than_is_counted(make_cluster, shape):
    cluster, entries = (
        make_cluster(1, flags=[*OPEN_API, "--memory", "4GiB", "--shards", "1"]),
        SHAPES[shape](),
    )
    node, service = cluster.nodes[0], shape.split("-")[0]
    api, ((method, path, body), load) = AdminAPI(f"http://{node.http}"), SERVICES[service]
    headers = {"Content-Type": "application/json"}
    wait_until(lambda: api.send(method, path, lines(body), headers)[0] < 300, "the keyspace")
    # The restart unloads the view.
    node.restart()
    store(cluster.etcd(keyspace=f"__martlet_{service}"), entries)
    before = status_mib(node, "RssAnon")
    wait_until(lambda: api.send("GET", load)[0] == 200, "the view", timeout=240)
    taken = status_mib(node, "RssAnon") - before
    counted = (node.metric(COUNTED) - sum(each["bytes"] for each in api.items("keyspaces"))) / MIB
    print(f"{shape}: {taken} MiB taken, {counted:.0f} MiB counted")
    assert counted / 8 < taken <= counted


def test_many_tiny_values_are_rejected_by_the_size_of_their_view(make_cluster):
    node = make_cluster(1, flags=[*OPEN_API, "--memory", "128MiB"]).nodes[0]
    api = AdminAPI(f"http://{node.http}")
    wait_until(lambda: api.put("flag-sets/first", {"flags": {}}), "the keyspace", ignore=APIError)
    client, value = node.cluster.etcd(keyspace="__martlet_flags"), b"[]," * 45_000
    client.put(b"sets/a", value)
    client.put(b"sets/a", value)
    node.restart()
    client = node.cluster.etcd(keyspace="__martlet_flags")
    assert client.get(b"sets/a") == value
    with pytest.raises(grpc.RpcError, match=NO_SPACE):
        client.put(b"sets/b", value)
    api.delete("flag-sets/a")
    wait_until(lambda: node.metric(COUNTED) < MIB, "the view to be credited")
    client.put(b"sets/b", value)


PARSED = {
    "AVRO": lambda name: lines({"type": "fixed", "name": name, "size": 1, "x": [[[[0]]]] * 5_000}),
    "JSON": lambda name: lines({"title": name, "items": [{"items": {}}] * 3_000}),
    "PROTOBUF": lambda name: f"package {name * 40};" + "".join(f"message M{n}{{}}" for n in range(2_000)),
}


@pytest.mark.long
@pytest.mark.parametrize("kind", PARSED)
def test_parsed_schemas_stay_within_their_budget(make_cluster, kind):
    """Each has about 40 kB of text, and takes about a megabyte; the budget is 8 MiB."""
    cluster = make_cluster(1, flags=[*OPEN_API, "--memory", "128MiB", "--shards", "1"])
    node, headers = cluster.nodes[0], {"Content-Type": "application/json"}
    api = AdminAPI(f"http://{node.http}")
    wait_until(lambda: api.send("PUT", "/config", '{"compatibility":"FULL"}', headers)[0] == 200, "the view")
    entries, header = {}, lines({"format": kind, "references": []})
    for n in range(1, 61):
        entries |= {f"schemas/{n}": f"{header}\n{PARSED[kind](f's{n}')}", f"subjects/s{n}": subject(n, 1)}
    store(cluster.etcd(keyspace="__martlet_schemas"), entries)
    sizes = []
    for n in range(1, 61):
        reply = api.send(
            "POST", f"/compatibility/subjects/s{n}/versions", lines({"schema": '"int"'}), headers
        )
        assert json.loads(reply[2]) == {"is_compatible": False}
        sizes.append(status_mib(node, "RssAnon"))
    assert sizes[-1] - sizes[0] < 28
