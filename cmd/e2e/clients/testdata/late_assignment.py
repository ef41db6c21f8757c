"""Commits offset 1. After a line of input it takes the partition, and must go on from there. Usage: late_assignment.py BOOTSTRAP GROUP"""

import sys

from confluent_kafka import Consumer, Producer, TopicPartition

common = {"bootstrap.servers": sys.argv[1]}
producer, consumer = Producer(common), Consumer(common | {"group.id": sys.argv[2]})
for value in "abc":
    producer.produce("events", value, partition=0)
producer.flush()
consumer.commit(offsets=[TopicPartition("events", 0, 1)], asynchronous=False)
input("committed\n")
consumer.assign([TopicPartition("events", 0)])
while (message := consumer.poll(20)) is not None and message.error():
    print(message.error())
if message is None or message.offset() != 1:
    sys.exit(f"the consumer reads {message and message.offset()}")
