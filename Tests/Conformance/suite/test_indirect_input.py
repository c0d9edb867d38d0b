"""Costly text that no check of a request sees: it is computed, stored directly, or read many times.

Each input would keep a thread busy for minutes, far beyond the client's timeout.
"""

import base64
import json

import grpc
import pytest
from google.protobuf.any_pb2 import Any
from google.protobuf.wrappers_pb2 import BytesValue

from harness import wait_until
from harness.admin import AdminAPI, APIError

MARKS = "a" + "\u0301" * 220_000 + "\u0316" * 220_000
COMPUTED = {"cat": [MARKS[start : start + 100] for start in range(100_000, 340_000, 100)]}


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    return make_module_cluster(1, flags=["--admin-api", "anonymous"])


@pytest.fixture
def api(cluster):
    return AdminAPI(f"http://{cluster.nodes[0].http}")


def text(value):
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def post(api, path, body):
    return json.loads(api.send("POST", path, text(body).encode(), {"Content-Type": "application/json"})[2])


def register(api, subject, kind, schema):
    return post(api, f"/subjects/{subject}/versions", {"schemaType": kind, "schema": schema})


def flags(value="v", rule=None):
    flag = {"state": "ENABLED", "variants": {"a": value}, "defaultVariant": "a", "targeting": rule}
    return {"flags": {"f": flag}}


def evaluate(api):
    return text(post(api, "/ofrep/v1/evaluate/flags/f", {"context": {"a": 1}}))


def test_text_that_a_flag_computes(api):
    for rule, expected in [
        ({"var": COMPUTED}, "evaluation cost"),
        ({"sem_ver": ["1.0.0", COMPUTED, "1.0.0"]}, "DEFAULT"),
        (COMPUTED, "names no variant"),
    ]:
        api.put("flag-sets/default", flags(rule=rule))
        assert expected in evaluate(api)


def test_a_topic_name_that_a_query_computes(api):
    name = " || ".join(f"replace(hex(zeroblob(110000)), '0', char({code}))" for code in (0x301, 0x316))
    message = post(api, "/api/v1/query", {"sql": f"SELECT * FROM topic({name})"})["message"]
    assert "not a valid topic name" in message and len(message) < 1_000


def test_a_type_url_in_a_record(api):
    schema = 'syntax = "proto3"; import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; }'
    header = b"\0" + register(api, "any", "PROTOBUF", schema)["id"].to_bytes(4, "big") + b"\0"
    record = header + BytesValue(value=Any(type_url=MARKS).SerializeToString()).SerializeToString()
    api.post("topics", {"name": "t"})
    api.post(
        "topics/t/messages", {"value": {"data": base64.b64encode(record).decode(), "encoding": "base64"}}
    )
    [[value]] = api.post("query", {"sql": """SELECT length(value ->> '$.a."@type"') FROM t"""})["rows"]
    assert value == len(MARKS)


def test_long_text_is_not_read_for_each_part_of_a_schema(api):
    def record(name, **field):
        return {"type": "record", "name": name, "fields": [{"name": "f", **field}]}

    assert "id" in register(api, "dialect", "JSON", text({"$schema": "a" * 500_000, "x": [[]] * 20_000}))
    union = [record(f"r{index}", type="int") for index in range(1_000)]
    schema = record("r", type=union, default={"k" * 100_000: 1})
    assert "too complex" in register(api, "union", "AVRO", text(schema))["message"]


@pytest.mark.parametrize(
    "part",
    [
        'optional string s = 1 [default = "%s"];',
        'optional string s = 1 [json_name = "%s"];',
        'reserved "%s", "a";',
        'option (confluent.message_meta) = { doc: "%s" };',
    ],
)
def test_stored_protobuf_schemas_with_combining_marks_load(cluster, api, name, part):
    number = register(api, name, "PROTOBUF", f'message M {{ reserved "{name}"; }}')["id"]
    schema = 'import "confluent/meta.proto"; message M { optional int32 n = 2; '
    schema += part % MARKS[170_000:270_000] + " }"
    record = text({"format": "PROTOBUF", "references": []}) + "\n" + schema
    cluster.etcd(keyspace="__martlet_schemas").put(f"schemas/{number}".encode(), record.encode())
    assert register(api, name, "PROTOBUF", "message M { optional string n = 2; }")["error_code"] == 409
    assert "id" in register(api, name, "PROTOBUF", "message M { optional int32 n = 2; }")


def test_a_lone_surrogate_matters_only_in_a_field_that_is_used(api):
    def send(**body):
        headers = {"Content-Type": "application/json"}
        return json.loads(api.send("POST", "/subjects/lone/versions", json.dumps(body), headers)[2])

    assert "id" in send(schema='"int"', note="\ud800")
    assert "surrogate is not paired" in send(schema='{"type":"int","doc":"\ud800"}')["message"]


def test_values_that_are_written_to_system_keyspaces(cluster, api):
    def store(keyspace, key, *lines):
        cluster.etcd(keyspace=f"__martlet_{keyspace}").put(key.encode(), "\n".join(map(text, lines)).encode())

    api.put("flag-sets/default", flags())
    version, short = {"name": "default", "version": 100, "time": 0}, MARKS[:1_000] + "a" * 5_000
    store("flags", "sets/default", version, flags(short))
    wait_until(lambda: short in evaluate(api), "a value within the limit")

    api.put("services/s/policy", {"dns": True})
    key = f"schemas/{register(api, 'stored', 'JSON', '{}')['id']}"
    for write in [
        ("flags", "sets/default", version, flags({MARKS: 1})),
        ("services", "policies/s", {"split": [{"labels": {MARKS: "b"}, "weight": 1}]}),
        ("schemas", "subjects/other", {"versions": [], "settings": {"mode": MARKS}}),
        ("schemas", key, {"format": "JSON", "references": []}, {MARKS: 1}),
    ]:
        with pytest.raises(grpc.RpcError, match="combining marks"):
            store(*write)

    value = base64.b64encode(json.dumps(MARKS[:2_000]).encode()).decode()
    put = {"success": [{"request_put": {"key": "YQ==", "value": value}}]}
    for path, body in {
        "kv/txn": {"failure": [{"request_txn": put}]},
        "election/campaign": {"name": "YQ==", "value": value},
        "election/proclaim": {"leader": {"key": "YQ=="}, "value": value},
    }.items():
        headers = {"martlet-keyspace": "__martlet_flags"}
        response = AdminAPI(cluster.nodes[0].url).send("POST", f"/v3/{path}", text(body), headers)
        assert b"combining marks" in response[2], path
    api.post("keyspaces", {"name": "plain"})
    cluster.etcd(keyspace="plain").put(b"a", text(MARKS).encode())
    body = {"value": {"data": value, "encoding": "base64"}}
    with pytest.raises(APIError, match="combining marks"):
        api.put("keyspaces/__martlet_flags/key", body, key="a")
