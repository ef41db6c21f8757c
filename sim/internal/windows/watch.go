// Package windows sees where nodes hold state while they wait, so that faults can be aimed at such windows.
// It reads messages, trace events, the oracle's states and what nodes report. It changes nothing, and judges
// nothing. Where it cannot be sure, it takes a window for closed.
package windows

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Place is where a window is open.
type Place struct {
	Node *cluster.Node
	// Group is WholeNode if the state belongs to no raft group.
	Group api.GroupID
	// Client is the connection of a client for which the state is held, or "".
	Client env.Endpoint
}

// WholeNode is the Place.Group of a window that concerns all groups of its node.
const WholeNode = ^api.GroupID(0)

// Watch follows the windows of one run.
type Watch struct {
	run     *testbed.Run
	cluster *cluster.Cluster
	// requests have no answer yet.
	requests []*request
	// spans has, by the name of their window, those that an event has opened.
	spans map[string][]span
	// askers has the connection of the latest request that named a consumer group or a transactional id.
	askers map[string]env.Endpoint
}

// span is a window that an event has opened. It ends with its node's process at the latest.
type span struct {
	Place
	life  uint64
	lasts func() bool
}

// New returns a watch that has seen nothing yet.
func New(run *testbed.Run, c *cluster.Cluster) *Watch {
	return &Watch{run: run, cluster: c, spans: make(map[string][]span), askers: make(map[string]env.Endpoint)}
}

// Open returns the places at which a window is open now. No node may be in the middle of an event.
func (w *Watch) Open(window string) []Place {
	return slices.DeleteFunc(finders[window](w, window), func(p Place) bool { return p.Node == nil || !p.Node.Host.Up() })
}

// Traced is called with each trace event of a node.
func (w *Watch) Traced(n *cluster.Node, e trace.Event) {
	group, node := Place{Node: n, Group: e.Group}, Place{Node: n, Group: WholeNode}
	switch e.Name {
	case "transaction request on probation":
		w.begin("late-request", group, w.during(250*env.Millisecond))
	case "compaction pass begun", "compaction pass resumed":
		w.begin("compaction-pass", group, w.inTerm(e.Group))
	case "compaction pass ended":
		w.end("compaction-pass", group)
	case testbed.DamageFound:
		w.begin("segment-repair", group, forever)
	case "damaged segment restored", "replica renewed":
		w.end("segment-repair", group)
	case testbed.CopyBegun:
		w.begin("snapshot-copy", group, func() bool { return hasBacklog(n, "copies of logs") })
	case testbed.Installed:
		w.end("snapshot-copy", group)
	case "leadership is handed over":
		w.begin("shutdown", node, forever)
	case "journal sync stalled":
		w.begin("stall", node, n.Host.Disk.Stalled)
	case "disk is nearly full, produces are refused":
		w.begin("full-disk", node, forever)
	case "disk has room again":
		w.end("full-disk", node)
	case "node keeps failing, and waits before it leads again":
		c := n.Config()
		w.begin("probation", node, w.during(c.Tick*env.Time(min(2*c.BalanceTicks, c.ProbationTicks))))
	case "group quiesced":
		last := w.run.Oracle.LastCommitted(e.Group)
		w.begin("quiescence", group, func() bool { return w.run.Oracle.LastCommitted(e.Group) == last })
	}
}

// Sent is called with each message as it goes on the wire. number is the one that Delivered gets.
func (w *Watch) Sent(from, to env.Endpoint, outer *api.Message, number uint64) {
	to, m := w.run.World.Unwrap(to, outer)
	sender := w.cluster.Named(from)
	if m != outer && sender != nil {
		w.begin("detour", Place{Node: sender, Group: WholeNode}, w.during(50*env.Millisecond))
	}
	switch {
	case m.GetRequest() != nil:
		w.asked(from, to, m.GetRequest(), number)
	case m.GetResponse() != nil:
		w.answered(to, m.GetResponse())
	case sender != nil:
		for _, group := range GroupsWith(m, raftpb.MsgTimeoutNow) {
			sameTerm, recent := w.inTerm(group), w.during(500*env.Millisecond) // raft then gives the transfer up
			w.begin("hand-over", Place{Node: sender, Group: group}, func() bool { return sameTerm() && recent() })
		}
	}
}

// GroupsWith returns the groups for which a message carries a raft message of a rare type.
func GroupsWith(m *api.Message, t raftpb.MessageType) (groups []api.GroupID) {
	const typeTag = 1 << 3 // the type is the first field, so nothing needs decoding
	for _, packed := range m.GetPeer().GetRaft() {
		if data := packed.GetMessage(); len(data) > 1 && data[0] == typeTag && data[1] == byte(t) {
			groups = append(groups, api.GroupID(packed.GetGroup()))
		}
	}
	return groups
}

func (w *Watch) begin(window string, at Place, lasts func() bool) {
	w.end(window, at)
	w.spans[window] = append(w.spans[window], span{at, at.Node.Host.Life(), lasts})
}

func (w *Watch) end(window string, at Place) {
	w.spans[window] = slices.DeleteFunc(w.spans[window], func(s span) bool { return s.Place == at })
}

// begun finds the windows that begin has opened.
func begun(w *Watch, window string) (places []Place) {
	w.spans[window] = slices.DeleteFunc(w.spans[window], func(s span) bool { return !runs(s.Node, s.life) || !s.lasts() })
	for _, s := range w.spans[window] {
		places = append(places, s.Place)
	}
	return places
}

func runs(n *cluster.Node, life uint64) bool { return n.Host.Up() && n.Host.Life() == life }

func forever() bool { return true }

func (w *Watch) during(length env.Time) func() bool {
	end := w.run.World.Agenda.Now() + length
	return func() bool { return w.run.World.Agenda.Now() < end }
}

func (w *Watch) inTerm(group api.GroupID) func() bool {
	_, term, _ := w.run.Oracle.Leader(group)
	return func() bool {
		_, now, _ := w.run.Oracle.Leader(group)
		return now == term
	}
}

func hasBacklog(n *cluster.Node, phrase string) (has bool) {
	n.Broker().Backlog(func(what string, amount int) { has = has || amount > 0 && what == phrase })
	return has
}
