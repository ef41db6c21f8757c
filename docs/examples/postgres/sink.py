"""Saves an invoice for each order. After an error it exits, and is restarted."""

import os
import sys

import psycopg2
from confluent_kafka import Consumer, KafkaException

brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
consumer = Consumer(brokers | {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})

try:
    db = psycopg2.connect(f"postgresql://{os.environ['REPRISE_SERVICE_DB']}/{os.environ['REPRISE_RUN']}")
    consumer.subscribe(["orders"])
    while True:
        order = consumer.poll(1)
        if order is None:
            continue
        if order.error():
            raise KafkaException(order.error())
        with db, db.cursor() as sql:
            invoice = order.key().decode(), "invoice for " + order.value().decode()
            sql.execute("insert into invoices values (%s, %s) on conflict do nothing", invoice)
        consumer.commit(order, asynchronous=False)
except Exception as error:
    sys.exit(f"fatal: {error!r}")
