// Starts a Reprise cluster, or runs a program under `reprise-sim exec`. types.d.ts documents the exports.
const { spawn } = require('node:child_process')
const { once } = require('node:events')
const path = require('node:path')
const readline = require('node:readline')

const commands = path.join(__dirname, 'bin')

/** @type {typeof import('./types').startCluster} */
async function startCluster({ nodes = 3, topics = [], settings = {}, ...unknown } = {}) {
  if (Object.keys(unknown).length > 0) {
    throw new TypeError(`startCluster takes nodes, topics and settings, but not ${Object.keys(unknown)}`)
  }
  if (!Array.isArray(topics)) {
    throw new TypeError(`topics must be an array, such as [${JSON.stringify(topics)}]`)
  }
  // The system closes the command's standard input when this process ends, even by SIGKILL.
  const { child, ended } = start('reprise', [
    ...['dev', '--port=0', '--json', '--until-stdin-closes', `--nodes=${nodes}`],
    ...topics.map((topic) => `--topic=${topic}`),
    ...Object.entries(settings).map(([name, value]) => `--set=${name}=${value}`),
  ])
  const ready = once(readline.createInterface(child.stdout), 'line')
  const first = await Promise.race([ready, ended])
  if (!Array.isArray(first)) {
    throw new Error(`reprise dev did not start\n${first.stderr}`)
  }
  /** @type {{bootstrap: string, registry: string}} */
  const { bootstrap, registry } = JSON.parse(first[0])

  // A cluster that nobody stops must not keep the test runner from exiting.
  const pipes = /** @type {import('node:net').Socket[]} */ ([child.stdin, child.stdout, child.stderr])
  for (const handle of [child, ...pipes]) handle.unref()
  async function stop() {
    for (const handle of [child, ...pipes]) handle.ref()
    child.kill()
    await ended
  }
  return { brokers: bootstrap.split(','), bootstrapServers: bootstrap, schemaRegistryUrl: registry, stop }
}

/** @type {typeof import('./types').exec} */
async function exec(args, { signal } = {}) {
  signal?.throwIfAborted()
  // The command ends when nobody reads its output any more, and so with this process.
  const { child, ended } = start('reprise-sim', ['exec', '--json', ...args.map(String)])
  const stop = () => child.kill()
  signal?.addEventListener('abort', stop)
  const { code, stdout, stderr } = await ended.finally(() => signal?.removeEventListener('abort', stop))
  if (code !== 0) {
    const setup = `cd ${quote(process.cwd())} && export PATH=${quote(commands)}:"$PATH"`
    throw new Error(
      `reprise-sim exec ended with code ${code}\n${stderr}To run a command of this report, first: ${setup}`,
    )
  }
  const lines = stdout.split('\n').filter((line) => line !== '')
  return lines.map((line) => JSON.parse(line))
}

/**
 * Starts a command of this package. Its standard error is shown as it comes.
 * @param {string} name
 * @param {string[]} args
 */
function start(name, args) {
  // The scripts of `reprise-sim exec`, such as --check, may call `reprise`.
  const env = { ...process.env, PATH: `${commands}:${process.env.PATH}` }
  const child = spawn(path.join(commands, name), args, { env })
  const output = { stdout: '', stderr: '' }
  child.stdout.setEncoding('utf8').on('data', (text) => {
    output.stdout += text
  })
  child.stderr.setEncoding('utf8').on('data', (text) => {
    output.stderr += text
    process.stderr.write(text)
  })
  const ended = once(child, 'close').then(() => ({ code: child.exitCode ?? child.signalCode, ...output }))
  return { child, ended }
}

/** @param {string} word */
function quote(word) {
  return `'${word.replaceAll("'", "'\\''")}'`
}

// Node.js finds the names for `import` in this form of assignment.
module.exports = { startCluster, exec, commands }
