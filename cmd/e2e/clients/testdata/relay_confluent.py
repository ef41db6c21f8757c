"""A relay on confluent-kafka-python, and so on librdkafka; see relay_test.go. Usage: relay_confluent.py MODE"""

import os
import signal
import sys
import threading

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition

import position

COMMON = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
READER = COMMON | {"group.id": "relays", "auto.offset.reset": "earliest"}

stopped = threading.Event()


def batches(consumer, subscribe=True):
    """Yields the messages that have arrived, without those of revoked partitions, until SIGTERM."""
    batch = []

    def revoked(_, partitions):
        gone = {p.partition for p in partitions}
        batch[:] = [m for m in batch if m.partition() not in gone]

    if subscribe:
        consumer.subscribe(["input"], on_revoke=revoked)
    while not stopped.is_set():
        message = consumer.poll(0 if batch else 0.5)
        if message is None:
            if batch:
                yield batch
            batch.clear()
        elif not message.error():
            batch.append(message)
        elif message.error().fatal() or "Failed to fetch committed offsets" in message.error().str():
            # librdkafka does not ask for the offsets again, so this consumer would never fetch; see docs/guides/kafka.md.
            raise KafkaException(message.error())
        else:
            print(message.error())
    consumer.close()


def send(producer, batch):
    def delivered(error, _):
        if error:
            raise KafkaException(error)

    for m in batch:
        producer.produce("output", m.value(), m.key(), on_delivery=delivered)
    producer.flush()


def next_offsets(batch):
    return list({m.partition(): TopicPartition("input", m.partition(), m.offset() + 1) for m in batch}.values())


def plain():
    producer, consumer = Producer(COMMON), Consumer(READER | {"enable.auto.commit": False})
    consumer.assign([TopicPartition("input", 0, position.load())])
    for batch in batches(consumer, subscribe=False):
        send(producer, batch)
        position.save(batch[-1].offset() + 1)


def group(protocol="classic"):
    # By default a message can be committed as soon as poll has returned it.
    producer, consumer = Producer(COMMON), Consumer(READER | {"enable.auto.offset.store": False, "group.protocol": protocol})
    for batch in batches(consumer):
        send(producer, batch)
        consumer.store_offsets(offsets=next_offsets(batch))


def transactions():
    # The strategy is the one of "What to know about each library" in docs/guides/kafka.md.
    producer = Producer(COMMON | {"transactional.id": os.environ["REPRISE_PROCESS"], "metadata.recovery.strategy": "none"})
    producer.init_transactions()
    consumer = Consumer(READER | {"enable.auto.commit": False})
    for batch in batches(consumer):
        try:
            member = consumer.consumer_group_metadata()
            producer.begin_transaction()
            for m in batch:
                producer.produce("output", m.value(), m.key())
            producer.send_offsets_to_transaction(next_offsets(batch), member)
            producer.commit_transaction()
        except KafkaException as e:
            if not e.args[0].txn_requires_abort():
                raise
            print(e)
            producer.abort_transaction()
            rewind(consumer)


def rewind(consumer):
    for p in consumer.committed(consumer.assignment()):
        if p.error:
            raise KafkaException(p.error)
        consumer.seek(TopicPartition(p.topic, p.partition, p.offset if p.offset >= 0 else OFFSET_BEGINNING))


signal.signal(signal.SIGTERM, lambda *_: stopped.set())
try:
    {"plain": plain, "group": group, "kip-848": lambda: group("consumer"), "transactions": transactions}[sys.argv[1]]()
except Exception as error:
    sys.exit(f"fatal: {error!r}")
