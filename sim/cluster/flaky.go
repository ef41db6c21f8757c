package cluster

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/world"
)

// FailCalls makes a percentage of the node's inner calls fail from now on, also after a restart.
func (n *Node) FailCalls(percent int64) { n.failing = percent }

// FailsCalls reports whether some of the node's inner calls fail.
func (n *Node) FailsCalls() bool { return n.failing > 0 }

// flaky wraps a broker and fails some of its calls, for Node.FailCalls. The Kafka gateway's requests pass
// through flaky, too. A real node can return each of the errors below. But a real fault fails all calls for
// a while, and so hides what a caller does after one error.
//
//   - A barrier, a proposal or a fetch finds its queue full, as if other clients had filled it.
//   - A lookup of topics fails, as on a node that has not heard of them and cannot ask.
//   - A change is committed, but answered as by a leader that was deposed just before.
//   - A request to another node ends with a broken link: before it is sent, or at any time after.
type flaky struct {
	// Process is the broker.
	env.Process
	node    *Node
	watcher Watcher
	network env.Network
	random  *prng.Stream
	// limits are those that the broker reads, and usual those of the plan.
	limits, usual limits.Node
	// tick is the broker's own, which differs from the plan's in a mixed cluster.
	tick env.Time
	// lookupFailed: the latest lookup has failed.
	lookupFailed bool
}

func newFlaky(n *Node, p world.Place) *flaky {
	usual := *n.run.NodeLimits()
	return &flaky{node: n, watcher: unwatched{}, network: p.Network, random: p.Random.Split("flaky"), limits: usual, usual: usual}
}

func (f *flaky) fails() bool { return f.node.FailsCalls() && f.random.Chance(f.node.failing, 100) }

// failsLookup fails lookups in runs, because the gateway answers a single failure by asking again.
func (f *flaky) failsLookup() bool {
	f.lookupFailed = f.fails() || f.lookupFailed && f.node.FailsCalls() && f.random.Chance(1, 2)
	return f.lookupFailed
}

// Receive implements env.Process.
func (f *flaky) Receive(from env.Endpoint, m *api.Message) {
	f.node.heardPeer = f.node.heardPeer || m.GetPeer() != nil
	f.fillQueues()
	if q := m.GetRequest(); (len(q.GetMetadata().GetTopics()) > 0 || q.GetMetadata().GetTopicId() != 0) && f.failsLookup() {
		f.network.Send(from, failure(q.GetId(), api.Code_META_UNAVAILABLE))
		return
	}
	if q, p := m.GetRequest(), f.node.run.Program; q != nil && p != nil && p.Refuse != nil {
		if err := p.Refuse(from, q); err != nil {
			f.network.Send(from, &api.Message{Body: &api.Message_Response{Response: &api.Response{Id: q.Id, Error: err}}})
			return
		}
	}
	f.watcher.Received(from, m)
	f.Process.Receive(from, m)
	f.watcher.Handled()
}

// Wake implements env.Process.
func (f *flaky) Wake() {
	f.Process.Wake()
	f.watcher.Woke()
	if w := f.node.run.NodeWatcher; w != nil {
		w.Woke(f.node.Host.Name, f.tick)
	}
}

// Lost implements env.Process.
func (f *flaky) Lost(peer env.Endpoint) {
	f.Process.Lost(peer)
	f.watcher.Lost(peer)
	if w := f.node.run.NodeWatcher; w != nil {
		w.Lost(peer)
	}
}

// Flush implements env.Process.
func (f *flaky) Flush() {
	f.fillQueues()
	f.Process.Flush()
	f.watcher.Flushed()
}

// fillQueues draws which queues are full until its next call.
func (f *flaky) fillQueues() {
	room := func(usual int) int {
		if f.fails() {
			return 0
		}
		return usual
	}
	f.limits.Reads, f.limits.Proposals = room(f.usual.Reads), room(f.usual.Proposals)
	f.limits.QueuedFetches, f.limits.WaitingFetches = room(f.usual.QueuedFetches), room(f.usual.WaitingFetches)
}

// Send implements env.Network.
func (f *flaky) Send(to env.Endpoint, m *api.Message) {
	f.watcher.Sent(to, m)
	switch {
	case m.GetPeer() != nil || !f.fails():
	case m.GetRequest() != nil:
		if f.breakCall(to, m.GetRequest().GetId()); f.random.Chance(1, 3) {
			return
		}
	case isChange(m.GetResponse()):
		m = failure(m.GetResponse().GetId(), api.Code_LEADERSHIP_LOST)
	}
	f.network.Send(to, m)
}

// breakCall ends a request to another node within 4 ms, unless its answer comes first.
func (f *flaky) breakCall(to env.Endpoint, id uint64) {
	host, life := f.node.Host, f.node.Host.Life()
	f.node.run.World.Agenda.After(env.Microsecond<<f.random.Between(0, 12), func() {
		if host.Life() == life {
			host.Do(func(p env.Process) { p.Receive(to, failure(id, api.Code_DISCONNECTED)) })
		}
	})
}

// changes names the answers that a leader gives when it has applied a proposal. Those to joins and
// heartbeats are left out, because a new coordinator would also begin the members' sessions anew.
var changes = []string{
	"produce", "delete_records", "restore_records", "write_marker", "acknowledge", "alter_share",
	"create_topic", "delete_topic", "alter_topic", "alter_settings", "add_partitions", "init_producer",
	"join", "move_replica", "reassign", "elect_leader", "remove_node", "drain_node", "demote_node", "update_node", "replica_changed",
	"put_user", "delete_user", "alter_credential", "create_acls", "delete_acls",
	"commit_offsets", "reset_offsets", "delete_offsets", "delete_group", "leave_group", "remove_members",
	"init_transactor", "add_to_transaction", "enlist", "end_transaction", "abort_transaction",
}

func isChange(r *api.Response) bool {
	m := r.ProtoReflect()
	body := m.WhichOneof(m.Descriptor().Oneofs().Get(0))
	return body != nil && slices.Contains(changes, string(body.Name()))
}

func failure(id uint64, code api.Code) *api.Message {
	return &api.Message{Body: &api.Message_Response{Response: &api.Response{Id: id, Error: api.Errorf(code, "the fault fail-calls has hit the request")}}}
}
