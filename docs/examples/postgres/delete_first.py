"""Saves an invoice for each order, and publishes it through an outbox. After an error it exits, and is restarted."""

import os
import sys

import psycopg2
from confluent_kafka import Consumer, KafkaException, Producer

brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer(brokers | {"enable.idempotence": True})
consumer = Consumer(brokers | {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})


def save(order):
    with db, db.cursor() as sql:
        invoice = order.key().decode(), "invoice for " + order.value().decode()
        sql.execute("insert into invoices values (%s, %s) on conflict do nothing", invoice)
        if sql.rowcount:
            sql.execute("insert into outbox values (%s, %s)", invoice)


def relay():
    with db, db.cursor() as sql:
        sql.execute("delete from outbox where id in (select id from outbox for update skip locked) returning *")
        for key, body in sql.fetchall():
            producer.produce("invoices", body, key, on_delivery=delivered)
    # BUG: the entries are gone before the invoices are acknowledged.
    producer.flush()


def delivered(error, _):
    if error:
        raise KafkaException(error)


try:
    db = psycopg2.connect(f"postgresql://{os.environ['REPRISE_SERVICE_DB']}/{os.environ['REPRISE_RUN']}")
    consumer.subscribe(["orders"])
    while True:
        for order in consumer.consume(20, 0.3):
            if order.error():
                raise KafkaException(order.error())
            save(order)
            consumer.commit(order, asynchronous=False)
        relay()
except Exception as error:
    sys.exit(f"fatal: {error!r}")
