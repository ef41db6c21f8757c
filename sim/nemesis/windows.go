package nemesis

import (
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/clients"
	"github.com/reprise-mq/reprise/sim/internal/backups"
	"github.com/reprise-mq/reprise/sim/internal/faultkind"
	"github.com/reprise-mq/reprise/sim/internal/windows"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
)

// ambush injects the faults that wait for a window, and counts those that take effect inside it.
type ambush struct {
	*Nemesis
	// watch is nil if the plan has no such fault, and after the heal.
	watch *windows.Watch
	// queues has the waiting faults of each window. They strike one after the other.
	queues map[string][]*injection
	// shots are the faults that have struck, and take effect with a later message.
	shots []*shot
}

type shot struct {
	*injection
	place windows.Place
	// leads: the place's node led the group when the fault struck.
	leads bool
	asker env.Endpoint
	// request is the id of asker's latest request of the fault's kind. vote is the number of the
	// message that tells the place of a BounceLeader.
	request, vote uint64
}

// lookEvery is the time between two looks for a window. It divides no tick, so looks fall into all kinds of work.
const lookEvery = 1_300 * env.Microsecond

// longestRest limits how long a fault waits for the end of the one before it, whose effect it would hide.
const longestRest = 300 * env.Millisecond

func (a *ambush) await(i *injection) {
	window := i.fault.Event
	if a.queues[window] = append(a.queues[window], i); len(a.queues[window]) == 1 {
		a.look(window)
	}
}

// look waits until the window is open for the first fault of its queue. The fault then strikes after its delay.
// If the window has closed by then, it strikes as soon as the window is open again.
func (a *ambush) look(window string) {
	if a.watch == nil {
		return
	}
	i, pause := a.queues[window][0], lookEvery
	switch places := slices.DeleteFunc(a.watch.Open(window), func(p windows.Place) bool { return !a.suits(i.fault, p) }); {
	case len(places) == 0:
	case !i.triggered:
		i.triggered, pause = true, env.Time(i.fault.Delay)*env.Microsecond
	default:
		a.strike(i, places[draw(a.run, i.fault, drawTarget, int64(len(places)))])
		if a.queues[window] = a.queues[window][1:]; len(a.queues[window]) == 0 {
			return
		}
		pause += min(env.Time(i.fault.Length)*env.Millisecond, longestRest)
	}
	a.run.BeforeHeal(pause, func() { a.look(window) })
}

// suits leaves out the topics that clients administer themselves, because these expect nobody else to do so.
func (a *ambush) suits(f *plan.Fault, at windows.Place) bool {
	if f.Target.Node != 0 && f.Target.Node != at.Node.Number {
		return false
	}
	p := a.run.Oracle.Meta().PartitionOf(at.Group)
	return p == nil || faultkind.Of(f.Kind).Hits != faultkind.Partition || p.Topic.Name == api.GroupsTopic ||
		strings.HasPrefix(p.Topic.Name, backups.TopicPrefix) || slices.Contains(a.run.Plan.Topics(), p.Topic.Name) ||
		slices.Contains(a.run.Plan.DeadLetterTopics(), p.Topic.Name)
}

// strike injects a fault into the node, the partition or the client of a place.
func (a *ambush) strike(i *injection, at windows.Place) {
	f := *i.fault
	i.fault, i.node, i.group = &f, at.Node, at.Group
	if at.Group == windows.WholeNode {
		i.group = a.anyGroup(&f, at)
	}
	if faultkind.Of(f.Kind).Hits == faultkind.Partition {
		f.Target = plan.Target{}
		if p := a.run.Oracle.Meta().PartitionOf(i.group); p != nil {
			f.Target = plan.Target{Topic: p.Topic.Name, Partition: int32(p.Number)}
		}
	} else if f.Target.Role != "" {
		i.node = nil // inject chooses the node by its role
	}
	if f.Kind.HitsClient() && f.Client == 0 && !f.OnlyClient {
		i.client = a.clientAt(&f, at)
	}
	leader, _, _ := a.run.Oracle.Leader(i.group)
	s := &shot{injection: i, place: at, leads: leader == at.Node.Host.Name}
	a.shots = append(a.shots, s) // inject may send the request at once
	switch a.inject(i); {
	case !i.fired, f.Kind == plan.Join, f.Kind == plan.Permit: // when the last two take effect is not known
		a.forget(s)
	case f.Kind == plan.BounceLeader || requestOf(f.Kind) != "":
		a.run.BeforeHeal(env.Second, func() { a.forget(s) })
	default:
		a.forget(s)
		a.run.Counts.Hit(f.Event, f.Kind)
	}
}

