package excusetest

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

// The nodes that NewOperator adds. Only LostNode is ever lost.
const (
	SecondNode env.Endpoint = "second:1"
	LostNode   env.Endpoint = "third:1"
)

// The topics that NewOperator creates. Each has one partition with one replica.
const (
	// LostTopic is on LostNode.
	LostTopic = "lost"
	// KeptTopic is on the founder.
	KeptTopic = "kept"
)

// The ids follow the order of joining.
const founderID, lostID = 1, 3

// Operator loses a node of a test's cluster, and recovers its partitions.
type Operator struct {
	t       *testing.T
	cluster *testcluster.Cluster
	founder env.Endpoint
	client  client
}

// NewOperator lets two nodes join a cluster of one, and creates the shards, LostTopic and KeptTopic.
func NewOperator(t *testing.T, c *testcluster.Cluster, founder env.Endpoint) *Operator {
	t.Helper()
	for _, name := range []env.Endpoint{SecondNode, LostNode} {
		c.Start(name, func(cfg *broker.Config) { cfg.Join = []env.Endpoint{founder} })
		c.Run(3 * env.Second)
	}
	o := &Operator{t: t, cluster: c, founder: founder}
	c.World.Host("operator", world.Config{Disk: disk.Normal, Client: true}).Start(func(p world.Place) env.Process {
		o.client.network = p.Network
		return &o.client
	})
	// The first question about the shards is refused, and makes the cluster create them.
	o.send(founder, &api.MetadataRequest{Topics: []*api.TopicRef{{Name: api.GroupsTopic}}})
	o.Ask(founder, &api.CreateTopicRequest{Name: LostTopic, Partitions: 1, Assignments: []*api.Assignment{{Nodes: []uint64{lostID}}}})
	o.Ask(founder, &api.CreateTopicRequest{Name: KeptTopic, Partitions: 1, Assignments: []*api.Assignment{{Nodes: []uint64{founderID}}}})
	return o
}

// RecoverPartition loses the only replica of LostTopic, and recovers the partition.
func RecoverPartition(t *testing.T, c *testcluster.Cluster, founder env.Endpoint) {
	t.Helper()
	o := NewOperator(t, c, founder)
	o.LoseNode()
	o.Recover(LostTopic, 0)
}

// Leap is RecoverPartition, and then appends two records. It returns the offset of the first.
func Leap(t *testing.T, c *testcluster.Cluster, founder env.Endpoint) api.Offset {
	t.Helper()
	o := NewOperator(t, c, founder)
	o.LoseNode()
	o.Recover(LostTopic, 0)
	data, err := batch.Encode(make([]batch.Record, 2), batch.NoProducer, batch.Plain{})
	if err != nil {
		t.Fatal(err)
	}
	leader, _, _ := c.Oracle.Leader(c.Oracle.Meta().TopicByName(LostTopic).Partitions[0].Group)
	answer := o.Ask(leader, &api.ProduceRequest{Topic: &api.TopicRef{Name: LostTopic}, Batch: data})
	return api.Offset(answer.GetProduce().GetBaseOffset())
}

// LoseShard gives a shard one replica on LostNode, and loses that node.
func (o *Operator) LoseShard(shard int32) {
	o.t.Helper()
	o.Ask(o.founder, &api.ReassignRequest{
		Topic: &api.TopicRef{Name: api.GroupsTopic}, Partition: shard, Target: &api.Assignment{Nodes: []uint64{lostID}},
	})
	o.cluster.Run(5 * env.Second)
	o.LoseNode()
}

// LoseNode kills LostNode.
func (o *Operator) LoseNode() {
	o.cluster.Hosts[LostNode].Kill()
	o.cluster.Run(3 * env.Second)
}

// Recover begins the recovery of a partition, and lets the leases end. The recovery ends meanwhile unless a shard is lost.
func (o *Operator) Recover(topic string, partition int32) {
	o.t.Helper()
	q := &api.RecoverPartitionRequest{Topic: &api.TopicRef{Name: topic}, Partition: partition}
	q.Plan = o.Ask(o.founder, q).GetRecoverPartition().GetPlan()
	o.Ask(o.founder, q)
	o.cluster.Run(limits.DefaultNode().Lease * 5 / 4)
}

// Ask sends a request to a node, and lets 3 s pass. It ends the test unless the request has succeeded by then.
func (o *Operator) Ask(node env.Endpoint, body api.RequestBody) *api.Response {
	o.t.Helper()
	answer := o.send(node, body)
	if answer == nil || answer.GetError() != nil {
		o.t.Fatalf("%v is answered with %v", body, answer)
	}
	return answer
}

func (o *Operator) send(node env.Endpoint, body api.RequestBody) *api.Response {
	o.client.answer = nil
	o.client.network.Send(node, &api.Message{Body: &api.Message_Request{Request: api.NewRequest(body)}})
	o.cluster.Run(3 * env.Second)
	return o.client.answer
}

// client is an env.Process that keeps its last answer.
type client struct {
	network env.Network
	answer  *api.Response
}

func (c *client) Receive(_ env.Endpoint, m *api.Message)   { c.answer = m.GetResponse() }
func (c *client) Lost(env.Endpoint)                        {}
func (c *client) Wake()                                    {}
func (c *client) Flush()                                   {}
func (c *client) Synced(env.Ticket, error)                 {}
func (c *client) Loaded(env.Ticket, []byte, error)         {}
func (c *client) Listed(env.Ticket, []env.FileInfo, error) {}
