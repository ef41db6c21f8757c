package testcluster

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/world"
)

// StopOracle ends the oracle's checks. A test calls it just before it breaks the fault model, or if it
// cannot afford them. What the oracle has found until then still fails the test.
func (c *Cluster) StopOracle(reason string) {
	if reason == "" {
		c.t.Errorf("StopOracle needs a reason")
	}
	if c.Oracle == nil {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(c.running)) {
		c.compareState(name)
	}
	if v := c.Oracle.Violation(); v != nil {
		c.t.Errorf("the oracle finds %s at %d ms: %s", v.Name, v.At/env.Millisecond, v.Message)
	}
	c.Oracle = nil
}

// announce tells the oracle that a node is about to start.
func (c *Cluster) announce(h *world.Host, cfg *broker.Config) {
	if c.running[h.Name] = true; c.Oracle == nil {
		return
	}
	if cfg.Init && c.Oracle.Meta() == nil {
		c.Oracle.FoundedWith(cfg.SegmentBytes)
		c.Oracle.Codecs, c.Oracle.ShardCommands = cfg.Codecs, cmp.Or(c.Limits, limits.DefaultNode()).ShardCommands
	}
	c.Oracle.Restarting(h.Name)
}

// isJudged reports whether the oracle follows a host's process. It follows nodes, and no offline tools.
func (c *Cluster) isJudged(name env.Endpoint) bool { return c.Oracle != nil && c.running[name] }

func (c *Cluster) compareState(name env.Endpoint) {
	if n := c.Nodes[name]; c.isJudged(name) && c.Hosts[name].Up() && n.Failed() == nil {
		c.Oracle.CompareState(name, n.Inspect())
	}
}

// view shows the world to the oracle, and then passes each event on to the test's watcher.
type view struct {
	world.Watcher
	*Cluster
}

func (v view) Now() env.Time                     { return v.World.Agenda.Now() }
func (v view) Disk(host env.Endpoint) *disk.Disk { return v.Hosts[host].Disk }

func (v view) Called(host env.Endpoint, op disk.Operation) {
	if v.isJudged(host) {
		v.Oracle.Called(host, op)
	}
	v.Watcher.Called(host, op)
}

func (v view) Durable(host env.Endpoint, op disk.Operation) {
	if v.isJudged(host) {
		v.Oracle.Durable(host, op)
	}
	v.Watcher.Durable(host, op)
}

func (v view) Sent(from, to env.Endpoint, m *api.Message, number uint64) {
	if v.Oracle != nil && m.GetResponse() == nil { // network.Send shows it the answers
		receiver, meant := v.World.Unwrap(to, m)
		v.Oracle.Sent(from, receiver, meant)
	}
	v.Watcher.Sent(from, to, m, number)
}

func (v view) Delivered(from, to env.Endpoint, frame []byte, number uint64) {
	if sender, ok := v.names[world.Origin(from, frame)]; ok && v.Oracle != nil {
		v.Oracle.Delivered(sender, to)
	}
	v.Watcher.Delivered(from, to, frame, number)
}

func (v view) Returned(host env.Endpoint) {
	if v.Oracle != nil {
		v.Oracle.Returned()
	}
	v.Watcher.Returned(host)
}

func (v view) Stopped(host env.Endpoint) {
	v.compareState(host)
	delete(v.running, host)
	v.Watcher.Stopped(host)
}
