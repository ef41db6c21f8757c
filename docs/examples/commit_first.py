"""Writes an invoice for each order, until SIGTERM."""

import os
import signal
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer

brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer(brokers | {"enable.idempotence": True, "linger.ms": 1000})
consumer = Consumer(brokers | {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())


def delivered(error, _):
    if error:
        raise KafkaException(error)


def commit():
    try:
        consumer.commit(asynchronous=False)
    except KafkaException as e:
        if e.args[0].code() != KafkaError._NO_OFFSET:
            print("commit failed:", e)


try:
    consumer.subscribe(["orders"])
    due = time.monotonic() + 1
    while not stopping.is_set():
        if time.monotonic() > due:
            producer.flush()
            commit()
            due = time.monotonic() + 1
        order = consumer.poll(0.1)
        if order is None:
            continue
        if order.error():
            raise KafkaException(order.error())
        commit()  # BUG: if the worker dies now, nobody gets this order again.
        producer.produce("invoices", b"invoice for " + order.value(), order.key(), on_delivery=delivered)

    producer.flush()
    commit()
    consumer.close()
except Exception as error:
    sys.exit(f"fatal: {error!r}")
