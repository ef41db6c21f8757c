// The entry of the package for npm's registry, which has no commands. It depends on the package of each platform,
// of which npm installs only the one that fits.
const name = `reprise-mq-${process.platform}-${process.arch}`
try {
  require.resolve(name)
} catch (cause) {
  throw new Error(`${name} is not installed. Reprise needs Linux or macOS, and npm's optional dependencies`, { cause })
}

/** @type {typeof import('./types')} */
const { startCluster, exec, commands } = require(name)

module.exports = { startCluster, exec, commands }
