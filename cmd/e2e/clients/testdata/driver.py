"""The scenario's driver for confluent-kafka-python; see the type driver in driver_test.go.

Usage: driver.py GROUP_PROTOCOL produce|consume|work|seek BOOTSTRAP [TIMESTAMP]
"""

import signal
import sys
import threading

from confluent_kafka import Consumer, KafkaException, Producer, ShareConsumer, TopicPartition

TOPIC, GROUP, PARTITIONS = "events", "readers", 3
HEADERS = [("origin", b"test")]

protocol, action, bootstrap, *arguments = sys.argv[1:]


def show(m, headers):
    pairs = "".join(f"{key}={value.decode()}" for key, value in headers)
    print(m.timestamp()[1], m.partition(), m.offset(), pairs, m.key().decode(), m.value().decode())


def produce():
    def delivered(error, message):
        if error:
            raise KafkaException(error)
        show(message, HEADERS)  # a delivery report has no headers

    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "compression.type": "zstd"})
    for line in sys.stdin:
        timestamp, key, value = line.split()
        producer.produce(TOPIC, value, key, timestamp=int(timestamp), headers=HEADERS, on_delivery=delivered)
        producer.poll(0)
    producer.flush()


def new_consumer():
    return Consumer(
        {"bootstrap.servers": bootstrap, "group.id": GROUP, "group.protocol": protocol, "auto.offset.reset": "earliest"}
    )


def consume():
    read(new_consumer(), lambda consumer: consumer.consume(100, timeout=0.1))


def work():
    read(ShareConsumer({"bootstrap.servers": bootstrap, "group.id": GROUP}), lambda consumer: consumer.poll(0.1))


def read(consumer, poll):
    stopped = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())
    consumer.subscribe([TOPIC])
    while not stopped.is_set():
        for message in poll(consumer):
            if message.error():
                raise KafkaException(message.error())
            show(message, message.headers())
    consumer.close()


def seek(timestamp):
    consumer = new_consumer()
    for found in consumer.offsets_for_times([TopicPartition(TOPIC, p, int(timestamp)) for p in range(PARTITIONS)]):
        print(found.partition, found.offset)
    consumer.close()


{"produce": produce, "consume": consume, "work": work, "seek": seek}[action](*arguments)
