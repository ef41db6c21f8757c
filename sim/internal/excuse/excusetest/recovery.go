package excusetest

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// RecoverPartition lets two nodes join a cluster of one, loses a partition's only replica, and recovers the partition.
func RecoverPartition(t *testing.T, c *testcluster.Cluster, founder env.Endpoint) {
	t.Helper()
	for _, name := range []env.Endpoint{"second:1", "third:1"} {
		c.Start(name, func(cfg *broker.Config) { cfg.Join = []env.Endpoint{founder} })
		c.Run(3 * env.Second)
	}
	o := &operator{}
	c.World.Host("operator", world.Config{Disk: disk.Normal, Client: true}).Start(func(p world.Place) env.Process { o.network = p.Network; return o })
	ask := func(body api.RequestBody) *api.Response {
		o.answer = nil
		o.network.Send(founder, &api.Message{Body: &api.Message_Request{Request: api.NewRequest(body)}})
		if c.Run(3 * env.Second); o.answer == nil || o.answer.GetError() != nil {
			t.Fatalf("%v is answered with %v", body, o.answer)
		}
		return o.answer
	}

	ask(&api.CreateTopicRequest{Name: "lost", Partitions: 1, Assignments: []*api.Assignment{{Nodes: []uint64{3}}}})
	c.Hosts["third:1"].Kill()
	c.Run(3 * env.Second)
	q := &api.RecoverPartitionRequest{Topic: &api.TopicRef{Name: "lost"}}
	q.Plan = ask(q).GetRecoverPartition().GetPlan()
	ask(q)
}

// operator is an env.Process that keeps its last answer.
type operator struct {
	network env.Network
	answer  *api.Response
}

func (o *operator) Receive(_ env.Endpoint, m *api.Message)   { o.answer = m.GetResponse() }
func (o *operator) Lost(env.Endpoint)                        {}
func (o *operator) Wake()                                    {}
func (o *operator) Flush()                                   {}
func (o *operator) Synced(env.Ticket, error)                 {}
func (o *operator) Loaded(env.Ticket, []byte, error)         {}
func (o *operator) Listed(env.Ticket, []env.FileInfo, error) {}
