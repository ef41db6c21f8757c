package nemesis

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/peerbatch"
	"github.com/reprise-mq/reprise/sim/clients"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// moments injects the faults that wait for an event in the cluster, such as a vote.
type moments struct {
	run     *testbed.Run
	cluster *cluster.Cluster
	inject  func(*injection)
	// waiting are the faults that wait for their triggering event; see plan.Moment.
	waiting []*injection
}

// triggerTimeout is how long a fault waits for its triggering event before it is injected anyway.
const triggerTimeout = 2 * env.Second

// await holds a fault back until its triggering event (a plan.Moment) or triggerTimeout.
func (m *moments) await(i *injection) {
	_, i.term, _ = m.run.Oracle.Leader(i.group)
	m.waiting = append(m.waiting, i)
	if !m.run.Plan.Strict {
		m.run.World.Agenda.After(triggerTimeout, func() { m.trigger(i, 0) })
	}
}

// trigger injects a waiting fault after a delay, unless it was triggered before.
func (m *moments) trigger(i *injection, delay env.Time) {
	if i.triggered {
		return
	}
	i.triggered = true
	m.waiting = slices.DeleteFunc(m.waiting, func(other *injection) bool { return other == i })
	m.run.BeforeHeal(delay, func() { m.inject(i) })
}

// reached is called when a triggering event happens, such as a sync. It triggers each fault that
// waits for this event and for which match returns true. match may also set the fault's target.
func (m *moments) reached(moment plan.Moment, match func(*injection) bool) {
	for _, i := range slices.Clone(m.waiting) {
		if i.fault.Moment == moment && match(i) {
			m.trigger(i, env.Time(i.fault.Delay)*env.Microsecond)
		}
	}
}

// synced is called when a host requests a sync from its disk.
func (m *moments) synced(host env.Endpoint) {
	m.reached(plan.Syncing, func(i *injection) bool { return i.node != nil && i.node.Host.Name == host })
}

// copyBegun is called when a node starts to copy a snapshot.
func (m *moments) copyBegun(n *cluster.Node) {
	m.reached(plan.Copying, func(i *injection) bool {
		if i.node = n; i.fault.Target.Role != "" {
			i.node = nil // inject will choose the node by its role
		}
		return true
	})
}

// damageFound is called when a node has found a damaged segment.
func (m *moments) damageFound() {
	m.reached(plan.Mending, func(*injection) bool { return true })
}

// assigned is called when a member of the consumer group begins to read a partition.
func (m *moments) assigned(c *clients.Client, number int) {
	m.reached(plan.Beginning, func(i *injection) bool {
		if i.fault.Kind.HitsClient() && !i.fault.MayHit(number) {
			return false
		}
		i.client = c
		return true
	})
}

// peerSent is called with each batch that a node sends to another.
func (m *moments) peerSent(host env.Endpoint, batch *api.PeerBatch) {
	for _, i := range slices.Clone(m.waiting) {
		if i.isTriggeredBy(batch) {
			if n := m.cluster.Named(host); n != nil {
				i.node = n
				m.trigger(i, env.Time(i.fault.Delay)*env.Microsecond)
			}
		}
	}
}

// isTriggeredBy reports whether this batch has a raft message for which the fault waits.
func (i *injection) isTriggeredBy(batch *api.PeerBatch) bool {
	for group, m := range peerbatch.Messages(batch) {
		if group == i.group && i.isMoment(m) {
			return true
		}
	}
	return false
}

func (i *injection) isMoment(m *raftpb.Message) bool {
	switch i.fault.Moment {
	case plan.Proposing:
		return m.GetType() == raftpb.MsgApp && len(m.GetEntries()) > 0
	case plan.Asking:
		return m.GetType() == raftpb.MsgHeartbeat && len(m.GetContext()) > 0
	case plan.Voting:
		return m.GetType() == raftpb.MsgVoteResp && !m.GetReject()
	case plan.Elected:
		return m.GetType() == raftpb.MsgApp && api.Term(m.GetTerm()) > i.term
	}
	return false
}
