package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/trace"
)

// spreadRetryTicks is how long spreadLeaders waits if leaders are unbalanced, but no node is ready
// to take one over. It does not retry every tick, because each attempt scans all partitions.
//
// raft clears its followers' RecentActive flags every ten ticks, so a healthy node looks inactive
// for a tick or two. A wait of 3 drifts against that period, so the attempts do not always fall on
// those ticks.
const spreadRetryTicks = 3

// spreadLeaders makes all nodes lead equally many partitions of each topic. The meta group's leader
// changes one preferred leader at a time, as long as that makes the numbers more equal. It counts
// preferred leaders, not current ones. So a node that fails and returns changes nothing.
func (r *reconciler) spreadLeaders(g *group) {
	if r.cfg.SpreadTicks == 0 || r.clock.ticks < r.meta.spreadAt {
		return
	}
	p, to := r.meta.state.Uneven(func(node *meta.Node) bool { return r.canLeadMore(g, node) })
	if p == nil && r.meta.state.CanSpread() {
		r.meta.spreadAt = r.clock.ticks + spreadRetryTicks
		return
	}
	r.meta.spreadAt = r.clock.ticks + uint64(r.cfg.SpreadTicks)
	if p == nil {
		return
	}
	r.trace(trace.Event{Level: trace.Mark, Name: "preferred leader spread", Group: p.Group})
	r.meta.propose(api.NewRequest(&api.ElectLeaderRequest{
		Topic: &api.TopicRef{Id: uint64(p.Topic.ID)}, Partition: int32(p.Number), Node: uint64(to), Spread: true,
	}), nil)
}

// canLeadMore reports whether a node is steadily up, has caught up with the meta group, and has disk space.
func (r *reconciler) canLeadMore(g *group, node *meta.Node) bool {
	if node.ID == r.identity.Node {
		return !r.space.low && !r.shutdown.asked
	}
	return g.replica.CaughtUp(node.MetaReplica()) && !r.space.others[node.ID] && !r.probation.holds(node.ID)
}
