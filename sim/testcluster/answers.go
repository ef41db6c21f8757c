package testcluster

import (
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/world"
)

// Answer is a node's response on its way to a client or to another node. See Cluster.Intercept.
type Answer struct {
	// From is the name of the node.
	From env.Endpoint
	// Response may be changed or replaced, and keeps its id. nil drops the answer.
	Response *api.Response
	// Delay holds the answer back. It is lost if its node stops meanwhile.
	Delay env.Time
}

// network passes a node's answers through Cluster.Intercept, and its batches through Cluster.ChangeBatch.
type network struct {
	env.Network
	cluster *Cluster
	host    *world.Host
}

func (n network) Send(to env.Endpoint, m *api.Message) {
	c, r := n.cluster, m.GetResponse()
	if r != nil && c.Oracle != nil {
		c.Oracle.Sent(n.host.Name, to, m)
	}
	if m.GetPeer() != nil && c.ChangeBatch != nil {
		m = proto.CloneOf(m)
		c.ChangeBatch(n.host.Name, m.GetPeer())
	}
	if r == nil || c.Intercept == nil {
		n.Network.Send(to, m)
		return
	}
	a := Answer{From: n.host.Name, Response: proto.CloneOf(r)}
	if c.Intercept(&a); a.Response == nil {
		return
	}
	a.Response.Id = r.Id
	life := n.host.Life()
	c.World.Agenda.After(a.Delay, func() {
		if n.host.Up() && n.host.Life() == life {
			n.Network.Send(to, &api.Message{Body: &api.Message_Response{Response: a.Response}})
		}
	})
}
