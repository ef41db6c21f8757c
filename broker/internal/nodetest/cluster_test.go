package nodetest

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// cluster has simulated nodes, and one client that sends raw requests without the client library.
type cluster struct {
	*testcluster.Cluster
	t      testing.TB
	client *bare
	home   *world.Host // the client's machine
	// sent is called with each message that leaves a process; nil for none.
	sent func(from, to env.Endpoint, m *api.Message)
	// called is called with each operation on a disk; nil for none.
	called func(disk.Operation)
}

// twoClusters is a reason to stop the oracle.
const twoClusters = "a second cluster has other logs under the same group ids"

// newCluster starts nodes "n1:1" and so on. The first node founds a cluster, and the others join
// it.
func newCluster(t testing.TB, seed uint64, nodes ...env.Endpoint) *cluster {
	t.Helper()
	c := &cluster{t: t}
	c.Cluster = testcluster.New(t, seed, watcher{cluster: c})
	c.Limits = limits.DefaultNode()
	if _, timed := t.(*testing.B); timed {
		c.StopOracle("a benchmark measures the nodes alone")
	}
	for i, name := range nodes {
		if i == 0 {
			c.Start(name, func(cfg *broker.Config) { cfg.Init = true })
		} else {
			c.Start(name, func(cfg *broker.Config) { cfg.Join = []env.Endpoint{nodes[0]} })
		}
	}
	c.home = c.StartClient(func(p world.Place) env.Process {
		c.client = &bare{network: p.Network, answers: make(map[uint64]*api.Response)}
		return c.client
	})
	return c
}

// post sends a request to a node. Its answer will be in c.client.answers.
func (c *cluster) post(to env.Endpoint, q *api.Request) {
	c.client.last++
	q.Id = c.client.last
	c.client.network.Send(to, &api.Message{Body: &api.Message_Request{Request: q}})
}

// ask sends a request to a node and returns its answer; nil after ten seconds without one.
func (c *cluster) ask(to env.Endpoint, q *api.Request) *api.Response {
	c.post(to, q)
	limit := c.World.Agenda.Now() + 10*env.Second
	c.World.Run(limit, func() bool { return c.client.answers[q.Id] != nil })
	return c.client.answers[q.Id]
}

// askUntilFinal sends a request to the nodes in turn, until one gives a final answer: a success, or
// an error that a retry would not change.
func (c *cluster) askUntilFinal(q func() *api.Request, nodes ...env.Endpoint) *api.Response {
	c.t.Helper()
	for range 500 { // a recovery waits 12.5 s for leases
		for _, to := range nodes {
			r := c.ask(to, q())
			if r != nil && !r.GetError().GetCode().Retriable() {
				return r
			}
		}
		c.Run(50 * env.Millisecond)
	}
	c.t.Fatal("no node gave a final answer")
	return nil
}

// bare is a client that records every answer.
type bare struct {
	network env.Network
	last    uint64
	answers map[uint64]*api.Response
}

func (b *bare) Receive(_ env.Endpoint, m *api.Message) {
	r := m.GetResponse()
	if b.answers[r.GetId()] != nil {
		panic("a request was answered twice")
	}
	b.answers[r.GetId()] = r
}
func (b *bare) Lost(env.Endpoint)                        {}
func (b *bare) Wake()                                    {}
func (b *bare) Flush()                                   {}
func (b *bare) Synced(env.Ticket, error)                 {}
func (b *bare) Loaded(env.Ticket, []byte, error)         {}
func (b *bare) Listed(env.Ticket, []env.FileInfo, error) {}

// watcher passes the messages of the simulation to cluster.sent, and its disk operations to
// cluster.called.
type watcher struct {
	world.Unwatched
	*cluster
}

func (w watcher) Sent(from, to env.Endpoint, m *api.Message, _ uint64) {
	if w.sent != nil {
		w.sent(from, to, m)
	}
}

func (w watcher) Called(_ env.Endpoint, op disk.Operation) {
	if w.called != nil {
		w.called(op)
	}
}

func topic(name string) *api.TopicRef { return &api.TopicRef{Name: name} }

func createTopic(name string, partitions int32) *api.Request {
	return api.NewRequest(&api.CreateTopicRequest{Name: name, Partitions: partitions})
}

func produce(name string, partition int32, data []byte) *api.Request {
	return api.NewRequest(&api.ProduceRequest{Topic: topic(name), Partition: partition, Batch: data})
}

func fetch(name string, offset int64) *api.FetchRequest {
	return &api.FetchRequest{Topic: topic(name), Offset: offset}
}

func fetching(q *api.FetchRequest) *api.Request {
	return api.NewRequest(q)
}

func records(t testing.TB, producer batch.Producer, values ...string) []byte {
	t.Helper()
	var list []batch.Record
	for _, v := range values {
		list = append(list, batch.Record{Value: []byte(v)})
	}
	data, err := batch.Encode(list, producer, batch.Plain{})
	if err != nil {
		t.Fatal(err)
	}
	return data
}
