"""Places 100 orders, each with a new id as its key."""

import os
import sys
import time
import uuid

from confluent_kafka import KafkaException, Producer

brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer(brokers | {"enable.idempotence": True})


def delivered(error, _):
    if error:
        raise KafkaException(error)


try:
    for _ in range(100):
        producer.produce("orders", "1 teapot", f"order-{uuid.uuid4().hex[:12]}", on_delivery=delivered)
        producer.poll(0)
        time.sleep(0.1)
    producer.flush()
except Exception as error:
    sys.exit(f"fatal: {error!r}")
