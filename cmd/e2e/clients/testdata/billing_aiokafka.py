"""Writes an invoice for each order, in transactions, with aiokafka; see stalls_test.go."""

import asyncio
import logging
import os
import signal
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import KafkaError

BROKERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
GROUP = "billing"


async def main() -> None:
    stopped = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopped.set)
    producer = AIOKafkaProducer(bootstrap_servers=BROKERS, transactional_id=os.environ["REPRISE_PROCESS"])
    consumer = AIOKafkaConsumer(
        "orders",
        bootstrap_servers=BROKERS,
        group_id=GROUP,
        auto_offset_reset="earliest",
        enable_auto_commit=False,
        isolation_level="read_committed",
    )
    async with producer, consumer:
        while not stopped.is_set():
            batches = await consumer.getmany(timeout_ms=500)
            if not batches:
                continue
            async with producer.transaction():
                sent = [await producer.send("invoices", o.value, o.key) for orders in batches.values() for o in orders]
                await asyncio.gather(*sent)
                offsets = {partition: orders[-1].offset + 1 for partition, orders in batches.items()}
                await producer.send_offsets_to_transaction(offsets, GROUP)


logging.basicConfig()
try:
    asyncio.run(main())
except KafkaError as error:
    sys.exit(f"fatal: {error!r}")
