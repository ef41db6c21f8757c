"""Writes an alert, with a time and a random id, for each large order."""

import json
import os
import sys
import time
import uuid

from confluent_kafka import Consumer, KafkaException, Producer

brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer(brokers | {"enable.idempotence": True})
consumer = Consumer(brokers | {"group.id": "alerts", "auto.offset.reset": "earliest", "enable.auto.commit": False})


def delivered(error, _):
    if error:
        raise KafkaException(error)


try:
    consumer.subscribe(["orders"])
    while True:
        orders = consumer.consume(50, 0.2)
        if not orders:
            continue
        consumer.commit(asynchronous=False)
        for order in orders:
            if order.error():
                raise KafkaException(order.error())
            if int(order.value().split()[0]) >= 5:
                alert = {"id": str(uuid.uuid4()), "at": time.time(), "order": order.key().decode()}
                producer.produce("alerts", json.dumps(alert), on_delivery=delivered)
        producer.flush()
except Exception as error:
    sys.exit(f"fatal: {error!r}")
