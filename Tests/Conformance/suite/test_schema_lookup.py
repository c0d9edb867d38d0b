"""Which schemas the registry accepts and takes for the same, and its metadata, parameters and imports."""

import base64
import json

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorProto

from harness import MARTLET, run
from harness.schema_formats import decoded, framed, send, start_registry
from harness.schemas import avro

EVENT = """message Event {
  repeated TagsEntry tags = 1;
  message TagsEntry { option map_entry = true; string key = 1; string value = 2; }
  message Paid { int64 paid = 1; }
  message Refund { int64 refund = 1; }
}"""


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    return start_registry(make_module_cluster)


@pytest.fixture(scope="module")
def api(cluster):
    """Returns the body, or the `error_code` of a failure."""

    def call(method, path, body=None):
        status, _, data = send(cluster, method, path, body)
        return json.loads(data) if status == 200 else json.loads(data)["error_code"]

    return call


def add(api, subject, body, query=""):
    return api("POST", f"/subjects/{subject}/versions{query}", body)


def proto(text, syntax="proto3"):
    return {"schemaType": "PROTOBUF", "schema": f'syntax = "{syntax}"; {text}'}


def referring(name, subject):
    return {"references": [{"name": name, "subject": subject, "version": 1}]}


def descriptor(api, registered):
    body = api("GET", f"/schemas/ids/{registered['id']}?format=serialized")
    return FileDescriptorProto.FromString(base64.b64decode(body["schema"]))


def serialized(file):
    return {"schemaType": "PROTOBUF", "schema": base64.b64encode(file.SerializeToString()).decode()}


def schema_cli(cluster, *words, **options):
    return run(
        MARTLET,
        "schema",
        *words,
        "--endpoints",
        cluster.nodes[0].http,
        "--timeout",
        30,
        check=False,
        **options,
    )


def test_avro_is_found_by_meaning(api, name):
    def customer(home, **attributes):
        fields = [{"name": "home", "type": home}, {"name": "work", "type": "Address"}]
        return {"schema": json.dumps({"type": "record", "name": "C", "fields": fields} | attributes)}

    address = avro("Address", city="string")
    inline, references = json.loads(address["schema"]), referring("Address", f"{name}-address")
    add(api, f"{name}-address", address)
    first = add(api, name, customer("Address", a=1, b=2) | references)
    for same in (customer(inline, b=2, a=1), customer("Address", b=2, a=1) | references):
        assert api("POST", f"/subjects/{name}", same)["id"] == first["id"] and add(api, name, same) == first
    for other in (customer(inline | {"doc": "x"}, a=1, b=2), customer("Address", a=2, b=1) | references):
        assert api("POST", f"/subjects/{name}", other) == 40403
    resolved = api("GET", f"/subjects/{name}/versions/1/schema?format=resolved")
    assert resolved == json.loads(customer(inline, a=1, b=2)["schema"])


def test_resolving_a_long_chain_of_types_is_bounded(api, name):
    types = [avro(f"T{n}", inner=f"T{n - 1}" if n else "int")["schema"] for n in range(500)]
    add(api, f"{name}-types", {"schema": f"[{','.join(types)}]"})
    add(api, name, avro(last="T499") | referring("T499", f"{name}-types"))
    assert api("GET", f"/subjects/{name}/versions/1?format=resolved") == 42201
    assert api("POST", f"/subjects/{name}", avro()) == 40403


def test_normalizing_keeps_the_message_indexes_of_each_serializer(cluster, api, name):
    """Java sends text, and skips map entries if it asks to normalize. Python's descriptors count them."""
    text = proto(EVENT)
    compiled = serialized(descriptor(api, add(api, name, text)))
    api("PUT", f"/config/{name}-set", {"normalize": True})
    records = [
        framed(add(api, subject, body, query)["id"], bytes([4, 0, 2 * index, 8, 5]))
        for subject, body, query, index in [
            (name, text, "?normalize=true", 0),
            (name, compiled, "?normalize=true", 1),
            (f"{name}-new", compiled, "?normalize=true", 1),
            (f"{name}-set", text, "", 1),
        ]
    ]
    assert decoded(cluster, name, records) == [{"paid": 5}] * 4


