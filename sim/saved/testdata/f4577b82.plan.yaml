# f4577b82.plan.json is what that release makes of this plan.
nodes: 5
racks: [a, b, c]
unrestricted: true
blackout: true
workload: {kind: mixed, cold: 1, retention_bytes: 8192, failing: true, churning: true, latest: true, reborn: true, roaming: true, scanners: 1, forging: true}
kafka: {clients: [1], members: 2, protocol: cooperative}
pipeline:
  steps: [{kafka: 1}, {rivals: 1, kafka: 2, protocol: consumer, stalls: 5, quits: 5}]
  kafka_readers: 1
  compaction: {min_lag: 1s, max_lag: 2s, dirty_ratio: 10}
config: {direct_bytes: 512, copy_rate: 65536, quiesce: true, mixed: true, hold_commits: true}
thresholds: {node.Proposals: 4, client.Linger: 5ms}
operations: [{do: produce, count: 2, stamp: 7, forged: true}, {do: reread, at: 1s, client: 2, part: 500, wait: 1s}]
faults: [
  {kind: crash, moment: tracing, event: snapshot installed, nth: 2, delay: 300us, mix: 40, tear: 10},
  {kind: one-way, inward: true, target: {role: follower, nth: 1, partition: 1}}, {kind: ring, one_way: true, target: n2},
  {kind: cut-client, client: 6, target: coordinator}, {kind: set-rack, rack: b}, {kind: lost-segment, between_entries: true},
  abort-transactions, add-partitions, add-replica, bad-sector, bit-flip, bridge, cancel-move, cleanup-policy, client-clock, crash,
  crash-all, rack-loss, set-rack, crash-client, crash-loop, cut-client, cut-clients, cut-off, cut-pair, delete-group,
  delete-retention, dirty-ratio, drift, drop-replica, elect, fail-sync, fail-write, flap, freeze, full-disk, isolate, join,
  journal-rot, kill, late-requests, leave, lost-disk, lost-journal, lost-segment, malformed, max-lag, message-bytes, min-lag,
  misdirect, move, new-address, old-image, one-way, pause, pause-client, permit, reassign, rebalance, renew-replica, retain-bytes,
  retain-time, ring, rogue-member, rogue-producer, rolling-restart, second-cluster, segment-bytes, set-offsets, set-replicas,
  shutdown, slow-disk, slow-node, stale-read, stall-disk, {kind: upgrade, strength: 7}, wall-jump, weather]
