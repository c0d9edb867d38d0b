"""Clients of the schema registry, for a cluster from `with_admin_api`."""

import json
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from confluent_kafka import KafkaException

from .admin import AdminAPI, console_url
from .kafka import create_topic, produce
from .system import SUITE, run

SERIALIZERS_PYTHON = Path(sys.prefix) / "schemas" / "bin" / "python"
VALIDATED = {"confluent.value.schema.validation": "true"}
TOPICS = {name: f"orders-{name}" for name in ("avro", "protobuf", "json")}
ORDER = {"item": "tea", "cents": 250, "to": {"city": "Tromsø"}}


class Registry:
    """Confluent's API on one node. A call returns the JSON body, or the `error_code` of a failure."""

    def __init__(self, account, node=None):
        self.api = AdminAPI.of(account, node)

    def send(self, method, path, body=None):
        headers = {"Content-Type": "application/vnd.schemaregistry.v1+json"}
        status, _, data = self.api.send(method, path, None if body is None else json.dumps(body), headers)
        return status, json.loads(data)

    def __call__(self, method, path, body=None):
        status, value = self.send(method, path, body)
        if status == 200:
            return value
        assert str(value["error_code"]).startswith(str(status)) and value["message"], value
        return value["error_code"]

    def register(self, subject, schema):
        status, value = self.send("POST", f"/subjects/{subject}/versions", schema)
        assert status == 200, value
        return value["id"]


def avro(name="Order", **fields):
    """A request's body. A field is its type, or its type and default."""
    listed = [
        {"name": field} | ({"type": kind} if isinstance(kind, str) else {"type": kind[0], "default": kind[1]})
        for field, kind in fields.items()
    ]
    return {"schema": json.dumps({"type": "record", "name": name, "fields": listed})}


def framed(schema_id, payload=b""):
    return b"\0" + schema_id.to_bytes(4, "big") + payload


def schema_cli(account, *words, **options):
    return account.cli("schema", *words, role="http-tls", **options)


def decoded(account, topic, *flags, **options):
    return account.cli(
        "consume", topic, "--decode", "--registry", account.address("http-tls"), *flags, **options
    )


def rejection(account, topic, records, **config):
    with pytest.raises(KafkaException) as caught:
        produce(account, topic, records, {"enable.idempotence": False} | config)
    return caught.value.args[0].code()


def serializers_round_trip(account):
    """Write ORDER to each of TOPICS, registering through one node and deserializing through another."""
    assert SERIALIZERS_PYTHON.exists(), "confluent-kafka's serializers are not installed: run `make setup`"
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda topic: create_topic(account, topic, config=VALIDATED), TOPICS.values()))
    login = {
        "ssl.ca.location": str(account.ca.cert),
        "basic.auth.user.info": f"{account.login}:{account.password}",
    }
    writer, reader = (
        {"url": console_url(node), "timeout": 60} | login for node in account.cluster.running[:2]
    )
    settings = {"kafka": account.kafka_config(), "writer": writer, "reader": reader, "topics": TOPICS}
    done = run(
        SERIALIZERS_PYTHON, SUITE / "schemas" / "serializers.py", input=json.dumps(settings, default=str)
    )
    return json.loads(done.stdout)
