"""Compares a node's schema registry with Apache Avro and fastavro, for short and long test runs."""

import base64
import io
import json
import struct
from collections import Counter

import fastavro

from .admin import AdminAPI
from .avro_schemas import Generator, apache_can_read
from .kafka import create_topic, produce
from .system import wait_until


def start_registry(make_cluster):
    """One node whose registry takes anonymous writes."""
    cluster = make_cluster(1, flags=["--admin-api", "anonymous"])
    # A new cluster rejects writes until it has raised its feature level.
    wait_until(
        lambda: send(cluster, "PUT", "/config", {"compatibility": "BACKWARD"})[0] == 200, "the registry"
    )
    return cluster


def send(cluster, method, path, body=None):
    headers = {"Content-Type": "application/vnd.schemaregistry.v1+json"}
    payload = None if body is None else json.dumps(body)
    return AdminAPI(f"http://{cluster.nodes[0].http}").send(method, path, payload, headers)


def call(cluster, method, path, body=None):
    status, _, data = send(cluster, method, path, body)
    assert status == 200, f"{method} {path}: {status} {data}\n{body}"
    return json.loads(data)


def register(cluster, subject, schema, schema_type="AVRO"):
    body = {"schema": schema, "schemaType": schema_type}
    return call(cluster, "POST", f"/subjects/{subject}/versions", body)["id"]


def framed(schema_id, payload):
    return struct.pack(">bi", 0, schema_id) + payload


def decoded(cluster, topic, records, **json_options):
    """Produce records, and return their values as `martlet consume` decodes them."""
    produce(cluster, create_topic(cluster, topic), records)
    output = cluster.cli(
        "consume", topic, "--decode", "--registry", cluster.nodes[0].http, "-o", "json"
    ).stdout
    return [json.loads(line, **json_options)["value"] for line in output.split("\n") if line]


def avro_bytes(schema, value):
    output = io.BytesIO()
    fastavro.schemaless_writer(output, schema, value)
    return output.getvalue()


def compare_avro_verdicts(cluster, prefix, seeds, changes=10):
    """Check `changes` later versions of each seed's schema, at a level that depends on the seed."""
    verdicts = Counter()
    for seed in seeds:
        generator = Generator(seed)
        old = generator.record()
        subject, level = f"{prefix}-{seed}", ("BACKWARD", "FORWARD")[seed % 2]
        register(cluster, subject, json.dumps(old))
        call(cluster, "PUT", f"/config/{subject}", {"compatibility": level})
        for _ in range(changes):
            new = generator.evolved(old)
            expected = apache_can_read(new, old) if level == "BACKWARD" else apache_can_read(old, new)
            path = f"/compatibility/subjects/{subject}/versions/latest?verbose=true"
            result = call(cluster, "POST", path, {"schema": json.dumps(new)})
            context = f"seed {seed}, {level}\nold: {json.dumps(old)}\nnew: {json.dumps(new)}\n{result}"
            assert result["is_compatible"] == expected, context
            assert any("errorType" in message for message in result["messages"]) != expected, context
            verdicts[expected] += 1
    assert min(verdicts[True], verdicts[False]) >= verdicts.total() // 10, f"one-sided pairs: {verdicts}"


def compare_avro_records(cluster, topic, seeds, values=5):
    """Check that random records decode to what fastavro reads from the same bytes."""

    def single_precision(text):
        # An Avro float is printed with the digits of 32 bits, but Python widens it to 64.
        return struct.pack("f", float(text))

    records, expected = [], []
    for seed in seeds:
        generator = Generator(seed)
        schema = generator.record()
        schema_id = register(cluster, f"{topic}-{seed}", json.dumps(schema))
        for _ in range(values):
            payload = avro_bytes(schema, generator.value(schema))
            records.append(framed(schema_id, payload))
            value = fastavro.schemaless_reader(io.BytesIO(payload), schema)
            text = json.dumps(value, default=lambda data: base64.b64encode(data).decode())
            expected.append(json.loads(text, parse_float=single_precision))
    assert decoded(cluster, topic, records, parse_float=single_precision) == expected
