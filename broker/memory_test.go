package broker_test

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// 32 partitions together get ten times MemoryBytes of records, but none reaches CheckpointBytes.
// The entries in memory must still stay within MemoryBytes, and every record must be readable after
// a restart.
func TestPartitionsShareTheNodesMemory(t *testing.T) {
	const memory, partitions, rounds = 128 << 10, 32, 10
	c := newCluster(t, 1, lone)
	c.ok(func() *api.Request { return createTopic("t", partitions) }, lone)
	restart := func() {
		c.Hosts[lone].Kill()
		c.Start(lone, func(cfg *broker.Config) {
			cfg.MemoryBytes, cfg.CheckpointBytes, cfg.JournalFileBytes = memory, 1<<20, 4<<20
		})
	}
	restart()
	data := records(t, batch.NoProducer, strings.Repeat("x", 4<<10))
	for i := range int32(partitions * rounds) {
		c.ok(func() *api.Request { return produce("t", i%partitions, data) }, lone)
		if held := c.Nodes[lone].EntryBytes(); held > memory {
			t.Fatalf("after %d batches the node holds %d bytes of entries", i+1, held)
		}
	}
	restart()
	for i := range partitions * rounds {
		q := fetch("t", int64(i/partitions))
		q.Partition = int32(i % partitions)
		if got := c.ok(func() *api.Request { return fetching(q) }, lone).GetFetch(); len(got.GetBatches()) < len(data) {
			t.Fatalf("%v is answered with %d bytes", q, len(got.GetBatches()))
		}
	}
}
