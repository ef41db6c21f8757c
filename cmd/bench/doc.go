// Command bench compares Reprise with Apache Kafka and NATS JetStream. It starts a cluster of each on this
// machine, and gives them the same loads. "make bench" builds the command and the servers, and runs it.
//
// The result is a table with one row for each load; --help describes the rows. The systems take turns: a turn is
// one measurement of one system under one load. The table has the medians of the turns.
//
// The command is a Go module of its own, so that Reprise does not depend on the other systems.
//
// # Method
//
// Each item is about the rows, the system or the figure that it names.
//
//   - streams: a new topic for each turn; at most 16 MiB or 32,768 records in flight; consuming reads mostly from
//     the page cache.
//   - Kafka: acks=all, idempotent, no compression unless the row names a codec; "synced" has flush.messages=1.
//   - Kafka's warm-up: mixed loads for --warm-up. Then each row repeats until three turns in a row improve neither
//     rate nor CPU by 5 %. If that takes longer than --warm-up, the cell says "not steady", and has no ratio.
//   - free memory: up to 1 GiB is touched and freed before each turn of a stream, java-defaults or keyed, for all
//     systems. A virtual machine's host may take free pages back, and their first use can then cost half of the
//     CPU.
//   - values: random bytes; with a codec, JSON.
//   - TLS: mutual, with clients and for replication, on clusters that run only for this row.
//   - delay-*: on clusters that run only for the row, where Kafka warms up by the row alone. A TCP proxy delays
//     each direction between the nodes, so a round trip takes twice the delay. The client's links have none. The
//     proxy's CPU counts as the client's. TCP itself sees no delay, so socket buffers and congestion control limit
//     neither system.
//   - java-defaults: Kafka's ProducerPerformance, in a new JVM for each turn. Its first 60,000 records do not
//     count. Then it sends 40,000 for each second of --each.
//   - rented-*: each node has an ext4 of its own on an emulated disk, which needs root. Bytes and requests have
//     separate limits, and adjacent requests count once for each 256 KiB. The limits begin after the warm-up, and one
//     more turn does not count. Kafka's logs are sent to the device while they grow, without a sync. A turn ends
//     when all replicas have all records on their devices. If a disk writes far less than both of its limits, it was
//     not the bottleneck.
//   - keyed: each producer is a client of its own, with a linger of 5 ms and at most 16 MiB in flight. Each record
//     goes to a random partition. At full speed, latency is mostly the wait in the producers' buffers.
//   - fixed rates: Poisson arrivals, the same for each system, to random partitions, with a linger of 5 ms. Each
//     producer and reader is a client of its own. A lead-in of up to 3 s does not count. A system that falls behind
//     shows a lower rate.
//   - connections: 667 producers, which each write to all three nodes. Their connections for metadata come on top.
//   - backlog: a second topic is written, dropped from the page cache, and read at a fixed rate. Latency is that of
//     the live records, and their CPU includes that reader's fetches.
//   - share-32: each member is a client of its own, and accepts its records by its next poll. The backlog is
//     produced for --each after all have joined, and they get at most as long. The group has its default configs.
//     Fetches wait 10 ms, because longer ones stall franz-go on Kafka.
//   - reprise-franz: Reprise through Kafka's protocol, with the client and settings that Kafka gets: franz-go. The
//     last column divides it by Kafka.
//   - latency: from the time at which a record was due until a reader has it; the row latency runs at half of the
//     system's own rate on one partition. In callers-* and java-defaults, from the call until its acknowledgement.
//   - bytes written: the counter of the whole device, after a sync.
//   - memory: the peak resident size of the largest node.
//   - the loop's share: of the samples in the three nodes' CPU profiles, those with the event loop on the stack. A
//     second of CPU gives 100 samples, so light loads need a longer --each.
//   - longest step: of any node's loop, rounded up to a bucket of its histogram. It includes waits for a core, and
//     may be the step that answers the scrape.
//
// The loop's figures come from one further turn, so that profiling affects no other figure. Rows that time a fault
// have none, nor has a binary without --pprof. The log has the figures of each turn, which show the noise.
package main
