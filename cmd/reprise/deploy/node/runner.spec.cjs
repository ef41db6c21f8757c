// The installed package under Jest, and under Vitest with --globals.
const { startCluster } = require('reprise-mq')

test('a cluster starts and stops', async () => {
  const cluster = await startCluster({ nodes: 1 })
  expect(cluster.brokers).toEqual([cluster.bootstrapServers])
  await cluster.stop()
}, 120_000)