// anyGroup chooses a partition that the node leads, or else any.
func (a *ambush) anyGroup(f *plan.Fault, at windows.Place) api.GroupID {
	all, led := []api.GroupID{api.MetaGroup}, []api.GroupID(nil)
	for _, p := range a.run.PartitionsOf(append(a.run.Plan.Topics(), api.GroupsTopic)...) {
		group := a.run.GroupOf(p)
		all = append(all, group)
		if host, _, _ := a.run.Oracle.Leader(group); host == at.Node.Host.Name {
			led = append(led, group)
		}
	}
	if led != nil {
		all = led
	}
	return all[draw(a.run, f, drawPeer, int64(len(all)))]
}

// clientAt returns the client of a place. A place without one is that of a share or of a transaction.
func (a *ambush) clientAt(f *plan.Fault, at windows.Place) *clients.Client {
	kind := plan.PipelineWorker
	if strings.HasPrefix(f.Event, "share") {
		kind = plan.ShareMember
	}
	fitting := slices.DeleteFunc(slices.Clone(a.clients.All), func(c *clients.Client) bool {
		return recording.Name(c.Host.Name) != recording.Name(at.Client) && (at.Client != "" || c.Kind != kind)
	})
	if len(fitting) == 0 {
		return nil
	}
	return fitting[draw(a.run, f, drawPeer, int64(len(fitting)))]
}

var requests = map[plan.Kind]string{
	plan.Quota: "alter_quotas", plan.ClusterConfig: "alter_settings", plan.AddPartitions: "add_partitions",
	plan.Move: "move_replica", plan.CancelMove: "move_replica", plan.Reassign: "reassign", plan.Elect: "elect_leader",
	plan.Demote: "demote_node", plan.PauseCommits: "pause_commits", plan.AbortTransactions: "abort_transaction",
}

// requestOf returns the kind of the request by which an operator carries a fault out, or "".
func requestOf(k plan.Kind) string {
	if requests[k] == "" && faultkind.Of(k).Hits == faultkind.Topic {
		return "alter_topic"
	}
	return requests[k]
}

// sent lands a command when it is acknowledged, and a BounceLeader at a follower when the election begins.
func (a *ambush) sent(from, to env.Endpoint, m *api.Message, number uint64) {
	for _, s := range slices.Clone(a.shots) {
		q, answer, host := m.GetRequest(), m.GetResponse(), s.place.Node.Host.Name
		votes := s.fault.Kind == plan.BounceLeader && slices.Contains(windows.GroupsWith(m, raftpb.MsgVote), s.group)
		switch {
		case q != nil && s.fault.Kind != plan.BounceLeader && q.Kind() == requestOf(s.fault.Kind):
			s.asker, s.request = from, q.Id
		case votes && s.leads && to == host:
			s.vote = number
		case votes && !s.leads, answer != nil && to == s.asker && answer.Id == s.request && answer.Error == nil:
			a.forget(s)
			a.run.BeforeHeal(0, func() { a.land(s) }) // the sender is in the middle of an event
		}
	}
}

// delivered lands a BounceLeader just before the leader learns of the new term.
func (a *ambush) delivered(number uint64) {
	for _, s := range slices.Clone(a.shots) {
		if s.vote == number {
			a.forget(s)
			a.land(s)
		}
	}
}

func (a *ambush) forget(s *shot) {
	a.shots = slices.DeleteFunc(a.shots, func(other *shot) bool { return other == s })
}

// land counts a hit if the window is open where the fault was aimed. A config counts only in its own topic.
func (a *ambush) land(s *shot) {
	f, p := s.fault, a.run.Oracle.Meta().PartitionOf(s.place.Group)
	if a.watch == nil || requestOf(f.Kind) == "alter_topic" && p != nil && p.Topic.Name != f.Target.Topic {
		return
	}
	if slices.ContainsFunc(a.watch.Open(f.Event), func(p windows.Place) bool { return p.Node == s.place.Node && p.Group == s.place.Group }) {
		a.run.Counts.Hit(f.Event, f.Kind)
	}
}

// Transmitted is called with each message as it goes on the wire. number is the one that Arrived gets.
func (n *Nemesis) Transmitted(from, to env.Endpoint, m *api.Message, number uint64) {
	if m.GetDetour().GetFrom() != "" {
		n.targets.forwarder = from
	}
	if a := &n.ambush; a.watch != nil && !n.bouncer.sending {
		a.watch.Sent(from, to, m, number)
		a.sent(from, to, m, number)
	}
}

// Arrived is called with each message that reaches a host, before the host gets it.
func (n *Nemesis) Arrived(number uint64) {
	if a := &n.ambush; a.watch != nil {
		a.watch.Delivered(number)
		a.delivered(number)
	}
}
