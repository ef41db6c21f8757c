"""Collects orders for a second, and then writes their invoices and offsets in one transaction."""

import os
import signal
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

TIMEOUT = 10  # Seconds. A call that takes longer ends the worker, and its next start ends the transaction.
brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer(brokers | {
    "transactional.id": "billing-" + os.environ["REPRISE_INSTANCE"],
    "metadata.recovery.strategy": "none",  # Otherwise librdkafka 2.16 hangs after all brokers were down.
})
consumer = Consumer(brokers | {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
orders = []
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())


def bill():
    producer.begin_transaction()
    for order in orders:
        producer.produce("invoices", b"invoice for " + order.value(), order.key())
    offsets = {o.partition(): TopicPartition("orders", o.partition(), o.offset() + 1) for o in orders}
    producer.send_offsets_to_transaction(list(offsets.values()), consumer.consumer_group_metadata(), TIMEOUT)
    producer.commit_transaction(TIMEOUT)
    orders.clear()


try:
    producer.init_transactions()
    consumer.subscribe(["orders"])  # BUG: the collected orders outlive a rebalance, which delivers them again.
    while not stopping.is_set():
        due = time.monotonic() + 1
        while time.monotonic() < due:
            order = consumer.poll(0.1)
            if order is None:
                continue
            if order.error():
                raise KafkaException(order.error())
            orders.append(order)
        try:
            if orders:
                bill()
        except KafkaException as e:
            if not e.args[0].txn_requires_abort():
                raise
            producer.abort_transaction(TIMEOUT)  # The orders go into the next transaction.
    consumer.close()
except Exception as error:
    sys.exit(f"fatal: {error!r}")
