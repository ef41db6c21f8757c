"""A relay on kafka-python; see relay_test.go. Usage: relay_kafka_python.py MODE"""

import logging
import os
import signal
import sys
import threading
import traceback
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


def transactions():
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


def stop(_, frame):
    """Logs the stack, which tells one hang from another; see dropped_test.go."""
    sys.stderr.write("SIGTERM in:\n" + "".join(traceback.format_stack(frame)))
    stopped.set()


sys.stderr.write("The relay starts.\n")
logging.basicConfig()
signal.signal(signal.SIGTERM, stop)
try:
    {"plain": plain, "group": group, "transactions": transactions}[sys.argv[1]]()
except Exception as error:
    sys.exit(f"fatal: {error!r}")
