package broker_test

import (
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// BenchmarkAfterAborts measures the CPU time of a node's start and of its fetches after many aborted
// transactions. One of them spans all the others, and one committed record follows. The node has the
// default configuration, on a simulated disk. To save time, the short transactions bypass the
// coordinator, which keeps nothing of a transaction once the next has begun.
func BenchmarkAfterAborts(b *testing.B) {
	for _, aborts := range []int{1000, 1_000_000} {
		b.Run(fmt.Sprint(aborts), func(b *testing.B) {
			if testing.Short() && aborts > 1000 {
				b.Skip("writes 300 MB")
			}
			c := newClusterAfterAborts(b, aborts)
			measure := func(name string, do func()) {
				b.Run(name, func(b *testing.B) {
					for b.Loop() {
						do()
						clear(c.client.answers)
					}
				})
			}
			read := func(q *api.FetchRequest) *api.FetchResponse {
				return c.ok(func() *api.Request { return fetching(q) }, lone).GetFetch()
			}
			measure("start", func() {
				c.Hosts[lone].Kill()
				c.Start(lone, useDefaults)
				read(fetch("t", 0))
			})
			measure("fetch-past-all", func() { read(fetch("t", 0)) })
			q := &api.FetchRequest{Topic: topic("t"), Isolation: api.Isolation_READ_COMMITTED, MaxBytes: 64 << 10}
			measure("fetch-as-stored", func() {
				_, end := committedValues(b, read(q), q.Isolation)
				q.Offset = end % int64(2*aborts)
			})
		})
	}
}

func useDefaults(cfg *broker.Config) {
	*cfg = broker.DefaultConfig()
	cfg.Address, cfg.Init, cfg.ReserveBytes = lone, true, 0
}

func newClusterAfterAborts(b *testing.B, aborts int) *cluster {
	c := newCluster(b, 1)
	c.Start(lone, useDefaults)
	c.prepareTopic(lone)
	long := c.newTxWriter("long", lone)
	long.write("aborted last")
	const producers, atOnce = 16, 500
	for first := 0; first < aborts; first += atOnce {
		c.Hosts[lone].Do(func(env.Process) {
			for i := first; i < first+atOnce; i++ {
				p := batch.Producer{ID: api.ProducerID(100 + i%producers), Sequence: api.Sequence(i / producers), Transactional: true}
				c.Nodes[lone].ProposeAborted(records(b, p, "aborted"), &api.WriteMarkerRequest{Group: 1, ProducerId: int64(p.ID), Number: uint64(i + 1)})
			}
		})
		c.Run(50 * env.Millisecond)
	}
	long.end(false)
	long.write("committed")
	long.end(true)
	if end := long.ok(fetching(fetch("t", 0))).GetFetch().GetHighWatermark(); end != int64(2*aborts+4) {
		b.Fatalf("the log ends at %d", end)
	}
	return c
}
