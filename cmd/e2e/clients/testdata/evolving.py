"""Writes or reads orders with Confluent's serializers. Each order has a new schema, which refers to another subject.

    evolving.py write|read avro|protobuf|json BOOTSTRAP URLS

The format is also the topic. For each order, the program prints its number and the id of its schema.
It writes an order for each line of its input, or reads to the topic's end. Only the libraries retry anything.
"""
import json
import sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, timestamp_pb2
from google.protobuf.message import Message

action, topic, bootstrap, urls = sys.argv[1:]
registry = SchemaRegistryClient({"url": urls})
context = SerializationContext(topic, MessageField.VALUE)


def refer(name: str, kind: str, text: str) -> list[SchemaReference]:
    subject = f"{topic}-customer"
    registry.register_schema(subject, Schema(text, kind))
    return [SchemaReference(name, subject, 1)]


def plain_order(number: int) -> dict[str, object]:
    return {"number": number, "customer": {"name": "Ada"}, f"note{number}": "noted"}


def encode_avro(number: int) -> bytes:
    customer = {"type": "record", "name": "shop.Customer", "fields": [{"name": "name", "type": "string"}]}
    fields = [
        {"name": "number", "type": "int"},
        {"name": "customer", "type": "shop.Customer"},
        {"name": f"note{number}", "type": "string", "default": ""},
    ]
    text = json.dumps({"type": "record", "name": "shop.Order", "fields": fields})
    schema = Schema(text, "AVRO", refer("shop.Customer", "AVRO", json.dumps(customer)))
    return AvroSerializer(registry, schema)(plain_order(number), context)


def encode_json(number: int) -> bytes:
    customer = {"type": "object", "properties": {"name": {"type": "string"}}, "required": ["name"]}
    properties = {"number": {"type": "integer", "maximum": number}, "customer": {"$ref": "customer.json"}}
    text = json.dumps({"title": "Order", "type": "object", "properties": properties})
    schema = Schema(text, "JSON", refer("customer.json", "JSON", json.dumps(customer)))
    return JSONSerializer(schema, registry)(plain_order(number), context)


def order_class(number: int) -> type[Message]:
    """Returns the class that protoc would generate. The serializer registers the imported file by itself."""
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
    customer = descriptor_pb2.FileDescriptorProto(name="shop/customer.proto", package="shop", syntax="proto3")
    customer.message_type.add(name="Customer").field.add(name="name", number=1, label="LABEL_OPTIONAL", type="TYPE_STRING")
    pool.Add(customer)

    imports = [customer.name, timestamp_pb2.DESCRIPTOR.name]
    order = descriptor_pb2.FileDescriptorProto(name="shop/order.proto", package="shop", syntax="proto3", dependency=imports)
    fields = order.message_type.add(name="Order").field
    fields.add(name="number", number=1, label="LABEL_OPTIONAL", type="TYPE_INT32")
    fields.add(name="customer", number=2, label="LABEL_OPTIONAL", type="TYPE_MESSAGE", type_name=".shop.Customer")
    fields.add(name="placed", number=3, label="LABEL_OPTIONAL", type="TYPE_MESSAGE", type_name=".google.protobuf.Timestamp")
    fields.add(name=f"note{number}", number=3 + number, label="LABEL_OPTIONAL", type="TYPE_STRING")
    pool.Add(order)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


def encode_protobuf(number: int) -> bytes:
    order = order_class(number)
    return ProtobufSerializer(order, registry)(order(**plain_order(number)), context)


def check(value: bytes, number: int) -> None:
    if topic == "protobuf":
        order = order_class(number)
        got, want = ProtobufDeserializer(order, {}, registry)(value, context), order(**plain_order(number))
    elif topic == "avro":
        got, want = AvroDeserializer(registry)(value, context), plain_order(number)
    else:
        got, want = JSONDeserializer(None, schema_registry_client=registry)(value, context), plain_order(number)
    assert got == want, f"order {number} is {got}"


def report(number: int, value: bytes) -> None:
    print(number, int.from_bytes(value[1:5], "big"), flush=True)


def write() -> None:
    encode = {"avro": encode_avro, "protobuf": encode_protobuf, "json": encode_json}[topic]
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
    for number, _ in enumerate(sys.stdin, 1):
        value = encode(number)
        producer.produce(topic, value)
        producer.flush()
        report(number, value)


def read() -> None:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "enable.partition.eof": True})
    consumer.assign([TopicPartition(topic, 0, 0)])
    # The end of the partition arrives as an error.
    while not (record := consumer.poll()).error():
        number = record.offset() + 1
        check(record.value(), number)
        report(number, record.value())


if action == "write":
    write()
else:
    read()
