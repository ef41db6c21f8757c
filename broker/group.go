package broker

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/coordinator"
	"github.com/reprise-mq/reprise/broker/fetch"
	"github.com/reprise-mq/reprise/broker/notices"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/replica"
)

// group is a raft group with a replica on this node: the replica, its state machine, and the
// proposals that are not applied yet.
type group struct {
	host *groupHost
	id   api.GroupID
	// replica is nil while it is being opened or created.
	replica *replica.Replica
	pace    pace
	// routes says on which node each other replica is, according to its last message. It is needed
	// for replicas that the metadata does not list: very new ones, and removed ones.
	routes []route
	// restoring: the log is damaged, and is being restored before the replica can be opened.
	restoring bool
	// One of these two is the group's state machine: partition for records, or shard for consumer
	// groups. The other is nil. Both are nil for the meta group, whose state machine is metaGroup.
	partition *partitionMachine
	shard     *coordinator.Shard
	// waiting has this node's proposals that are not applied yet, by tag. They fail when the replica
	// loses leadership.
	waiting map[command.Tag]func(*api.Response)
	// leads: the replica was the leader at the last change of its role.
	leads bool
	// ledSince is the tick at which the replica last became leader.
	ledSince uint64
	// preferred is the replica that should lead, as the meta group has decided.
	preferred api.ReplicaID
	// balanceAt is the earliest tick at which leadership may move to the preferred replica.
	balanceAt uint64
	// transferNow lets leadership move without waiting for balanceAt.
	transferNow bool
	// levelProposed: an entry that raises the group's cluster level is proposed and not applied
	// yet.
	levelProposed bool
	// retentionProposed: an entry that changes the partition's retention limits, or advances its
	// age, is proposed and not applied yet; see proposeRetention.
	retentionProposed bool
	// campaigns is how many more elections this replica starts without waiting for raft's election
	// timeout. It drops to 0 once there is a leader.
	campaigns  int
	succession succession
	// reconciled holds the meta group's applied index and the index of this group's configuration,
	// as of the last time the group's replicas matched the metadata. reconcileReplicas skips the
	// group until either index changes.
	reconciled reconciledAt
	// changing: this node leads the group while its replicas change. The reconciler then looks at the
	// group whenever it ticks, because a move takes several steps.
	changing bool
	// metaConfirmed is the last term in which this node, as the group's leader, brought its
	// metadata up to date with a linearizable read (see confirmMeta).
	metaConfirmed api.Term
	// metaConfirming is set while that read is in flight.
	metaConfirming bool
	// reportedConf is the log index of the last committed configuration that was reported to the meta
	// group.
	reportedConf api.Index
	notices      notices.Group
}

// confirm waits until this replica has applied every entry that was committed before the call. Then
// it calls the function done. A quorum must confirm which entry was committed last; if that fails,
// done gets an error.
func (g *group) confirm(done func(*api.Error)) {
	g.replica.Read(func(err error) {
		if err != nil {
			done(g.host.directory.readError(g.id, err))
			return
		}
		done(nil)
	})
}

// encoder encodes a command with the given tag and time.
type encoder func(command.Tag, api.Milliseconds) ([]byte, *api.Error)

// partitionMachine is the state machine of a partition. While this node leads, it also counts the
// log's age: the time since the log began. Retention uses it to delete old records.
//
// A new leader resumes counting from the latest age written in the log, and skips the time since
// that entry. Skipping time can only delay a deletion.
//
// Adding the skipped time would be unsafe. A previous leader may have skipped the same interval
// before it stamped new records with the log's age. These records would then seem older than they
// are, and expire too early.
type partitionMachine struct {
	group   *group
	state   *partition.State
	readers *fetch.Partition
	// ageOffset is added to the node's uptime to get the log's age, while the node leads.
	ageOffset api.Milliseconds
}

func newPartitionMachine(g *group, state *partition.State) *partitionMachine {
	return &partitionMachine{group: g, state: state, readers: g.host.reader.Partition(partitionLog{g})}
}

