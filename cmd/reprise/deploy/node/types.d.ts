/** The options of a cluster. */
export interface ClusterOptions {
  /** The size of the cluster, from 1 to 9. The default is 3. */
  nodes?: number
  /** Topics that exist from the start, such as 'orders', 'orders:4' or 'users:1:cleanup.policy=compact'. */
  topics?: readonly string[]
  /** Settings of the cluster under Kafka's names, such as { 'num.partitions': 3 }. */
  settings?: Readonly<Record<string, string | number | boolean>>
}

/** A running Kafka-compatible cluster. It ends at the latest with this process, however that ends. */
export interface Cluster {
  /** The nodes' addresses, for KafkaJS's `brokers`. */
  readonly brokers: string[]
  /** The same addresses with commas between them, for `bootstrap.servers`. */
  readonly bootstrapServers: string
  /** The URL of the cluster's schema registry. */
  readonly schemaRegistryUrl: string
  /** Stops the cluster, and waits until its data is deleted. */
  stop(): Promise<void>
}

/** Starts a cluster on free ports, and waits until it is ready. Topics are created on demand. */
export function startCluster(options?: ClusterOptions): Promise<Cluster>

/** The options of `exec`. */
export interface ExecOptions {
  /** Stops the command. Give the test's signal, so that the command ends if the test times out. */
  signal?: AbortSignal
}

/** The result of one seed. The manual's page docs/reference/exec.md lists the other fields. */
export interface Seed {
  seed: number
  verdict: 'pass' | 'fail' | 'weak'
  /** The command that runs the seed again. */
  command: string
  [field: string]: unknown
}

/**
 * Runs `reprise-sim exec` with these arguments, to test a program under simulated faults.
 * Unless the exit code is 0, it rejects with the finding and the command that replays it.
 */
export function exec(args: readonly (string | number)[], options?: ExecOptions): Promise<Seed[]>

/** The folder that has the commands `reprise` and `reprise-sim`. */
export const commands: string
