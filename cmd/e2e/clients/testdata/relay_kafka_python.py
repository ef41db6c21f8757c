"""A relay on kafka-python; see relay_test.go. Usage: relay_kafka_python.py MODE"""

import logging
import os
import signal
import sys
import threading
import uuid

from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition

import position

COMMON = {"bootstrap_servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")}
MEMBER = COMMON | {"group_id": "relays", "auto_offset_reset": "earliest"}

stopped = threading.Event()


def batches(consumer):
    """Yields the records of each poll, until SIGTERM."""
    while not stopped.is_set():
        if batch := [r for records in consumer.poll(500).values() for r in records]:
            yield batch
    consumer.close()


def send(producer, batch):
    for result in [producer.send("output", r.value, r.key, [("send", uuid.uuid4().hex.encode())]) for r in batch]:
        result.get()


def plain():
    producer, consumer, partition = KafkaProducer(**COMMON), KafkaConsumer(**COMMON), TopicPartition("input", 0)
    consumer.assign([partition])
    consumer.seek(partition, position.load())
    for batch in batches(consumer):
        send(producer, batch)
        position.save(batch[-1].offset + 1)


def group():
    producer = KafkaProducer(**COMMON)
    for batch in batches(KafkaConsumer("input", **MEMBER)):
        send(producer, batch)


def exit_if_dropped(record):
    """kafka-python 3.0 drops a request whose coordinator is unreachable, and lets its caller wait for ever."""
    if "back off and retry: KafkaConnectionError: Node coordinator-" in record.getMessage():
        print(record.getMessage(), file=sys.stderr)
        os._exit(1)
    return True


def transactions():
    logging.getLogger("kafka.producer.sender").addFilter(exit_if_dropped)
    producer = KafkaProducer(**COMMON, transactional_id=os.environ["REPRISE_PROCESS"])
    producer.init_transactions()
    consumer = KafkaConsumer("input", **MEMBER, enable_auto_commit=False, isolation_level="read_committed")
    for batch in batches(consumer):
        member = consumer.group_metadata()
        producer.begin_transaction()
        send(producer, batch)
        offsets = {TopicPartition(r.topic, r.partition): OffsetAndMetadata(r.offset + 1, "", r.leader_epoch) for r in batch}
        producer.send_offsets_to_transaction(offsets, member)
        producer.commit_transaction()


logging.basicConfig()
signal.signal(signal.SIGTERM, lambda *_: stopped.set())
{"plain": plain, "group": group, "transactions": transactions}[sys.argv[1]]()
