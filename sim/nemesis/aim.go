package nemesis

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/peerbatch"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/clients"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// aims injects the faults that wait for the n-th occurrence of an event; see plan.Moment.Aimed.
type aims struct {
	run     *testbed.Run
	cluster *cluster.Cluster
	clients *clients.Clients
	inject  func(*injection)
	// waiting has the faults that have not struck yet, by their event.
	waiting map[event][]*injection
	// raftWaiters counts those that wait for a raft message, because it takes time to decode each batch.
	raftWaiters int
}

// event is something at which a fault can be aimed.
type event struct {
	moment plan.Moment
	name   string
}

func (e event) isRaft() bool {
	_, ok := raftpb.MessageType_value[e.name]
	return ok
}

// await holds a fault back until its event.
func (a *aims) await(i *injection) {
	e := event{i.fault.Moment, i.fault.Event}
	a.waiting[e] = append(a.waiting[e], i)
	if e.isRaft() {
		a.raftWaiters++
	}
}

// occurred counts an event of a host for each fault that waits for it and for which counts returns
// true. A fault whose count is reached is injected after its delay.
func (a *aims) occurred(e event, host env.Endpoint, counts func(*injection, *cluster.Node) bool) {
	if len(a.waiting[e]) == 0 {
		return
	}
	node := a.cluster.Named(host)
	if node == nil {
		return
	}
	a.waiting[e] = slices.DeleteFunc(a.waiting[e], func(i *injection) bool {
		if only := i.fault.Target.Node; only != 0 && only != node.Number || !counts(i, node) {
			return false
		}
		if i.seen++; i.seen < i.fault.Nth {
			return false
		}
		if e.isRaft() {
			a.raftWaiters--
		}
		a.strike(i, node)
		return true
	})
}

func (a *aims) strike(i *injection, node *cluster.Node) {
	if i.node = node; i.fault.Target.Role != "" {
		i.node = nil // inject chooses the node by its role
	}
	a.run.BeforeHeal(env.Time(i.fault.Delay)*env.Microsecond, func() { a.inject(i) })
}

func always(*injection, *cluster.Node) bool { return true }

// traced is called with each trace event of a node.
func (a *aims) traced(host env.Endpoint, e trace.Event) {
	a.occurred(event{plan.Tracing, e.Name}, host, func(i *injection, _ *cluster.Node) bool {
		anyGroup := i.fault.Target.Topic == "" && i.fault.Target.Role != plan.MetaLeader
		return anyGroup || e.Group == i.group || e.Name == plan.LetterSent && a.getsLetters(i.fault.Target, e.Group)
	})
}

// getsLetters reports whether a target is the partition of a dead-letter topic that serves a source partition.
func (a *aims) getsLetters(target plan.Target, source api.GroupID) bool {
	to := a.run.Partition(target)
	if to == nil || !slices.Contains(a.run.Plan.DeadLetterTopics(), target.Topic) {
		return false
	}
	from := a.run.Oracle.Meta().PartitionOf(source)
	return from != nil && int(from.Number)%len(to.Topic.Partitions) == int(to.Number)
}

// started is called when a host starts a process. A fault that waits for a start follows the first
// node that starts, and counts anew if that node starts again.
func (a *aims) started(host env.Endpoint) {
	a.occurred(event{moment: plan.Starting}, host, func(i *injection, node *cluster.Node) bool {
		if i.node == nil || i.node == node {
			i.node, i.seen = node, 0
		}
		return i.fault.Nth == 0
	})
}

// called is called with each operation that a host requests from its disk.
func (a *aims) called(host env.Endpoint, op disk.Operation) {
	a.occurred(event{plan.Calling, op.Kind.String()}, host, always)
	if op.IsSegmentSync() {
		a.occurred(event{plan.Calling, plan.SegmentSync}, host, always)
	}
	if op.IsLongWrite() {
		a.occurred(event{plan.Calling, plan.LongWrite}, host, always)
	}
	a.occurred(event{moment: plan.Starting}, host, func(i *injection, node *cluster.Node) bool { return i.node == node })
}

// sent is called with each message.
func (a *aims) sent(from, to env.Endpoint, m *api.Message) {
	if q := m.GetRequest(); q != nil {
		a.requested(from, to, q)
	} else if batch := m.GetPeer(); batch != nil && a.raftWaiters > 0 {
		for _, raft := range peerbatch.Messages(batch) {
			a.occurred(event{plan.Sending, raft.GetType().String()}, from, always)
		}
	}
}

// requested is called when a request is sent to an address.
func (a *aims) requested(from, to env.Endpoint, q *api.Request) {
	receiver := a.cluster.At(to)
	if receiver == nil || len(a.waiting) == 0 {
		return
	}
	a.occurred(event{plan.Sending, q.Kind()}, receiver.Host.Name, func(i *injection, _ *cluster.Node) bool {
		sender := slices.IndexFunc(a.clients.All, func(c *clients.Client) bool { return recording.Name(c.Host.Name) == recording.Name(from) })
		if sender >= 0 {
			i.client = a.clients.All[sender]
		}
		return i.fault.MayHit(sender) || !i.fault.Kind.HitsClient()
	})
}
