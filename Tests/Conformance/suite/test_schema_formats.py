"""The registry's verdicts and decoding, compared with Apache Avro, fastavro and Google's protobuf."""

import base64
import json
import uuid
from datetime import UTC, date, datetime, time
from decimal import Decimal

import pytest
from google.protobuf import (
    any_pb2,
    descriptor_pb2,
    descriptor_pool,
    duration_pb2,
    json_format,
    message_factory,
    struct_pb2,
    timestamp_pb2,
    wrappers_pb2,
)

from harness.schema_formats import (
    avro_bytes,
    call,
    compare_avro_records,
    compare_avro_verdicts,
    decoded,
    framed,
    register,
    start_registry,
)

WELL_KNOWN = [any_pb2, duration_pb2, struct_pb2, timestamp_pb2, wrappers_pb2]
PROTO = """
syntax = "proto3";
package shop;
%s
message Unused {}
message Order {
  enum State { NEW = 0; PAID = 1; }
  map<string, Line> lines = 1;
  message Line { sint32 count = 1; repeated fixed32 codes = 2; }
  int32 a = 2; int64 b = 3; uint32 c = 4; uint64 d = 5; sint64 e = 6; fixed64 f = 7; sfixed32 g = 8;
  sfixed64 h = 9; float i = 10; double j = 11; bool k = 12; string l = 13; bytes m = 14;
  repeated State states = 15;
  oneof payer { string card = 16; Order parent = 17; }
  optional int32 rank = 18;
  google.protobuf.Timestamp created_at = 19;
  google.protobuf.Duration delay = 20;
  google.protobuf.Struct extra = 21;
  google.protobuf.StringValue note = 22;
  repeated google.protobuf.Any parts = 23;
}
""".replace("%s", "".join(f'import "{module.DESCRIPTOR.name}";' for module in WELL_KNOWN))
ORDER = {
    "lines": {"tea": {"count": -3, "codes": [1, 2**32 - 1]}, "": {}},
    **{"a": -(2**31), "b": -(2**63), "c": 2**32 - 1, "d": 2**64 - 1, "e": -5, "f": 2**63, "g": -7},
    **{"h": -9, "i": 0.1, "j": "NaN", "k": True, "l": 'é"\n😀', "m": "AP8="},
    "states": ["PAID", "NEW", 7],
    "parent": {"card": ""},
    "rank": 0,
    "created_at": "1969-12-31T23:59:59.000001Z",
    "delay": "-0.250s",
    "extra": {"list": [1.5, None, "x", {"deep": False}]},
    "note": "",
    "parts": [
        {"@type": "type.googleapis.com/shop.Order.Line", "count": 1},
        {"@type": "type.googleapis.com/google.protobuf.Duration", "value": "3s"},
    ],
}


@pytest.fixture(scope="module")
def registry(make_module_cluster):
    return start_registry(make_module_cluster)


def test_avro_verdicts_match_apache_avro(registry, name):
    compare_avro_verdicts(registry, name, range(20), changes=15)


def test_avro_records_decode_as_in_fastavro(registry, name):
    compare_avro_records(registry, name, range(15))


def test_avro_logical_types_are_decoded(registry, name):
    moment = datetime(2024, 2, 29, 1, 2, 3, 4000, UTC)
    amount = Decimal("-12345678901234567890123456.7890")
    decimal = {"logicalType": "decimal", "precision": 30, "scale": 4}
    cases = [
        ({"type": "int", "logicalType": "date"}, date(1, 1, 1), "0001-01-01"),
        ({"type": "int", "logicalType": "date"}, date(9999, 12, 31), "9999-12-31"),
        ({"type": "int", "logicalType": "time-millis"}, time(23, 59, 59, 1000), "23:59:59.001"),
        ({"type": "long", "logicalType": "time-micros"}, time(0, 0, 0, 1), "00:00:00.000001"),
        ({"type": "long", "logicalType": "timestamp-millis"}, moment, "2024-02-29T01:02:03.004Z"),
        (
            {"type": "long", "logicalType": "local-timestamp-micros"},
            moment.replace(tzinfo=None),
            "2024-02-29T01:02:03.004000",
        ),
        ({"type": "string", "logicalType": "uuid"}, uuid.UUID(int=7), str(uuid.UUID(int=7))),
        ({"type": "bytes"} | decimal, amount, amount),
        ({"type": "fixed", "name": "Amount", "size": 16} | decimal, amount, amount),
    ]
    fields = [{"name": f"f{index}", "type": case[0]} for index, case in enumerate(cases)]
    schema = {"type": "record", "name": "Logical", "fields": fields}
    payload = avro_bytes(schema, {f"f{index}": case[1] for index, case in enumerate(cases)})
    record = framed(register(registry, name, json.dumps(schema)), payload)
    [value] = decoded(registry, name, [record], parse_float=Decimal)
    assert value == {f"f{index}": case[2] for index, case in enumerate(cases)}


def with_numbers(value):
    """Protobuf's JSON mapping quotes 64-bit integers, and Martlet does not."""
    if isinstance(value, dict):
        return {key: with_numbers(item) for key, item in value.items()}
    if isinstance(value, list):
        return [with_numbers(item) for item in value]
    return int(value) if isinstance(value, str) and value.lstrip("-").isdigit() else value


def test_protobuf_descriptors_and_records_match_googles_library(registry, name):
    text_id = register(registry, f"{name}-text", PROTO, "PROTOBUF")
    serialized = call(registry, "GET", f"/schemas/ids/{text_id}?format=serialized")["schema"]
    file = descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(serialized))
    # In protoc's output, a map's entry type comes where the field is declared: here, before Line.
    file.message_type[1].nested_type.sort(key=lambda nested: nested.name != "LinesEntry")
    pool = descriptor_pool.DescriptorPool()
    for module in WELL_KNOWN:
        pool.AddSerializedFile(module.DESCRIPTOR.serialized_pb)
    pool.Add(file)
    order_type = message_factory.MessageFactory(pool).GetPrototype(pool.FindMessageTypeByName("shop.Order"))
    order = json_format.ParseDict(ORDER, order_type(), descriptor_pool=pool)
    line = order.lines["tea"]
    descriptor = base64.b64encode(file.SerializeToString()).decode()
    descriptor_id = register(registry, f"{name}-descriptor", descriptor, "PROTOBUF")
    assert "message Order {" in call(registry, "GET", f"/schemas/ids/{descriptor_id}")["schema"]

    # The message indexes are a count and a path, as zigzag varints.
    cases = [
        (text_id, b"\2\2", order),
        (text_id, b"\2\2", order_type()),
        (text_id, b"\4\2\0", line),
        (descriptor_id, b"\2\2", order),
        (descriptor_id, b"\4\2\2", line),
    ]
    records = [framed(schema_id, path + message.SerializeToString()) for schema_id, path, message in cases]
    options = {"preserving_proto_field_name": True, "including_default_value_fields": True}
    expected = [json_format.MessageToDict(case[2], descriptor_pool=pool, **options) for case in cases]
    assert decoded(registry, name, records) == with_numbers(expected)
