// The scenario's driver for KafkaJS; see the type driver in driver_test.go.
//
// Usage: driver.js produce|consume|seek BOOTSTRAP [TIMESTAMP]
const { Kafka, CompressionTypes } = require('kafkajs')

const topic = 'events'
const groupId = 'readers'
const partitions = 3

const [action, bootstrap, ...args] = process.argv.slice(2)
const kafka = new Kafka({
  brokers: bootstrap.split(','),
  logCreator: () => entry => console.error(JSON.stringify(entry.log)),
})

function show({ timestamp, partition, offset, headers, key, value }) {
  const pairs = Object.entries(headers).map(pair => pair.join('='))
  console.log([timestamp, partition, offset, pairs.join(''), key, value].join(' '))
}

// The driver picks the partitions, because KafkaJS reports only the first offset of each.
function parse(line) {
  const [timestamp, key, value] = line.split(' ')
  return { timestamp, key, value, headers: { origin: 'test' }, partition: Number(value) % partitions }
}

async function produce() {
  const producer = kafka.producer({ idempotent: true })
  await producer.connect()
  let unparsed = ''
  for await (const chunk of process.stdin) {
    const lines = (unparsed + chunk).split('\n')
    unparsed = lines.pop()
    const all = lines.map(parse)
    // Each call has one partition. When KafkaJS retries a call, it skips the brokers that have
    // answered, and so would drop the records of a partition that has failed over to one of them.
    for (const partition of new Set(all.map(m => m.partition))) {
      const messages = all.filter(m => m.partition === partition)
      const [{ baseOffset }] = await producer.send({ topic, messages, compression: CompressionTypes.GZIP })
      messages.forEach((m, i) => show({ ...m, offset: Number(baseOffset) + i }))
    }
  }
  await producer.disconnect()
}

async function consume() {
  const consumer = kafka.consumer({ groupId })
  process.once('SIGTERM', () => consumer.disconnect().then(() => process.exit()))
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ partition, message }) => show({ ...message, partition }) })
}

async function seek(timestamp) {
  const admin = kafka.admin()
  await admin.connect()
  for (const { partition, offset } of await admin.fetchTopicOffsetsByTimestamp(topic, Number(timestamp))) {
    console.log(`${partition} ${offset}`)
  }
  await admin.disconnect()
}

const actions = { produce, consume, seek }
actions[action](...args)
