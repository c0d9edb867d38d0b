"""Produces and consumes with confluent-kafka's serializers for Avro, Protobuf and JSON Schema.

They need a newer protobuf than the suite has, so this runs in its own environment. Standard input is JSON
with the settings `kafka`, `writer` and `reader` (two registry clients), and the `topics` of the formats.
Each schema references another. The output maps each format to its records after the round trip.
"""

import json
import sys
from collections.abc import Callable
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory, text_format

ORDER = {"item": "tea", "cents": 250, "to": {"city": "Tromsø"}}
Serde = tuple[Callable[..., Any], Callable[..., Any], Any]

ADDRESS_PROTO = """name: "shop/address.proto" package: "shop" syntax: "proto3"
    message_type { name: "Address"
        field { name: "city" number: 1 type: TYPE_STRING label: LABEL_OPTIONAL }
    }"""
# Order is the second message, so that its records have message indexes.
ORDER_PROTO = """name: "shop/order.proto" package: "shop" syntax: "proto3" dependency: "shop/address.proto"
    message_type { name: "Refund" }
    message_type { name: "Order"
        field { name: "item" number: 1 type: TYPE_STRING label: LABEL_OPTIONAL }
        field { name: "cents" number: 2 type: TYPE_INT32 label: LABEL_OPTIONAL }
        field { name: "to" number: 3 type: TYPE_MESSAGE type_name: ".shop.Address" label: LABEL_OPTIONAL }
    }"""


def avro(writer: Any, reader: Any) -> Serde:
    def record(name: str, **fields: str) -> str:
        listed = [{"name": field, "type": kind} for field, kind in fields.items()]
        return json.dumps({"type": "record", "name": name, "namespace": "shop", "fields": listed})

    writer.register_schema("address-avro", Schema(record("Address", city="string"), "AVRO"))
    references = [SchemaReference("shop.Address", "address-avro", 1)]
    schema = Schema(record("Order", item="string", cents="int", to="shop.Address"), "AVRO", references)
    return AvroSerializer(writer, schema), AvroDeserializer(reader), ORDER


def json_schema(writer: Any, reader: Any) -> Serde:
    address = {"type": "object", "properties": {"city": {"type": "string"}}}
    writer.register_schema("address-json", Schema(json.dumps(address), "JSON"))
    properties = {"item": {"type": "string"}, "cents": {"type": "integer"}, "to": {"$ref": "address.json"}}
    text = json.dumps({"title": "Order", "type": "object", "properties": properties})
    schema = Schema(text, "JSON", [SchemaReference("address.json", "address-json", 1)])
    return JSONSerializer(schema, writer), JSONDeserializer(None, schema_registry_client=reader), ORDER


def protobuf(writer: Any, reader: Any) -> Serde:
    pool = descriptor_pool.DescriptorPool()
    for text in (ADDRESS_PROTO, ORDER_PROTO):
        pool.AddSerializedFile(
            text_format.Parse(text, descriptor_pb2.FileDescriptorProto()).SerializeToString()
        )
    order = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))
    deserialize = ProtobufDeserializer(order, schema_registry_client=reader)
    return (
        ProtobufSerializer(order, writer),
        lambda *arguments: json_format.MessageToDict(deserialize(*arguments)),
        json_format.ParseDict(ORDER, order()),
    )


def main() -> None:
    settings = json.load(sys.stdin)
    writer, reader = SchemaRegistryClient(settings["writer"]), SchemaRegistryClient(settings["reader"])
    producer = Producer(settings["kafka"] | {"enable.idempotence": True, "compression.type": "lz4"})
    errors: list[object] = []
    deserializers = {}
    for name, make in (("avro", avro), ("protobuf", protobuf), ("json", json_schema)):
        topic = settings["topics"][name]
        serialize, deserializers[topic], order = make(writer, reader)
        value = serialize(order, SerializationContext(topic, MessageField.VALUE))
        producer.produce(topic, value, b"1", on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(90) == 0 and not any(errors), errors

    consumer = Consumer(settings["kafka"] | {"group.id": "serializers", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING) for topic in deserializers])
    found = {}
    for message in consumer.consume(len(deserializers), 90):
        context = SerializationContext(message.topic(), MessageField.VALUE)
        found[message.topic()] = deserializers[message.topic()](message.value(), context)
    print(json.dumps({name: found.get(topic) for name, topic in settings["topics"].items()}))
    consumer.close()


if __name__ == "__main__":
    main()
