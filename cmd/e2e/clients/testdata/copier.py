"""A pipeline's worker with confluent-kafka-python; see the type copier in copier_test.go.

Usage: copier.py BOOTSTRAP FROM TO ID
"""

import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition

bootstrap, source, target, transactional_id = sys.argv[1:]

common = {
    "bootstrap.servers": bootstrap,
    "socket.timeout.ms": 2000,
    "socket.connection.setup.timeout.ms": 2000,
    "api.version.request.timeout.ms": 2000,
    "topic.metadata.refresh.interval.ms": 2000,
    "metadata.max.age.ms": 60000,
}
producer = Producer(common | {"transactional.id": transactional_id, "transaction.timeout.ms": 5000})
consumer = Consumer(
    common
    | {
        "group.id": source,
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
        "session.timeout.ms": 6000,
        "heartbeat.interval.ms": 500,
        "max.poll.interval.ms": 10000,
    }
)


def retry(call, *arguments):
    while True:
        try:
            return call(*arguments)
        except KafkaException as e:
            if not e.args[0].retriable():
                raise
            print(e)


def poll():
    """Returns the messages that have arrived, without those from before a rebalance."""
    polled.clear()
    while (message := consumer.poll(0 if polled else 1)) is not None:
        if message.error():
            print(message.error())
        else:
            polled.append(message)
    return polled


def copy(messages):
    member = consumer.consumer_group_metadata()
    producer.begin_transaction()
    for m in messages:
        producer.produce(target, m.value(), m.key())
    time.sleep(0.1)
    offsets = {m.partition(): TopicPartition(source, m.partition(), m.offset() + 1) for m in messages}
    retry(producer.send_offsets_to_transaction, list(offsets.values()), member)
    retry(producer.commit_transaction)


def rewind():
    for p in consumer.committed(consumer.assignment()):
        if p.error:
            raise KafkaException(p.error)
        consumer.seek(TopicPartition(source, p.partition, p.offset if p.offset >= 0 else OFFSET_BEGINNING))


polled = []
retry(producer.init_transactions)
consumer.subscribe([source], on_revoke=lambda *_: polled.clear())
while True:
    try:
        if messages := poll():
            copy(messages)
    except KafkaException as e:
        if not e.args[0].txn_requires_abort():
            raise
        print(e)
        retry(producer.abort_transaction)
        rewind()
