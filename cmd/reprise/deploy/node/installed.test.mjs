// Tests of the installed package.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { commands, exec, startCluster } from 'reprise-mq'

/** @param {string} values */
function produce(values) {
  const program = `printf '%s\\n' ${values} | reprise produce --bootstrap {brokers} --topic clicks`
  const flags = ['--seed', 1, '--faults', 'none', '--repeat', 1, '--expect', 'clicks: once by value']
  return exec([...flags, '--', 'sh', '-c', program])
}

/** @param {string} started */
function hanging(started) {
  return [
    '--seed',
    1,
    '--start-time',
    '5m',
    '--',
    'sh',
    '-c',
    'echo $$ >"$0.tmp"; mv "$0.tmp" "$0"; exec sleep 600',
    started,
  ]
}

/** @param {() => boolean} condition */
async function until(condition) {
  for (let tries = 0; !condition(); tries++) {
    assert.ok(tries < 1200, `after two minutes, still not ${condition}`)
    await setTimeout(100)
  }
}

test('require has the same functions', () => {
  assert.equal(createRequire(import.meta.url)('reprise-mq').startCluster, startCluster)
})

test('a cluster has its options, and stops', async () => {
  const cluster = await startCluster({ nodes: 2, topics: ['orders'], settings: { 'num.partitions': 7 } })
  assert.equal(cluster.brokers.length, 2)
  const topics = execFileSync(`${commands}/reprise`, ['topic', 'list', '--bootstrap', cluster.bootstrapServers])
  assert.match(topics.toString(), /orders +7 /)
  assert.deepEqual(await (await fetch(`${cluster.schemaRegistryUrl}/subjects`)).json(), [])
  await cluster.stop()
  await assert.rejects(fetch(`${cluster.schemaRegistryUrl}/subjects`))
})

test('a wrong option is explained', async () => {
  await assert.rejects(startCluster({ settings: { 'no.such': 1 } }), /no\.such/)
  // @ts-expect-error: the types refuse it too
  await assert.rejects(startCluster({ topic: 'orders' }), /but not topic/)
  // @ts-expect-error: the types refuse it too
  await assert.rejects(startCluster({ topics: 'orders' }), /must be an array/)
})

test('a cluster that is not stopped lets the process end', () => {
  execFileSync(process.execPath, ['-e', 'require("reprise-mq").startCluster()'], { timeout: 120_000 })
})

test('a pass returns the seeds', async () => {
  const [seed] = await produce('a b')
  assert.equal(seed?.verdict, 'pass')
})

test('a finding rejects, with a command that replays it', async () => {
  const { message } = await produce('a a').catch((error) => error)
  assert.match(message, /seed 1: fail/)
  const replay = `${message.match(/first: (.*)/)[1]}; ${message.match(/reprise-sim exec --seed 1 .*/)[0]}`
  assert.throws(() => execFileSync('sh', ['-c', replay], { cwd: '/', encoding: 'utf8' }), { stdout: /seed 1: fail/ })
})

test('a signal stops exec', async () => {
  const started = `${mkdtempSync('signal-')}/started`
  const controller = new AbortController()
  const running = exec(hanging(started), { signal: controller.signal })
  await until(() => existsSync(started))
  controller.abort()
  await assert.rejects(running, /ended with code/)
})

test('a killed process leaves nothing', async (t) => {
  const started = `${mkdtempSync('killed-')}/started`
  const temporary = `${process.cwd()}/${mkdtempSync('temporary-')}`
  const script = `const r = require('reprise-mq'); r.startCluster().then(() => r.exec(${JSON.stringify(hanging(started))}))`
  const tests = spawn(process.execPath, ['-e', script], { env: { ...process.env, TMPDIR: temporary } })
  t.after(() => tests.kill())
  await until(() => existsSync(started))
  assert.notDeepEqual(readdirSync(temporary), [])
  tests.kill('SIGKILL')
  // Each command removes its folder as its last step.
  await until(() => readdirSync(temporary).length === 0)
  assert.throws(() => process.kill(Number(readFileSync(started)), 0), { code: 'ESRCH' })
})
