package broker_test

import (
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// BenchmarkAfterAborts measures the CPU time of a node's start and of its fetches after many aborted
// transactions. One of them spans all the others, and one committed record follows. The node has the
// default configuration, on a simulated disk.
func BenchmarkAfterAborts(b *testing.B) {
	for _, aborts := range []int{1000, 1_000_000} {
		b.Run(fmt.Sprint(aborts), func(b *testing.B) {
			if testing.Short() && aborts > 1000 {
				b.Skip("takes a minute")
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
	long, writers := c.newTxWriter("long", lone), make([]*txWriter, 250)
	for i := range writers {
		writers[i] = c.newTxWriter(fmt.Sprint(i), lone)
	}
	long.write("aborted last")
	for range aborts / len(writers) {
		c.askAll(writers, func(w *txWriter) *api.Request { return w.producing("aborted") })
		for i, r := range c.askAll(writers, func(w *txWriter) *api.Request { return w.ending(false) }) {
			writers[i].begin(r.GetEndTransaction().GetProducerId(), r.GetEndTransaction().GetEpoch())
		}
	}
	long.end(false)
	long.write("committed")
	long.end(true)
	return c
}

// askAll sends a request of each writer at once. All must succeed.
func (c *cluster) askAll(writers []*txWriter, request func(*txWriter) *api.Request) (answers []*api.Response) {
	clear(c.client.answers)
	first := c.client.last + 1
	for _, w := range writers {
		c.post(lone, request(w))
	}
	c.World.Run(c.World.Agenda.Now()+10*env.Second, func() bool { return len(c.client.answers) == len(writers) })
	for id := first; id <= c.client.last; id++ {
		r := c.client.answers[id]
		if r == nil || r.GetError() != nil {
			c.t.Fatalf("answered %v", r)
		}
		answers = append(answers, r)
	}
	return answers
}
