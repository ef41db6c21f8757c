// Writes an invoice for each order, and works on up to 16 orders at a time.
const { setTimeout: sleep } = require('node:timers/promises')
const { Kafka, Partitioners } = require('kafkajs')

// With its default of 5 retries, KafkaJS 2.2 can repeat a commit at a stopped broker for over 30 s, while the pool is full.
const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(','), retry: { retries: 3 } })
const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
const consumer = kafka.consumer({ groupId: 'billing' })
const pool = new Set()
const lastTask = new Map() // by partition

async function bill({ key, value }) {
  await sleep(Math.random() * 1000) // a call to the tax service
  const stored = await producer.send({ topic: 'invoices', messages: [{ key, value: `invoice for ${value}` }] })
  // After broken connections, KafkaJS 2.2 can mix up its brokers' ids, send an empty request, and report success.
  if (stored.length === 0) throw new Error(`the invoice for ${key} was not sent`)
}

async function eachMessage({ topic, partition, message }) {
  const offset = String(BigInt(message.offset) + 1n)
  const commit = () => consumer.commitOffsets([{ topic, partition, offset }]).catch(commitFailed)
  const task = Promise.all([bill(message), lastTask.get(partition)]).then(commit)
  lastTask.set(partition, task)
  pool.add(task)
  task.then(() => pool.delete(task), quit)
  if (pool.size >= 16) await Promise.race(pool)
}

// If its new join fails, a removed member of KafkaJS 2.2 stops its heartbeats, and never returns to the group.
function commitFailed(error) {
  console.error(`commit failed: ${error}`)
  if (error.cause?.type === 'UNKNOWN_MEMBER_ID') quit(error)
}

function quit(error) {
  console.error(String(error))
  process.exit(1)
}

async function main() {
  consumer.on(consumer.events.CRASH, event => quit(event.payload.error))
  await Promise.all([producer.connect(), consumer.connect()])
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({ autoCommit: false, eachMessage })
}

main().catch(quit)
