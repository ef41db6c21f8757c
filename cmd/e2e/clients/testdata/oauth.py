"""Sends each line of its input, and prints it when it has read it back. Usage: oauth.py TOPIC PROPERTIES"""

import sys

from confluent_kafka import Consumer, Producer

topic = sys.argv[1]
with open(sys.argv[2]) as lines:
    config = dict(line.strip().split("=", 1) for line in lines)
producer = Producer(config)
consumer = Consumer({**config, "group.id": topic, "auto.offset.reset": "earliest"})
consumer.subscribe([topic])
for line in sys.stdin:
    producer.produce(topic, line.strip())
    producer.flush()
    print(consumer.poll().value().decode(), flush=True)
