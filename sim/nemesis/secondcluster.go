package nemesis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/clients"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// Misled: a second cluster served a client that it must refuse. A second cluster is a one-node
// cluster, founded at a former address of the cluster under test (the "first" cluster). It must
// refuse the first cluster's clients. Once it has heard from the first cluster, it must refuse all
// clients.
const Misled oracle.Name = "misled"

// secondClusters starts unrelated one-node clusters at former addresses of the cluster under test
// (the "first" cluster), and checks which clients they serve.
type secondClusters struct {
	run     *testbed.Run
	cluster *cluster.Cluster // the cluster under test
	clients *clients.Clients
	nodes   []*secondNode
}

// secondNode is the single node of a second cluster.
type secondNode struct {
	host   *world.Host
	broker *broker.Node
	// knowsFirst: a node of the first cluster has sent a message to this node.
	knowsFirst bool
	// heardFrom is the sender of the earliest such message, and heardAt is when that message
	// arrived.
	heardFrom env.Endpoint
	heardAt   env.Time
	// isolation is the id of a network cut that lasts until knowsFirst is set. The cut keeps away
	// the nodes and clients that do not know the first cluster's id yet, because they could not
	// tell that this node belongs to the wrong cluster.
	isolation int
	// keptAway lists the hosts behind that cut.
	keptAway []string
	// named maps each unanswered request to the cluster that the request is meant for.
	named map[testbed.RequestKey]string
}

// startSecondCluster starts a new cluster of one node, at the address of a node that has lost its
// disk. If Fault.Inward is set, the first cluster's nodes cannot reach the new node for the first
// half of the fault's length, but clients can.
func (c *secondClusters) startSecondCluster(lost *cluster.Node, i *injection) {
	s := &secondNode{named: make(map[testbed.RequestKey]string), isolation: len(c.run.Plan.Faults) + len(c.nodes)}
	s.host = c.run.World.Host(env.Endpoint(fmt.Sprintf("second%d", len(c.nodes)+1)), world.Config{Disk: disk.Normal})
	s.host.MoveTo(lost.Host.Address)
	c.keepAway(s, append(c.clients.Homes.Without(), c.cluster.Joiners()...)...)
	if i.fault.Inward {
		c.run.World.StartFault(i.index, netsim.Fault{Sides: netsim.Isolate(string(s.host.Name), c.cluster.NamesExcept(nil)), Cut: true})
		c.run.After(i.fault, 1, 2, func() { c.run.World.HealFault(i.index) })
	}
	config := lost.Config()
	// The machine remembers nothing. Once the node has failed, its process stays and refuses requests, as one does
	// that is started again and again.
	config.Init, config.Join = true, nil
	s.host.Start(func(p world.Place) env.Process {
		s.broker = broker.New(config, broker.World{
			Clock: p.Clock, Disk: p.Disk, Network: p.Network, Random: p.Random,
			Trace: func(e trace.Event) {
				c.run.Mark(e)
				c.run.LogTrace(s.host.Name, e)
			},
		})
		return s.broker
	})
	c.nodes = append(c.nodes, s)
}

// keepAway extends the isolation of a second cluster to more hosts.
func (c *secondClusters) keepAway(s *secondNode, hosts ...string) {
	s.keptAway = append(s.keptAway, hosts...)
	c.run.World.HealFault(s.isolation)
	c.run.World.StartFault(s.isolation, netsim.Fault{Sides: netsim.Isolate(string(s.host.Name), s.keptAway), Cut: true})
}

// onClientStart isolates a client that starts, because a restart makes it forget its cluster's id.
func (c *secondClusters) onClientStart(host string) {
	for _, s := range c.nodes {
		if !s.knowsFirst && !slices.Contains(s.keptAway, host) {
			c.keepAway(s, host)
		}
	}
}

// isAt reports whether a node started by a plan.SecondCluster fault has the given address.
func (c *secondClusters) isAt(address env.Endpoint) bool {
	return slices.ContainsFunc(c.nodes, func(s *secondNode) bool { return s.host.Address == address })
}

// onSent checks the responses of second clusters. Misled says which clients they must refuse.
func (c *secondClusters) onSent(from, to env.Endpoint, m *api.Message) {
	for _, s := range c.nodes {
		if q := m.GetRequest(); s.host.Name == to && isClient(from) && q.GetClusterId() != "" {
			s.named[testbed.RequestKey{Client: from, ID: q.GetId()}] = q.GetClusterId()
		}
		if answer := m.GetResponse(); s.host.Name == from && answer != nil {
			c.checkAnswer(s, testbed.RequestKey{Client: to, ID: answer.GetId()}, answer)
		}
	}
}

// isClient reports whether a sender is a client's connection.
func isClient(from env.Endpoint) bool { return strings.Contains(string(from), "#") }

func (c *secondClusters) checkAnswer(s *secondNode, request testbed.RequestKey, answer *api.Response) {
	named := s.named[request]
	delete(s.named, request)
	if answer.GetError() != nil {
		return
	}
	switch own, _ := s.broker.Identity(); {
	case named != "" && named != own:
		c.run.FailAbout(Misled, oracle.About(oracle.Clusters, oracle.Addresses).On(s.host.Name),
			"%s, the node of a second cluster at %s, carries out a request for cluster %s, but belongs to cluster %s",
			s.host.Name, s.host.Address, named, own)
	case s.knowsFirst:
		c.run.FailAbout(Misled, oracle.About(oracle.Addresses).On(s.host.Name, s.heardFrom),
			"%s, the node of a second cluster at %s, carries out a client's request, but must refuse it, because it has heard from the first cluster: from %s, %d ms ago",
			s.host.Name, s.host.Address, s.heardFrom, (c.run.World.Agenda.Now()-s.heardAt)/env.Millisecond)
	}
}

// onDelivered notes from which cluster the receiver of a frame has heard. It tracks this for clients, and
// for the nodes of second clusters.
func (c *secondClusters) onDelivered(from, to env.Endpoint, frame []byte) {
	for _, s := range c.nodes {
		if s.host.Name != to || !s.broker.Serves() {
			continue
		}
		if m, err := api.DecodeFrame(frame); err == nil && m.GetPeer() != nil && !s.knowsFirst {
			s.knowsFirst, s.heardFrom, s.heardAt = true, from, c.run.World.Agenda.Now()
			c.run.World.HealFault(s.isolation)
			c.run.World.Agenda.After(newClientPause, func() { c.startNewClient(s) })
		}
	}
	if c.isAt(from) {
		c.run.MetOtherCluster[to] = c.run.World.Agenda.Now()
	} else {
		c.clients.Homes.Served(to, frame)
	}
}

// newClientPause is the time from a second cluster's first contact with the first cluster to the
// call of startNewClient.
const newClientPause = 100 * env.Millisecond

// startNewClient starts a client that belongs to no cluster yet. It knows an address of each
// cluster. The second cluster must not serve it; checkAnswer checks that.
func (c *secondClusters) startNewClient(s *secondNode) {
	c.clients.StartOther("newcomer-to-"+string(s.host.Name), []env.Endpoint{s.host.Address, c.cluster.Bootstrap()[0]})
}
