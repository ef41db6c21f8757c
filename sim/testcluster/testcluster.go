// Package testcluster runs simulated nodes for Go tests that script each step themselves. It has no
// plan and injects no fault. A panic of a node fails the test, and so does what package oracle finds.
//
// This package is not a stable API.
package testcluster

import (
	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/tracehash"
	"github.com/reprise-mq/reprise/sim/world"
)

// Test is the part of testing.TB that a cluster needs.
type Test interface {
	Errorf(format string, args ...any)
	Cleanup(func())
}

// Cluster is a simulated world with nodes. The keys of its maps are the names of the nodes.
type Cluster struct {
	World *world.World
	Hosts map[env.Endpoint]*world.Host
	// Nodes has the newest process of each host.
	Nodes map[env.Endpoint]*broker.Node
	// Failed has the error with which a node has ended itself.
	Failed map[env.Endpoint]error
	// Told has the events that a node has reported to its operator.
	Told map[env.Endpoint][]trace.Event
	// Listening has the addresses that accept connections, whether or not messages get through. The
	// simulated network has no connections between nodes, so a test sets them.
	Listening map[env.Endpoint]bool
	// Limits are for the nodes that start from now on; nil for the defaults.
	Limits *limits.Node
	// ChangeWorld, if not nil, may change the world of each node that starts.
	ChangeWorld func(*broker.World)
	// Intercept, if not nil, may drop, delay or replace each answer. The oracle judges the original.
	Intercept func(*Answer)
	// ChangeBatch, if not nil, may change each batch that a node sends to another.
	ChangeBatch func(from env.Endpoint, batch *api.PeerBatch)
	// Traced, if not nil, gets each event of a node.
	Traced func(node env.Endpoint, e trace.Event)
	// Oracle judges the nodes. It is nil after StopOracle.
	Oracle *oracle.Oracle

	t Test
	// running has the hosts whose current process is a node.
	running map[env.Endpoint]bool
	// names has the name of the node that last started at each address.
	names map[env.Endpoint]env.Endpoint
}

// calm is a network without faults.
var calm = netsim.Profile{Latency: netsim.Time(100 * env.Microsecond), Jitter: netsim.Time(100 * env.Microsecond)}

// New returns a cluster without nodes.
func New(t Test, seed uint64, watcher world.Watcher) *Cluster {
	c := &Cluster{
		Hosts: make(map[env.Endpoint]*world.Host), Nodes: make(map[env.Endpoint]*broker.Node),
		Failed: make(map[env.Endpoint]error), Told: make(map[env.Endpoint][]trace.Event),
		Listening: make(map[env.Endpoint]bool),
		t:         t, running: make(map[env.Endpoint]bool), names: make(map[env.Endpoint]env.Endpoint),
	}
	v := view{watcher, c}
	c.World, c.Oracle = world.New(seed, calm, tracehash.New(nil), v), oracle.New(v)
	t.Cleanup(func() { c.StopOracle("the test is over") })
	c.World.Failed = func(h *world.Host, what string) { t.Errorf("%s panicked: %s", h.Name, what) }
	return c
}

// Host returns the machine of a node. The first call for a name makes it, with an empty disk.
func (c *Cluster) Host(name env.Endpoint) *world.Host {
	if c.Hosts[name] == nil {
		c.Hosts[name] = c.World.Host(name, world.Config{Disk: disk.Normal})
		if c.Oracle != nil {
			c.Oracle.AddHost(name)
		}
	}
	return c.Hosts[name]
}

// Start starts a node on its disk. Its journal and segment files are small, so that a test fills
// many of them. The callback may modify the config before the node starts.
func (c *Cluster) Start(name env.Endpoint, change func(*broker.Config)) {
	h := c.Host(name)
	cfg := broker.DefaultConfig()
	cfg.Address = name
	cfg.JournalFileBytes, cfg.JournalFiles = 64<<10, 4
	cfg.SegmentBytes, cfg.CheckpointBytes = 16<<10, 24<<10
	cfg.SpreadTicks = 0 // tests choose the leaders themselves
	change(&cfg)
	c.names[h.Address] = name
	c.announce(h, &cfg)
	h.Start(func(p world.Place) env.Process {
		w := broker.World{
			Clock: p.Clock, Disk: p.Disk, Network: network{p.Network, c, h}, Random: p.Random, Trace: c.sinkOf(name), Limits: c.Limits,
			Lender: p.Lender(network{p.Network, c, h}), Workers: p.Workers, Accepts: func(at env.Endpoint) bool { return c.Listening[at] },
			Received: p.Received,
		}
		if c.ChangeWorld != nil {
			c.ChangeWorld(&w)
		}
		n := broker.New(cfg, w)
		c.Nodes[name] = n
		h.After = func() {
			if n.Failed() != nil && h.Up() {
				c.Failed[name] = n.Failed()
				h.Kill()
			}
		}
		return n
	})
}

// StartClient starts a process on a machine of its own, and returns the machine.
func (c *Cluster) StartClient(start func(world.Place) env.Process) *world.Host {
	h := c.World.Host("client", world.Config{Disk: disk.Normal, Client: true})
	h.Start(start)
	return h
}

// Run lets time pass.
func (c *Cluster) Run(d env.Time) {
	c.World.Run(c.World.Agenda.Now()+d, func() bool { return false })
}

func (c *Cluster) sinkOf(node env.Endpoint) trace.Sink {
	return func(e trace.Event) {
		if c.isJudged(node) {
			c.Oracle.Traced(node, e)
		}
		if c.Traced != nil {
			c.Traced(node, e)
		}
		if e.Level >= trace.Info {
			c.Told[node] = append(c.Told[node], e)
		}
	}
}