def test_a_descriptor_whose_group_would_shift_messages_is_rejected(api, name):
    first = add(api, name, proto("message M { message A {} optional group G = 1 {} }", "proto2"))
    file = descriptor(api, first)
    assert "id" in add(api, f"{name}-last", serialized(file))
    file.message_type[0].nested_type.sort(key=lambda nested: nested.name != "G")
    assert add(api, f"{name}-first", serialized(file)) == 42201


def test_protobuf_is_accepted_as_by_current_protoc(cluster, api, name):
    similar = "string username = 1; optional string user_name = 2;"
    first = add(api, name, proto(f"message U {{ {similar} }} enum E {{ Z = 0; }}"))
    file = descriptor(api, first)
    assert file.syntax == "proto3" and file.message_type[0].field[1].proto3_optional
    assert add(api, name, serialized(file)) == first
    user = proto('import "u"; message M { U u = 1; E e = 2; }') | referring("u", name)
    record = framed(add(api, f"{name}-user", user)["id"], b"\0\x0a\3\x12\1x")
    assert decoded(cluster, name, [record]) == [{"u": {"username": "", "user_name": "x"}, "e": "Z"}]

    options = """import "google/protobuf/descriptor.proto";
        extend google.protobuf.FieldOptions { double d = 5000; }
        message M { int32 a = 1 [(d) = inf]; int32 b = 2 [(d) = -inf]; int32 c = 3 [(d) = nan]; }"""
    registered = add(api, f"{name}-options", proto(options))
    assert add(api, f"{name}-options", serialized(descriptor(api, registered))) == registered

    add(api, f"{name}-closed", proto("enum C { ONE = 1; }", "proto2"))
    for fields in ("string userName = 3;", "int32 n = 3 [default = 1];", "C c = 3;"):
        invalid = proto(f'import "c"; message U {{ {similar} {fields} }}') | referring("c", f"{name}-closed")
        assert add(api, f"{name}-invalid", invalid) == 42201, fields


def test_metadata_is_stored_inherited_and_searched(api, name):
    properties = {"owner_team": "a", "tier": "1"}
    metadata = {"properties": properties, "tags": {"Order.id": ["KEY", "PII"]}, "sensitive": ["tier"]}
    one, two = avro(id="long"), avro(id="long", note=("string", ""))
    first = add(api, name, one | {"metadata": metadata | {"tags": {"Order.id": ["PII", "KEY"]}}})
    assert add(api, name, one) == add(api, name, one | {"metadata": metadata}) == first
    assert api("GET", f"/schemas/ids/{add(api, name, two)['id']}")["metadata"] == metadata
    third = add(api, name, two | {"metadata": {"properties": {"tier": "1", "confluent:version": "0"}}})
    assert add(api, name, two) == third
    search = f"/subjects/{name}/metadata?key=tier&value=1"
    assert api("GET", search)["metadata"] == {"properties": {"tier": "1", "confluent:version": "3"}}
    assert api("GET", f"{search}&key=owner_team&value=a")["version"] == 2
    assert api("GET", f"{search}&key=owner_team&value=b") == 40403
    assert "metadata" not in api("GET", f"/schemas/ids/{add(api, name, two | {'metadata': {}})['id']}")
    for invalid in (
        {"owner": "a"},
        {"tags": {"a": "b"}},
        {"properties": ["a"]},
        {"properties": {"a": "x" * 70_000}},
        {"properties": {"\u00e9": "a", "e\u0301": "b"}},
    ):
        assert add(api, name, two | {"metadata": invalid}) == 42201


