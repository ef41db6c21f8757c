package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/replica"
)

// This file has the meta group's state machine, and the ways in which a node reads and changes the metadata.

// metaGroup is this node's replica of the meta group, with its state: the cluster's metadata. Every
// node has such a replica, as a voter or as a learner.
type metaGroup struct {
	*self
	calls     *calls
	directory *directory
	group     *group
	manager   *replicaManager
	state     *meta.State
	// replicasDue: nodes or topics have changed, so replicas may have to be created or removed.
	replicasDue bool
	// spreadAt is the earliest tick at which spreadLeaders next tries to balance partition leaders
	// across the nodes.
	spreadAt uint64
	// tombstones are groups whose topic was deleted and whose replica here was destroyed. The
	// journal remembers each of them, so that a restart does not re-create the replica. It can
	// forget a group once the meta group's synced segments contain the deletion of the topic.
	tombstones []tombstone
	lease      *lease
}

type tombstone struct {
	group api.GroupID
	// index is a position in the meta group's log. The topic was deleted there, or earlier.
	index api.Index
}

// Apply implements replica.Machine.
func (m *metaGroup) Apply(_ api.Index, data []byte, _ uint32) int32 {
	out := m.state.Apply(data)
	m.group.checkLevel()
	if out.Response != nil {
		mayChangeReplicas := out.Response.GetInitProducer() == nil && out.Response.GetError() == nil
		if mayChangeReplicas {
			m.replicasDue = true
		}
		if out.Response.GetJoin() != nil {
			m.hurry(m.admit)
		}
		m.group.finish(out.Tag, func() *api.Response { return out.Response })
	}
	return 0
}

// admit takes the next step by which the leader brings a new node into the group. It cannot tell when the last
// step is done, because the wanted members change once the node is heard.
func (m *metaGroup) admit() (done bool) {
	r := m.group.replica
	if !m.serving || r == nil || !r.Serves() {
		return true
	}
	r.GreetNewcomers()
	voters, learners := m.state.LiveMetaConfig(m.directory.silentNodes())
	r.Reconcile(m.group.withSuccessors(replica.Membership{Voters: voters, Learners: learners}))
	return false
}

// Save implements replica.Machine.
func (m *metaGroup) Save() []byte { return m.state.Save() }

// Restore implements replica.Machine.
func (m *metaGroup) Restore(data []byte) error {
	m.replicasDue = true
	if err := m.state.Restore(data); err != nil {
		return err
	}
	m.group.checkLevel()
	return nil
}

// SegmentBytes implements replica.Machine.
func (m *metaGroup) SegmentBytes() uint64 { return m.state.SegmentBytes() }

// LogStart implements replica.Machine. The meta group's log has no records.
func (m *metaGroup) LogStart() api.Offset { return 0 }

func (m *metaGroup) logEnd() api.Offset        { return 0 }
func (m *metaGroup) level() api.Level          { return m.state.Level() }
func (m *metaGroup) lead()                     {}
func (m *metaGroup) stepDown()                 {}
func (m *metaGroup) applied()                  { m.manager.followMeta() }
func (m *metaGroup) backlog(func(string, int)) {}

func (m *metaGroup) tick(r *reconciler) {
	r.raiseLevel()
	r.growGroups(m.group)
}

// hasState reports whether the node has usable metadata. A new node has none before its first
// snapshot. State that was replayed from a log that then failed to open does not count.
func (m *metaGroup) hasState() bool { return m.group.replica != nil && m.state.Cluster() != "" }

// confirm calls done when this node knows all metadata that was committed before the call. If the
// node cannot find out what was committed, done gets an error.
func (m *metaGroup) confirm(done func(*api.Error)) {
	ready := m.failed == nil && m.serving && m.hasState()
	if !ready {
		done(api.Errorf(api.Code_NOT_READY, "the node is still recovering or joining; retry after a pause"))
		return
	}
	m.group.confirm(done)
}

func (m *metaGroup) nodeOf(id api.GroupID, r api.ReplicaID) (api.NodeID, bool) {
	if id == api.MetaGroup {
		node := api.NodeID(r)
		return node, m.state.Node(node) != nil
	}
	p := m.state.PartitionOf(id)
	if p == nil {
		return 0, false
	}
	node := p.NodeOf(r)
	return node, node != 0
}

func (m *metaGroup) propose(q *api.Request, done func(*api.Response)) {
	m.proposeWithout(m.directory.silentNodes(), q, done)
}

// proposeWithout proposes a request. The silent nodes are the last choice for new replicas.
func (m *metaGroup) proposeWithout(silent []api.NodeID, q *api.Request, done func(*api.Response)) {
	m.group.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		// The level is the cluster's and not this release's, because older nodes must read the command, too.
		return meta.Encode(m.state.Level(), tag, now, q, silent...)
	}, done)
}

// forward gives a request to the leader of the meta group. The caller gets no answer: it sees the
// result in the state of the meta group.
func (m *metaGroup) forward(q *api.Request) {
	if m.group.replica.Leads() {
		m.propose(q, nil)
		return
	}

	node, ok := m.directory.leaderOf(api.MetaGroup)
	if !ok {
		return
	}
	address, known := m.directory.addressOf(node)
	if known && node != m.identity.Node {
		m.calls.send(address, q, func(*api.Response) {})
	}
}

func (m *metaGroup) addTombstone(id api.GroupID) {
	m.tombstones = append(m.tombstones, tombstone{group: id, index: m.group.replica.Applied()})
	if len(m.tombstones) > m.limits.Tombstones {
		// The checkpoint syncs the deletions into the segments, after which dropTombstones can forget them.
		m.group.replica.Checkpoint()
	}
}

// dropTombstones makes the journal forget deleted raft groups once the deletion of their topic is
// in the meta group's synced segments. From then on, a restart cannot bring the topic back.
func (m *metaGroup) dropTombstones() {
	synced := m.journal.Image(api.MetaGroup).Checkpoint.Index
	m.tombstones = slices.DeleteFunc(m.tombstones, func(g tombstone) bool {
		if g.index > synced {
			return false
		}
		m.journal.Append(journal.Update{Group: g.group, Forget: true}, nil)
		return true
	})
}

// preferredLeader returns the replica that should lead a partition.
func (m *metaGroup) preferredLeader(p *meta.Partition) meta.Replica {
	return m.state.Demotions().Leader(p, len(m.state.Nodes()))
}
