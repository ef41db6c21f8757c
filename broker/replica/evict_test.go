package replica_test

import (
	"maps"
	"path"
	"testing"

	"github.com/reprise-mq/reprise/broker/segment"
)

// Evict implements files.Evicter.
func (d stallingDisk) Evict(name string, from, to int64) {
	if evicted := d.node.evicted; evicted != nil && evicted[path.Base(name)] == from {
		evicted[path.Base(name)] = to
	}
}

// lengths returns the length of each of the node's segments.
func (n *node) lengths() map[string]int64 {
	lengths := map[string]int64{}
	for _, name := range n.segments() {
		lengths[path.Base(name)] = int64(len(n.disk.Contents(name)))
	}
	return lengths
}

func TestOnlyFollowersWithoutReadersEvict(t *testing.T) {
	c := newCluster(t)
	c.run("cluster n1 n2 n3", "append first", "wait 3", "checkpoint")
	wantEvictions := func(want ...bool) {
		t.Helper()
		before := c.nodes[0].lengths()
		for _, n := range c.nodes {
			n.evicted = maps.Clone(before)
		}
		for len(c.nodes[0].segments()) < len(before)+2 {
			c.run("append more")
		}
		c.run("wait 3", "checkpoint")
		for i, n := range c.nodes {
			if want[i] && !maps.Equal(n.evicted, n.lengths()) || !want[i] && !maps.Equal(n.evicted, before) {
				t.Errorf("n%d grew from %v to %v, and evicted up to %v", n.id, before, n.lengths(), n.evicted)
			}
		}
	}
	c.nodes[1].replica.Store().Read(0, 1, func([]segment.Frame, error) {})
	wantEvictions(false, false, true)
	wantEvictions(false, true, true)
	c.run("elect n3", "wait 3", "checkpoint")
	wantEvictions(true, true, false)
}