def test_settings_and_parameters_are_applied_or_rejected(api, name):
    dashed, lax = avro("db-prod.Key"), {"validateNewSchemas": False}
    assert add(api, name, dashed) == 42201
    assert api("PUT", f"/config/{name}", lax) == api("GET", f"/config/{name}") == lax
    assert add(api, name, dashed)["version"] == 1
    versions = f"/subjects/{name}/versions"
    plain = f"/schemas/ids/{add(api, name + '-p', proto('message M {}'))['id']}"
    extended = add(api, name + "-e", proto("message M { extensions 5; }", "proto2"))["id"]
    for method, path, body, expected in [
        ("PUT", "/config", {"normalise": False}, 42205),
        ("PUT", "/config", {"validateFields": True}, 42205),
        ("PUT", "/config", {"validateFields": False, "alias": ""}, {}),
        ("POST", f"{versions}?force=true", dashed, 42205),
        ("POST", versions, dashed | {"schemaTagsToAdd": [{"tags": ["PII"]}]}, 42201),
        ("DELETE", f"/subjects/{name}?permanant=true", None, 400),
        ("DELETE", f"/subjects/{name}?permanent=true&permanent=false", None, 400),
        ("GET", f"{versions}/1?format=pretty", None, 400),
        ("GET", f"{plain}?format=ignore_extensions&referenceFormat=qualified", None, api("GET", plain)),
        ("GET", f"{plain}?reference_format=qualified", None, api("GET", plain)),
        ("GET", f"/schemas/ids/{extended}?format=ignore_extensions", None, 400),
        ("GET", f"{versions}?deleted_only=True", None, []),
        ("GET", f"{versions}?unknown=false", None, [1]),
        ("GET", "/schemas?ruleType=ENCRYPT", None, 400),
        ("GET", "/schemas/ids/1?subject=:.staging:s", None, 42208),
        ("GET", "/contexts?contextPrefix=.staging", None, []),
        ("DELETE", f"/config/{name}", None, lax | {"compatibilityLevel": "BACKWARD"}),
        ("GET", f"/config/{name}", None, 40408),
    ]:
        assert api(method, path, body) == expected, (method, path, body)


def test_an_import_continues_past_what_it_cannot_take(cluster, api):
    add(api, "taken", avro("A", mine="int"))
    metadata = {"properties": {"owner_team": "a"}}
    lines = [
        {"subject": "taken", "id": 901, "deleted": True} | avro("A"),
        {"subject": "user", "id": 902} | avro(a="A") | referring("A", "taken"),
        {"subject": "edition", "id": 950, "schemaType": "PROTOBUF", "schema": 'edition = "2023";'},
        {"subject": "good", "id": 903, "metadata": metadata} | avro("Good"),
    ]
    settings = [{"subject": subject, "validateNewSchemas": False} for subject in (":.c:s", "good")]
    text = "\n".join(map(json.dumps, settings + [line | {"version": 1} for line in lines]))
    for _ in range(2):
        done = schema_cli(cluster, "import", "-", "-o", "json", input=text)
        assert done.returncode == 1 and "editions are not supported" in done.stderr
        result = json.loads(done.stdout)
        assert result["versions"] == 1
        assert [each["subject"] for each in result["skipped"]] == ["taken", "user", "edition", ":.c:s"]
    assert api("GET", "/subjects/taken/versions") == [1]
    assert api("GET", "/schemas/ids/950") == 40403 and add(api, "later", avro("Later"))["id"] == 951
    exported = map(json.loads, schema_cli(cluster, "export").stdout.splitlines())
    config, version = (line for line in exported if line.get("subject") == "good")
    assert config == settings[1] and version["metadata"] == metadata


def test_exit_codes_for_schema_files(cluster, name, tmp_path):
    (tmp_path / "invalid.avsc").write_text("{")
    for command, file, code in [("register", "invalid", 1), ("check", "invalid", 2), ("register", "no", 64)]:
        assert schema_cli(cluster, command, name, tmp_path / f"{file}.avsc").returncode == code
