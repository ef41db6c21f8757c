"""Writes an invoice for each order of a share group, until SIGTERM."""

import os
import signal
import sys
import threading
import time

from confluent_kafka import KafkaException, Producer, ShareConsumer

brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer(brokers)
consumer = ShareConsumer(brokers | {"group.id": "billing"})
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())


def bill(order):
    """Retries here, because each release or crash uses up one of the order's five deliveries."""
    while True:
        errors = []
        try:
            producer.produce("invoices", b"invoice for " + order.value(), order.key(), on_delivery=lambda e, _: errors.append(e))
            producer.flush()
        except KafkaException as e:
            print("produce failed:", e)
        if errors == [None]:
            return
        time.sleep(0.5)


try:
    consumer.subscribe(["orders"])
    while not stopping.is_set():
        orders = [order for order in consumer.poll(0.5) if not order.error()]
        consumer.commit_sync()  # accepts all that was polled
        for order in orders:
            bill(order)

    consumer.close()
except Exception as error:
    sys.exit(f"fatal: {error!r}")
