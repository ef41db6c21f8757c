// A relay on KafkaJS; see relay_test.go. Usage: relay.js MODE
const fs = require('fs')
const { Kafka, Partitioners } = require('kafkajs')

const topic = 'input'
const groupId = 'relays'
const createPartitioner = Partitioners.DefaultPartitioner // naming the default silences a warning

const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(',') })
const consumer = kafka.consumer({ groupId })

async function connected(client) {
  await client.connect()
  return client
}

// KafkaJS reads only in a group, so this relay joins one, but commits nothing.
async function plain() {
  const file = `${process.env.REPRISE_DIR}/position`
  const producer = await connected(kafka.producer({ createPartitioner }))
  consumer.on(consumer.events.GROUP_JOIN, () => {
    if (fs.existsSync(file)) consumer.seek({ topic, partition: 0, offset: fs.readFileSync(file, 'utf8') })
  })
  const eachMessage = async ({ message: { key, value, offset } }) => {
    await producer.send({ topic: 'output', messages: [{ key, value }] })
    fs.writeFileSync(`${file}.new`, String(Number(offset) + 1))
    fs.renameSync(`${file}.new`, file)
  }
  await consumer.run({ autoCommit: false, eachMessage })
}

async function group() {
  const producer = await connected(kafka.producer({ createPartitioner }))
  await consumer.run({ eachMessage: ({ message: { key, value } }) => producer.send({ topic: 'output', messages: [{ key, value }] }) })
}

// KafkaJS does not name its group member when it sends offsets. So, as its manual says, each input
// partition has a transactional id, by which its new owner fences the old one.
async function transactions() {
  const admin = await connected(kafka.admin())
  // owned has the producer of each input partition, and the next offset to copy.
  const owned = new Map()

  async function takeOver(partition) {
    const transactionalId = `${topic}-${partition}`
    const producer = await connected(kafka.producer({ createPartitioner, transactionalId, maxInFlightRequests: 1, idempotent: true }))
    // The first transaction takes the id. Until then the old owner can still commit offsets.
    await (await producer.transaction()).abort()
    const [{ partitions }] = await admin.fetchOffsets({ groupId, topics: [topic] })
    owned.set(partition, { producer, next: Number(partitions.find(p => p.partition === partition).offset) })
    return owned.get(partition)
  }

  async function copy({ partition, messages }) {
    const owner = owned.get(partition) ?? (await takeOver(partition))
    const fresh = messages.filter(m => Number(m.offset) >= owner.next)
    if (fresh.length === 0) return
    owner.next = Number(fresh.at(-1).offset) + 1
    const transaction = await owner.producer.transaction()
    await transaction.send({ topic: 'output', messages: fresh.map(({ key, value }) => ({ key, value, partition })) })
    await transaction.sendOffsets({ consumerGroupId: groupId, topics: [{ topic, partitions: [{ partition, offset: String(owner.next) }] }] })
    await transaction.commit()
  }

  consumer.on(consumer.events.GROUP_JOIN, () => {
    owned.forEach(({ producer }) => producer.disconnect())
    owned.clear()
  })
  await consumer.run({ autoCommit: false, eachBatch: ({ batch }) => copy(batch).catch(quit) })
}

function quit(error) {
  console.error(String(error))
  process.exit(1)
}

async function main(mode) {
  process.once('SIGTERM', () => consumer.disconnect().then(() => process.exit(), quit))
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || quit(payload.error))
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await { plain, group, transactions }[mode]()
}

main(process.argv[2]).catch(quit)
