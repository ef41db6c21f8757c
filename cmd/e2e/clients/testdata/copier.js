// A pipeline's worker with KafkaJS; see the type copier in copier_test.go.
//
// Usage: copier.js BOOTSTRAP FROM TO
//
// KafkaJS does not name its group member when it sends offsets. So, as its manual says, each input
// partition has a transactional id, by which its new owner fences the old one.
const { setTimeout: sleep } = require('timers/promises')
const { Kafka } = require('kafkajs')

const [bootstrap, source, target] = process.argv.slice(2)
const retry = { retries: 2, maxRetryTime: 500 }
const kafka = new Kafka({ brokers: async () => [await Promise.any(bootstrap.split(',').map(probe))], requestTimeout: 2000, retry })
const admin = kafka.admin()
const consumer = kafka.consumer({ groupId: source, sessionTimeout: 6000, rebalanceTimeout: 6000, heartbeatInterval: 500, maxWaitTimeInMs: 300, retry })

// owned has the producer of each input partition, and the offset at which it began.
const owned = new Map()

// KafkaJS tries its next bootstrap address only if it cannot connect, and the kernel accepts connections
// for a frozen node. So the worker gives it the first address that answers.
async function probe(address) {
  const client = new Kafka({ brokers: [address], requestTimeout: 2000, retry: { retries: 0 } }).admin()
  await client.connect().finally(() => client.disconnect())
  return address
}

async function takeOver(partition) {
  const producer = kafka.producer({ transactionalId: `${source}-${partition}`, transactionTimeout: 5000, maxInFlightRequests: 1, idempotent: true, retry })
  await producer.connect()
  // The first transaction takes the id. Until then the old owner can still commit offsets.
  await (await producer.transaction()).abort()
  const [{ partitions }] = await admin.fetchOffsets({ groupId: source, topics: [source] })
  owned.set(partition, { producer, start: Number(partitions.find(p => p.partition === partition).offset) })
  return owned.get(partition)
}

async function copy({ partition, messages }) {
  const { producer, start } = owned.get(partition) ?? (await takeOver(partition))
  const fresh = messages.filter(m => Number(m.offset) >= start)
  if (fresh.length === 0) return
  const transaction = await producer.transaction()
  await transaction.send({ topic: target, messages: fresh.map(({ key, value }) => ({ key, value, partition })) })
  await sleep(100)
  const offset = String(Number(fresh.at(-1).offset) + 1)
  await transaction.sendOffsets({ consumerGroupId: source, topics: [{ topic: source, partitions: [{ partition, offset }] }] })
  await transaction.commit()
}

// Any error ends the worker. The next holder of its ids aborts what it has left open.
function quit(error) {
  console.error(String(error))
  process.exit(1)
}

async function main() {
  consumer.on(consumer.events.CRASH, event => quit(event.payload.error))
  consumer.on(consumer.events.GROUP_JOIN, () => {
    owned.forEach(({ producer }) => producer.disconnect())
    owned.clear()
  })
  await Promise.all([admin.connect(), consumer.connect()])
  await consumer.subscribe({ topic: source, fromBeginning: true })
  await consumer.run({ autoCommit: false, eachBatch: ({ batch }) => copy(batch).catch(quit) })
}

main().catch(quit)
