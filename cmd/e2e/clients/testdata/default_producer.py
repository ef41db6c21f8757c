"""Sends each line "KEY VALUE" of its input with librdkafka's defaults. Usage: default_producer.py BOOTSTRAP"""

import sys

from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": sys.argv[1]})
for line in sys.stdin:
    key, value = line.split()
    producer.produce("events", value, key, headers={"origin": "test"})
    producer.poll(0)
producer.flush()