func (m *partitionMachine) serves() bool { return m.group.replica != nil && m.group.replica.Serves() }

// age returns the time since the log began, which retention uses as its clock. A leader derives it
// from its uptime. Other replicas know only the latest age written in the log.
func (m *partitionMachine) age() api.Milliseconds {
	if !m.serves() {
		return m.state.Age()
	}
	return m.group.host.clock.uptime() + m.ageOffset
}

// noteAge sets ageOffset from the latest age written in the log, so that a follower counts on from
// that age if it is elected. On a leader it does nothing.
func (m *partitionMachine) noteAge() {
	if !m.serves() {
		m.ageOffset = m.state.Age() - m.group.host.clock.uptime()
	}
}

func (m *partitionMachine) apply(data []byte, sum uint32) int32 {
	out := m.state.ApplySummed(data, sum)
	m.noteAge()
	if out.Count > 0 {
		m.readers.Appended(len(data))
	}
	m.group.finishProduce(out)
	return out.Count
}

func (m *partitionMachine) restore(data []byte) error {
	if err := m.state.Restore(data); err != nil {
		return err
	}
	m.noteAge()
	return nil
}

// finishProduce answers the proposal of an applied entry.
func (g *group) finishProduce(out partition.Outcome) {
	if g.replica != nil {
		g.replica.DropBefore(out.LogStart)
	}
	g.finish(out.Tag, func() *api.Response { return partitionResponse(out) })
}

// finish answers the proposal with this tag, if this node has made the proposal since its last
// start.
func (g *group) finish(tag command.Tag, response func() *api.Response) {
	if done, ok := g.waiting[tag]; ok {
		delete(g.waiting, tag)
		done(response())
	}
}

// propose appends a command to the group's log. It calls the function done when the command is
// applied here, or when its outcome can no longer be known. done may be nil.
func (g *group) propose(encode encoder, done func(*api.Response)) {
	n := g.host
	fail := func(e *api.Error) {
		if done != nil {
			done(&api.Response{Error: e})
		}
	}
	if !g.replica.Leads() {
		fail(n.directory.notLeaderError(g.id))
		return
	}
	if n.stall.frozen[g.id] {
		fail(api.Errorf(api.Code_OVERLOADED, "%s waits for the disk of node %d; retry after a pause", n.directory.groupName(g.id), n.identity.Node))
		return
	}
	if len(g.waiting) >= n.limits.Proposals {
		fail(api.Errorf(api.Code_OVERLOADED, "%s has %d proposals under way; retry after a pause", n.directory.groupName(g.id), len(g.waiting)))
		return
	}
	n.proposals++
	tag := command.Tag{Origin: n.nonce, Number: n.proposals}
	data, e := encode(tag, n.clock.now())
	if e != nil {
		fail(e)
		return
	}
	switch err := g.replica.Propose(data); {
	case err == nil && done != nil:
		g.waiting[tag] = done
	case err != nil:
		// raft has refused the proposal before it appended anything, because too many bytes are
		// uncommitted or leadership is being transferred.
		fail(api.Errorf(api.Code_OVERLOADED, "%s takes no proposals now: %v; retry after a pause", n.directory.groupName(g.id), err))
	}
}

// stepDown fails the waiting proposals with LEADERSHIP_LOST when the replica is no longer leader.
// The next leader may or may not commit them.
func (g *group) stepDown() {
	waiting := g.waiting
	g.waiting = make(map[command.Tag]func(*api.Response))
	inOrder := func(a, b command.Tag) int { return cmp.Compare(a.Number, b.Number) }
	for _, tag := range slices.SortedFunc(maps.Keys(waiting), inOrder) {
		waiting[tag](&api.Response{Error: api.Errorf(api.Code_LEADERSHIP_LOST,
			"the leadership of %s changed before the request was committed; it may still be", g.host.directory.groupName(g.id))})
	}
	if g.shard != nil {
		g.shard.StepDown()
		return
	}
	if g.partition != nil {
		g.partition.readers.End(func() *api.Error { return g.host.directory.notLeaderError(g.id) })
	}
}
