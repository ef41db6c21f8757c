package broker

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/trace"
)

const (
	// maxCatchUp is how long a CatchUp waits for replicas that make no progress.
	maxCatchUp api.Milliseconds = 5 * 60_000
	// maxLeaderless is how long a CatchUp waits for a partition without a leader. There is nobody to
	// catch up with, and the nodes that the partition lacks may be waiting for this one to be ready.
	maxLeaderless api.Milliseconds = 10_000
)

// CatchUp finds out when the replicas of a node have caught up after its start. Before that, stopping
// another node could leave a partition without a majority that has its records.
//
// A replica has caught up once a linearizable read on it has succeeded, because such a read waits
// until the replica has applied all that the leader had committed.
//
// The zero CatchUp is ready for use. It belongs to one run of one node, and to the node's driver.
type CatchUp struct {
	// replicas is nil before the first call of Check, and after the wait is over.
	replicas map[api.GroupID]*replicaCatchUp
	// giveUpAt is the node's uptime at which the wait ends.
	giveUpAt api.Milliseconds
	// progress is the sum of what the replicas that are behind have applied and copied.
	progress int64
	over     bool
}

type replicaCatchUp struct {
	reading, done bool
	// skipAt is the uptime from which the replica is not waited for; 0 while it knows a leader.
	skipAt api.Milliseconds
}

// Check returns an error while replicas are behind, and asks their leaders for the next call. Once
// it has returned nil, it always does. Call it only after AskMeta has succeeded, because the node
// may not know all of its replicas before.
func (c *CatchUp) Check(n *Node) error {
	if c.over {
		return nil
	}
	if c.replicas == nil {
		c.replicas, c.giveUpAt = make(map[api.GroupID]*replicaCatchUp), n.clock.uptime()+maxCatchUp
	}
	var behind []api.GroupID
	for _, p := range n.meta.state.ReplicasOn(n.identity.Node) {
		if c.replicas[p.Group] == nil {
			c.replicas[p.Group] = &replicaCatchUp{}
		}
		if c.replicas[p.Group].isBehind(n, n.local.groups[p.Group]) {
			behind = append(behind, p.Group)
		}
	}
	if len(behind) > 0 {
		c.noteProgress(n, behind)
		err := fmt.Errorf("%d of the node's replicas have yet to catch up, among them %s", len(behind), n.directory.partitionName(behind[0]))
		if n.clock.uptime() < c.giveUpAt {
			return err
		}
		n.trace(trace.Event{Level: trace.Warn, Name: "the node is ready although replicas are behind", Detail: err.Error()})
	}
	c.replicas, c.over = nil, true
	return nil
}

// noteProgress extends the wait for as long as the replicas advance.
func (c *CatchUp) noteProgress(n *Node, behind []api.GroupID) {
	var sum int64
	for _, id := range behind {
		if g := n.local.groups[id]; g != nil && g.replica != nil {
			copied, _ := g.replica.Copying()
			sum += copied + int64(g.replica.Applied())
		}
	}
	if sum != c.progress {
		c.progress, c.giveUpAt = sum, n.clock.uptime()+maxCatchUp
	}
}

// isBehind reports whether the node has to wait for its replica of g, and starts a read if so. g is
// nil for a replica that has yet to be created.
func (r *replicaCatchUp) isBehind(n *Node, g *group) bool {
	switch {
	case r.done:
		return false
	case g == nil || g.replica == nil:
		return true
	case n.observer.notices.Led(n.observer.replicaOf(g)):
		r.skipAt = 0
	case r.skipAt == 0:
		r.skipAt = n.clock.uptime() + maxLeaderless
	case n.clock.uptime() >= r.skipAt:
		return false
	}
	if !r.reading {
		r.reading = true
		g.replica.Read(func(err error) { r.reading, r.done = false, err == nil })
	}
	return true
}
