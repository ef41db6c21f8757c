package broker_test

import (
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// The tests of transactions are in internal/nodetest. This benchmark is here because it needs
// Node.ProposeAborted, which reaches inside the node.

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
			c := newLoneNode(b)
			c.writeAborts(aborts)
			measure := func(name string, do func()) {
				b.Run(name, func(b *testing.B) {
					for b.Loop() {
						do()
					}
				})
			}
			measure("start", func() {
				c.Hosts[lone].Kill()
				c.Start(lone, useDefaults)
				c.fetch(&api.FetchRequest{Topic: topic})
			})
			measure("fetch-past-all", func() { c.fetch(&api.FetchRequest{Topic: topic}) })
			q := &api.FetchRequest{Topic: topic, Isolation: api.Isolation_READ_COMMITTED, MaxBytes: 64 << 10}
			measure("fetch-as-stored", func() { q.Offset = endOf(b, c.fetch(q).GetBatches()) % int64(2*aborts) })
		})
	}
}

const lone env.Endpoint = "n1:1"

var topic = &api.TopicRef{Name: "t"}

// loneNode is a cluster of one simulated node, and a client that sends one raw request at a time.
type loneNode struct {
	*testcluster.Cluster
	b      *testing.B
	client *rawClient
}

func newLoneNode(b *testing.B) *loneNode {
	c := &loneNode{Cluster: testcluster.New(b, 1, world.Unwatched{}), b: b}
	c.Limits = limits.DefaultNode()
	c.StopOracle("a benchmark measures the node alone")
	c.StartClient(func(p world.Place) env.Process {
		c.client = &rawClient{network: p.Network}
		return c.client
	})
	c.Start(lone, useDefaults)
	c.ok(api.NewRequest(&api.CreateTopicRequest{Name: topic.GetName(), Partitions: 1}))
	return c
}

func useDefaults(cfg *broker.Config) {
	*cfg = broker.DefaultConfig()
	cfg.Address, cfg.Init, cfg.ReserveBytes = lone, true, 0
}

// ok repeats a request until it succeeds.
func (c *loneNode) ok(q *api.Request) *api.Response {
	for range 200 {
		c.client.last++
		q.Id = c.client.last
		c.client.answer = nil
		c.client.network.Send(lone, &api.Message{Body: &api.Message_Request{Request: q}})
		c.World.Run(c.World.Agenda.Now()+10*env.Second, func() bool { return c.client.answer != nil })
		switch r := c.client.answer; {
		case r == nil || r.GetError().GetCode().Retriable():
			c.Run(50 * env.Millisecond)
		case r.GetError() != nil:
			c.b.Fatalf("%v: %v", q, r.GetError())
		default:
			return r
		}
	}
	c.b.Fatalf("%v: the node gave no final answer", q)
	return nil
}

func (c *loneNode) fetch(q *api.FetchRequest) *api.FetchResponse {
	return c.ok(api.NewRequest(q)).GetFetch()
}

// writeAborts writes the log that BenchmarkAfterAborts describes.
func (c *loneNode) writeAborts(aborts int) {
	shard := &api.TopicRef{Name: api.GroupsTopic}
	c.ok(api.NewRequest(&api.MetadataRequest{Topics: []*api.TopicRef{shard}}))
	long := &api.Transactor{TransactionalId: "long"}
	begun := c.ok(api.NewRequest(&api.InitTransactorRequest{Shard: shard, Transactor: long, TimeoutMs: 900_000}))
	long.ProducerId, long.Epoch = begun.GetInitTransactor().GetProducerId(), begun.GetInitTransactor().GetEpoch()
	write := func(value string) {
		p := batch.Producer{ID: api.ProducerID(long.GetProducerId()), Epoch: api.Epoch(long.GetEpoch()), Transactional: true}
		c.ok(api.NewRequest(&api.ProduceRequest{Topic: topic, Batch: c.record(p, value), Transactor: long}))
	}
	end := func(commit bool) {
		ended := c.ok(api.NewRequest(&api.EndTransactionRequest{Shard: shard, Transactor: long, Commit: commit}))
		long.ProducerId, long.Epoch = ended.GetEndTransaction().GetProducerId(), ended.GetEndTransaction().GetEpoch()
	}

	write("aborted last")
	const producers, atOnce = 16, 500
	for first := 0; first < aborts; first += atOnce {
		c.Hosts[lone].Do(func(env.Process) {
			for i := first; i < first+atOnce; i++ {
				p := batch.Producer{ID: api.ProducerID(100 + i%producers), Sequence: api.Sequence(i / producers), Transactional: true}
				marker := &api.WriteMarkerRequest{Group: 1, ProducerId: int64(p.ID), Number: uint64(i + 1)}
				c.Nodes[lone].ProposeAborted(c.record(p, "aborted"), marker)
			}
		})
		c.Run(50 * env.Millisecond)
	}
	end(false)
	write("committed")
	end(true)

	if got := c.fetch(&api.FetchRequest{Topic: topic}).GetHighWatermark(); got != int64(2*aborts+4) {
		c.b.Fatalf("the log ends at %d", got)
	}
}

func (c *loneNode) record(p batch.Producer, value string) []byte {
	data, err := batch.Encode([]batch.Record{{Value: []byte(value)}}, p, batch.Plain{})
	if err != nil {
		c.b.Fatal(err)
	}
	return data
}

// endOf parses fetched batches, and returns the offset after the last one.
func endOf(b *testing.B, batches []byte) (end int64) {
	for data, rest, err := batch.Next(batches); err == nil; data, rest, err = batch.Next(rest) {
		if _, err := batch.Parse(data); err != nil {
			b.Fatal(err)
		}
		end = int64(batch.End(data))
	}
	return end
}

// rawClient keeps the answer to its last request.
type rawClient struct {
	network env.Network
	last    uint64
	answer  *api.Response
}

func (r *rawClient) Receive(_ env.Endpoint, m *api.Message) {
	if m.GetResponse().GetId() == r.last {
		r.answer = m.GetResponse()
	}
}
func (r *rawClient) Lost(env.Endpoint)                        {}
func (r *rawClient) Wake()                                    {}
func (r *rawClient) Flush()                                   {}
func (r *rawClient) Synced(env.Ticket, error)                 {}
func (r *rawClient) Loaded(env.Ticket, []byte, error)         {}
func (r *rawClient) Listed(env.Ticket, []env.FileInfo, error) {}
