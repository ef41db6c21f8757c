package takeover

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/plan"
)

// window is a step in which a recovery waits. The constants are in the order of plan.RecoveryWindows.
type window int

const (
	// census: meta's leader has the operator's plan, and asks the replicas again.
	census window = iota
	// recorded: meta has the decision, and the survivor is still in its old group.
	recorded
	// takingOver: the survivor syncs the entries that make it the only voter, and campaigns.
	takingOver
	// regrowing: it leads, and gets its other replicas back while it waits for the leases to end.
	regrowing
	// resolving: it collects the answers of the shards.
	resolving
	// settled: it has asked meta to end the recovery.
	settled
	whole
)

func (w window) String() string { return plan.RecoveryWindows()[w] }

// recovery is one that the operator has asked for.
type recovery struct {
	*api.RecoverPartitionRequest
	group    api.GroupID
	survivor *cluster.Node
	window   window
	// setback strikes in the window aim, or in the next one if that never shows. It is nil afterwards.
	setback *setback
	aim     window
}

// follow begins to watch a recovery whose plan is about to be sent.
func (d *Drill) follow(q *api.RecoverPartitionRequest, group api.GroupID) *recovery {
	at := slices.IndexFunc(d.nodes, func(n *cluster.Node) bool { return uint64(n.MemberID()) == q.Plan.Node })
	r := &recovery{RecoverPartitionRequest: q, group: group, survivor: d.nodes[at], aim: window(d.random.Below(int64(whole)))}
	d.recoveries = append(slices.DeleteFunc(d.recoveries, func(old *recovery) bool { return old.group == group }), r)
	return r
}

// Traced is called with each trace event of a node. d may be nil.
func (d *Drill) Traced(e trace.Event) {
	switch {
	case d == nil:
	case e.Name == "replica took over without a majority":
		d.reach(e.Group, takingOver)
	case e.Name == "became leader" && slices.ContainsFunc(d.recoveries, func(r *recovery) bool { return r.group == e.Group && r.window == takingOver }):
		d.reach(e.Group, regrowing)
	}
}

// Sent is called with each message. d may be nil.
func (d *Drill) Sent(m *api.Message) {
	switch q := m.GetRequest(); {
	case d == nil:
	case q.GetResolve().GetRecoveryTerm() != 0:
		d.reach(api.GroupID(q.GetResolve().Participant), resolving)
	case q.GetEndRecovery() != nil:
		d.reach(api.GroupID(q.GetEndRecovery().Group), settled)
	}
}

func (d *Drill) reach(group api.GroupID, w window) {
	for _, r := range d.recoveries {
		if r.group == group {
			r.window = max(r.window, w)
		}
	}
}

// watch is called after each event. It schedules the setbacks whose window has come.
func (d *Drill) watch() {
	d.noteEnds()
	for _, r := range d.recoveries {
		r.window = max(r.window, r.windowIn(d.run.Oracle.Meta().PartitionOf(r.group)))
		if s := r.setback; s != nil && r.window >= r.aim {
			r.setback = nil
			d.run.World.Agenda.After(d.delay(), func() { d.strike(r, s) })
		}
	}
}

// windowIn returns how far the recovery has come at least, by meta's state.
func (r *recovery) windowIn(p *meta.Partition) window {
	switch {
	case p == nil:
		return whole
	case p.Recovery.Term != api.Term(r.Plan.Term):
		return census
	case p.Recovery.Pending:
		return recorded
	}
	return whole
}

// delay is from 0 to 32 ms, on a logarithmic scale, because some windows last for one message and others for ticks.
func (d *Drill) delay() env.Time {
	return env.Time(d.random.Below(1<<d.random.Between(7, 15))) * env.Microsecond
}

// strike counts a setback in the window that is open now, and carries it out.
func (d *Drill) strike(r *recovery, s *setback) {
	if r.window < whole && !d.run.Over() {
		d.run.LogEvent("", "setback: %s in the window %s of %s/%d", s.kind, r.window, r.Topic.Name, r.Partition)
		d.run.Counts.Hit(r.window.String(), s.kind)
		d.struckAt = d.run.World.Agenda.Now()
		s.strike(d, r)
	}
}
