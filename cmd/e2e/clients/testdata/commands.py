"""Checks that `reprise produce` and `consume` agree with Confluent's serializers, byte for byte and in both directions.

Arguments: the program reprise, the bootstrap addresses, and the registry's URL.
"""
import json
import subprocess
import sys
from collections.abc import Callable
from datetime import date, datetime, timezone
from decimal import Decimal

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from google.protobuf.message import Message
from google.type import money_pb2

program, bootstrap, url = sys.argv[1:]
registry = SchemaRegistryClient({"url": url})
producer = Producer({"bootstrap.servers": bootstrap})
consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "unused"})


def reprise(*args: str, given: str = "") -> str:
    return subprocess.run([program, *args, "--bootstrap", bootstrap], input=given, stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout


def check(topic: str, serialize: Callable[[object, SerializationContext], bytes], value: object, text: str) -> None:
    """The serializer's record must decode to the text, and consume's output must encode to the same record."""
    reprise("topic", "create", topic)
    context = SerializationContext(topic, "value", [])
    data = serialize(value, context)
    producer.produce(topic, data, headers=context.headers)
    producer.flush()

    consume = ["consume", "--topic", topic, "--until-end", "--decode", "--registry", url]
    printed = reprise(*consume)
    assert printed == text + "\n", f"{topic}: consume prints {printed}"
    reprise("produce", "--topic", topic, "--format", "json", "--registry", url, given=reprise(*consume, "--format", "json"))
    consumer.assign([TopicPartition(topic, 0, 1)])
    copy = consumer.poll(60)
    assert (copy.value(), copy.headers() or []) == (data, context.headers), f"{topic}: {data!r} has become {copy.value()!r}"
    print(topic, "agrees")


def record(name: str, **fields: object) -> dict[str, object]:
    return {"type": "record", "name": name, "fields": [{"name": field, "type": of} for field, of in fields.items()]}


def refer(name: str, text: object, kind: str) -> list[SchemaReference]:
    registry.register_schema(name, Schema(json.dumps(text), kind))
    return [SchemaReference(name, name, 1)]


def protobuf_order() -> Message:
    """Returns a nested message that is not the first, with an import of its own and a built-in one."""
    pool = descriptor_pool.Default()
    city = {"name": "city", "number": 1, "type": "TYPE_STRING"}
    pool.Add(descriptor_pb2.FileDescriptorProto(name="place.proto", syntax="proto3", message_type=[{"name": "Place", "field": [city]}]))
    fields = [
        {"name": "id", "number": 1, "type": "TYPE_UINT64"},
        {"name": "raw", "number": 2, "type": "TYPE_BYTES"},
        {"name": "ratio", "number": 3, "type": "TYPE_DOUBLE"},
        {"name": "to", "number": 4, "type_name": ".Place"},
        {"name": "price", "number": 5, "type_name": ".google.type.Money"},
    ]
    messages = [{"name": "Other"}, {"name": "Shop", "nested_type": [{"name": "Order", "field": fields}]}]
    imports = ["place.proto", money_pb2.DESCRIPTOR.name]
    pool.Add(descriptor_pb2.FileDescriptorProto(name="shop.proto", syntax="proto3", dependency=imports, message_type=messages))
    order = message_factory.GetMessageClass(pool.FindMessageTypeByName("Shop.Order"))
    return order(id=2**64 - 1, raw=b"\xff", ratio=float("nan"), to={"city": "Ås"}, price={"units": 3})


avro = record(
    "Order", id="long", raw="bytes", ratio="double", to=["null", "Place"], tags={"type": "map", "values": ["int", "string"]},
    price={"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2},
    at={"type": "long", "logicalType": "timestamp-micros"}, day={"type": "int", "logicalType": "date"},
)
avro_schema = Schema(json.dumps(avro), "AVRO", refer("Place", record("Place", city="string"), "AVRO"))
avro_order = {
    "id": -(2**63), "raw": b"\x00\xff", "ratio": float("nan"), "to": {"city": "Ås"}, "tags": {"a": 1, "b": "1"},
    "price": Decimal("-12345678901234567890.10"), "at": datetime(1969, 12, 31, 0, 0, 0, 1, timezone.utc), "day": date(2027, 1, 5),
}
avro_text = (
    '{"id":-9223372036854775808,"raw":"\\u0000ÿ","ratio":"NaN","to":{"city":"Ås"},"tags":{"a":1,"b":"1"},'
    '"price":-12345678901234567890.10,"at":"1969-12-31T00:00:00.000001Z","day":"2027-01-05"}'
)
protobuf = protobuf_order()
protobuf_text = (
    '{"id":"18446744073709551615","raw":"/w==","ratio":"NaN","to":{"city":"Ås"},'
    '"price":{"currency_code":"","units":"3","nanos":0},"@type":"Shop.Order"}'
)
json_order = {"title": "Order", "properties": {"to": {"$ref": "place.json"}}}
json_schema = Schema(json.dumps(json_order), "JSON", refer("place.json", {"required": ["city"]}, "JSON"))
in_header = {"schema.id.serializer": header_schema_id_serializer}

check("avro", AvroSerializer(registry, avro_schema), avro_order, avro_text)
check("avro-header", AvroSerializer(registry, avro_schema, conf=in_header), avro_order, avro_text)
check("protobuf", ProtobufSerializer(type(protobuf), registry), protobuf, protobuf_text)
check("protobuf-header", ProtobufSerializer(type(protobuf), registry, in_header), protobuf, protobuf_text)
compact = JSONSerializer(json_schema, registry, json_encode=lambda value: json.dumps(value, separators=(",", ":")))
check("json", compact, {"id": 2**70, "to": {"city": "A"}}, '{"id":1180591620717411303424,"to":{"city":"A"}}')
consumer.close()
