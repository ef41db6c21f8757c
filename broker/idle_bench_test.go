package broker_test

import (
	"slices"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// BenchmarkIdle measures the cost of unused partitions. Three nodes have a replica of each of 1,000
// raft groups. One operation is one tick of all three, with encoding and decoding of their
// messages. The relevant value is cpu-ns/op.
func BenchmarkIdle(b *testing.B) {
	const partitions = 1000
	c := newCluster(b, 71, three...)
	c.prepareTopic(three...)
	c.ok(func() *api.Request { return createTopic("idle", partitions) }, three...)
	c.waitFor("leaders of all partitions", func() bool {
		for _, t := range c.metadata(three...).GetTopics() {
			if slices.ContainsFunc(t.GetPartitions(), func(p *api.PartitionInfo) bool { return p.GetLeader() == 0 }) {
				return false
			}
		}
		return true
	})
	c.Run(20 * env.Second)
	tick := broker.DefaultConfig().Tick
	b.ReportAllocs()
	before := cpuTime(b)
	for b.Loop() {
		c.Run(tick)
	}
	b.ReportMetric(float64(cpuTime(b)-before)/float64(b.N), "cpu-ns/op")
	c.expectFine()
}

// cpuTime is this process's processor time in nanoseconds. If the machine is also busy with other
// work, processor time is more reliable than elapsed time.
func cpuTime(t testing.TB) int64 {
	t.Helper()
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		t.Fatal(err)
	}
	return used.Utime.Nano() + used.Stime.Nano()
}
