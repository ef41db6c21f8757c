package broker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/coordinator"
	"github.com/reprise-mq/reprise/broker/fetch"
	"github.com/reprise-mq/reprise/broker/internal/flow"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/notices"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file has a raft group as this node holds it: its proposals, its routes and its status. It also has
// the adapters between a replica and the group's state machine, and the node's set of groups.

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
	machine   machine
	// waiting has this node's proposals that are not applied yet, by tag. They fail when the replica
	// loses leadership.
	waiting map[command.Tag]func(*api.Response)
	// lastAnswered is the number of the last proposal that got the outcome of an entry. It only rises.
	lastAnswered uint64
	// unapplied is the tag of this leader's latest proposal, whether or not anybody waits for it. It is zero once
	// that proposal, and so every earlier one, is applied.
	unapplied command.Tag
	// writes is the partition's account at the node's gate.
	writes flow.Partition
	// enlisting has the writes that wait for the number of their transaction. It may be nil.
	enlisting map[api.ProducerID]*enlistment
	// leads: the replica was the leader at the last change of its role.
	leads bool
	// ledSince is the tick at which the replica last became leader.
	ledSince   uint64
	succession succession
	resolution resolution
	renewal    renewal
	reconciliation
	notices notices.Group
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

// propose appends a command to the group's log. It calls the function done when the command is
// applied here, or when its outcome can no longer be known. done may be nil.
func (g *group) propose(encode encoder, done func(*api.Response)) {
	h := g.host
	fail := func(e *api.Error) {
		if done != nil {
			done(&api.Response{Error: e})
		}
	}

	if !g.replica.Leads() {
		fail(h.directory.notLeaderError(g.id))
		return
	}
	if h.slowDisk.frozen[g.id] {
		fail(api.Errorf(api.Code_OVERLOADED, "%s waits for the disk of node %d; retry after a pause",
			h.directory.groupName(g.id), h.identity.Node))
		return
	}
	if len(g.waiting) >= h.limits.Proposals {
		fail(api.Errorf(api.Code_OVERLOADED, "%s has %d proposals under way; retry after a pause",
			h.directory.groupName(g.id), len(g.waiting)))
		return
	}

	// The nonce keeps an entry from before a restart, which may have the same number, from answering
	// this proposal.
	h.proposals++
	tag := command.Tag{Origin: h.nonce, Number: h.proposals}
	data, e := encode(tag, h.clock.now())
	if e != nil {
		fail(e)
		return
	}

	g.assertTagUnused(tag)
	if err := g.replica.Propose(data); err != nil {
		// raft has refused the proposal before it appended anything, because too many bytes are
		// uncommitted or leadership is being transferred.
		fail(api.Errorf(api.Code_OVERLOADED, "%s takes no proposals now: %v; retry after a pause",
			h.directory.groupName(g.id), err))
		return
	}
	g.unapplied = tag
	if done != nil {
		g.waiting[tag] = done
	}
}

// assertTagUnused checks that no other proposal waits for an entry with this tag. The entry of that
// proposal would answer the new one.
func (g *group) assertTagUnused(tag command.Tag) {
	if _, used := g.waiting[tag]; used {
		invariant.Broken("group %d has two proposals with number %d of run %d", g.id, tag.Number, tag.Origin)
	}
}

// finish answers the proposal with this tag, if this node has made the proposal since its last
// start.
func (g *group) finish(tag command.Tag, response func() *api.Response) {
	if tag == g.unapplied {
		g.unapplied = command.Tag{}
	}
	if done, ok := g.waiting[tag]; ok {
		g.assertAnsweredInOrder(tag)
		g.lastAnswered = tag.Number
		delete(g.waiting, tag)
		done(response())
	}
}

// assertAnsweredInOrder checks an entry's tag against the entry's place in the log. A node appends its
// proposals in the order of their numbers, and raft may drop entries but never reorders them. So an entry
// that comes after that of a later proposal is not the one that this node has appended.
func (g *group) assertAnsweredInOrder(tag command.Tag) {
	if tag.Number <= g.lastAnswered {
		invariant.Broken("group %d answers proposal %d after proposal %d", g.id, tag.Number, g.lastAnswered)
	}
}

// stepDown fails the waiting proposals with LEADERSHIP_LOST when the replica is no longer leader.
func (g *group) stepDown() {
	g.unapplied = command.Tag{}
	waiting := g.waiting
	g.waiting = make(map[command.Tag]func(*api.Response))
	inOrder := func(a, b command.Tag) int { return cmp.Compare(a.Number, b.Number) }
	for _, tag := range slices.SortedFunc(maps.Keys(waiting), inOrder) {
		// The next leader may still commit the entry. NOT_LEADER would tell the client that it never will.
		waiting[tag](&api.Response{Error: api.Errorf(api.Code_LEADERSHIP_LOST,
			"the leadership of %s changed before the request was committed; it may still be",
			g.host.directory.groupName(g.id))})
	}

	g.failEnlisting()
	g.host.gate.Close(&g.writes)
	g.machine.stepDown()
}

// hasRecords reports whether the group is a partition of an ordinary topic.
func (g *group) hasRecords() bool {
	_, ok := g.machine.(*partitionMachine)
	return ok
}

// partition returns the machine of a group that has records.
func (g *group) partition() *partitionMachine { return g.machine.(*partitionMachine) }

// shard returns the coordinator of a group that is a partition of api.GroupsTopic.
func (g *group) shard() *coordinator.Shard { return g.machine.(*shardMachine).shard }

// commits returns the view of a group that is a partition of api.GroupsTopic.
func (g *group) commits() *fetch.Commits { return g.machine.(*shardMachine).commits }

// bounds returns the first offset of the log, and the offset after its last one.
func (g *group) bounds() (start, end api.Offset) { return g.machine.LogStart(), g.machine.logEnd() }

// route names the node from which a replica's last message came.
type route struct {
	replica api.ReplicaID
	node    api.NodeID
	// hasRefused says that the replica has turned a reader away, and that no reader of its rack has come since.
	hasRefused bool
	// unreadableUntil is the tick before which a leader sends the replica no readers.
	unreadableUntil uint64
}

// noteRoute notes on which node a replica is.
func (g *group) noteRoute(r api.ReplicaID, node api.NodeID) {
	for i := range g.routes {
		if g.routes[i].replica == r {
			g.routes[i].node = node
			return
		}
	}
	if len(g.routes) == g.host.limits.Routes {
		g.routes = slices.Delete(g.routes, 0, 1)
	}
	g.routes = append(g.routes, route{replica: r, node: node})
}

func (g *group) routeTo(r api.ReplicaID) (api.NodeID, bool) {
	if g.replica != nil && g.replica.ID() == r {
		return g.host.identity.Node, true
	}
	for _, known := range g.routes {
		if known.replica == r {
			return known.node, true
		}
	}
	return 0, false
}

// checkLevel stops the node if a log has a higher cluster level than this release supports. The
// node could not understand all commands in that log, and would get a wrong state.
func (g *group) checkLevel() {
	h := g.host
	level := g.machine.level()
	if level > h.cfg.Level {
		h.Fail(fmt.Errorf("the log of %s has level %d, and this release knows %d: %w",
			h.directory.groupName(g.id), level, h.cfg.Level, command.ErrNewer))
	}
}

func (g *group) backlog(note func(string, int)) {
	note("waiting proposals", len(g.waiting))
	note("steps of the reconciler under way", countTrue(g.levelProposed, g.retentionProposed, g.metaConfirming))
	note("replicas that are not open", countTrue(g.replica == nil, g.restoring))
	if g.replica == nil {
		return
	}
	g.replica.Backlog(note)
	g.machine.backlog(note)
}

// diskBytes is the size of the replica's log, and of what has arrived of a log that it copies.
func (g *group) diskBytes() int64 {
	if g.replica == nil {
		return 0
	}
	size, _ := g.replica.Copying()
	if store := g.replica.Store(); store != nil {
		size += store.Bytes()
	}
	return size
}

// describe returns the state of an open replica.
func (g *group) describe() *api.GroupStatus {
	s := g.replica.Status()
	conf, _ := g.replica.Conf()
	status := &api.GroupStatus{
		Group:          uint64(g.id),
		Replica:        uint64(g.replica.ID()),
		Role:           s.Role,
		Term:           uint64(s.Term),
		LeaderReplica:  uint64(s.Leader),
		Commit:         uint64(s.Commit),
		Applied:        uint64(g.replica.Applied()),
		Voters:         conf.GetVoters(),
		VotersOutgoing: conf.GetVotersOutgoing(),
		Learners:       conf.GetLearners(),
		Progress:       s.Progress,
	}

	if store := g.replica.Store(); store != nil {
		status.FirstIndex = uint64(store.First()) + 1
		status.LogBytes = store.Bytes()
	}
	last, lastTerm := g.replica.Last()
	status.LastIndex = uint64(last)
	status.LastTerm = uint64(lastTerm)
	if end, damaged := g.replica.DamagedBelow(); damaged {
		status.DamagedBelow = new(int64(end))
	}
	status.CopiedBytes, status.CopyBytes = g.replica.Copying()

	if g.id != api.MetaGroup {
		start, end := g.bounds()
		status.LogStart = int64(start)
		status.LogEnd = int64(end)
		status.Compaction = g.compactionStatus()
	}
	return status
}

// firstAnswerTicks is how long a new leader waits for its followers before it calls them behind.
const firstAnswerTicks = 20

// behind lists the replicas that lag in a group that this node leads. Only a leader knows them, but
// every node answers Metadata, so the leader's announcement carries this list.
func (g *group) behind() []uint64 {
	list := g.replica.Behind()
	if g.host.clock.ticks-g.ledSince < firstAnswerTicks+g.stepTicks() {
		// A new leader has yet to hear from its followers, so it names only those that its predecessor
		// has named.
		before := g.host.directory.hints[g.id].GetBehind()
		list = slices.DeleteFunc(list, func(id uint64) bool { return !slices.Contains(before, id) })
	}
	return list
}

// syncChanged reports whether the last announcement of a group that this node leads is out of date.
func (g *group) syncChanged() bool {
	return g.pace.phase != quiescent && !slices.Equal(g.behind(), g.host.directory.hints[g.id].GetBehind())
}

func (g *group) wake() { g.pace = pace{} }

// wakeIfLeaderRetires wakes a group whose leader meta does not list.
func (g *group) wakeIfLeaderRetires(p *meta.Partition) {
	// A renewal closes a leader while its node stays up, so no session ends that would wake the followers.
	if g.pace.phase != awake && p.NodeOf(g.replica.Role().Leader) == 0 {
		g.wake()
	}
}

func (g *group) traceMark(name string) {
	g.host.trace(trace.Event{Level: trace.Mark, Name: name, Group: g.id})
}

// machine is the state machine of a raft group, with the work that its leader does for it:
// metaGroup, partitionMachine or shardMachine.
type machine interface {
	replica.Machine
	// logEnd returns the offset after the log's last one.
	logEnd() api.Offset
	// level returns the cluster level that the group has adopted. Its log may contain only commands
	// that exist at that level.
	level() api.Level
	// lead is called when the replica begins to act as leader, and stepDown when it stops.
	lead()
	stepDown()
	// applied is called after a burst of entries.
	applied()
	// tick does the regular work of a leader that serves.
	tick(*reconciler)
	// backlog is the machine's part of Node.Backlog.
	backlog(note func(string, int))
}

// groupMachine passes a replica's calls to the machine that its group has now: a partition or a
// shard. A new replica learns from the metadata which of the two it is. A replica that restarts
// learns this from its saved state, because recovery cannot wait for the metadata.
type groupMachine struct{ *group }

// Apply implements replica.Machine.
func (g groupMachine) Apply(index api.Index, data []byte, sum uint32) int32 {
	defer g.checkLevel()
	return g.machine.Apply(index, data, sum)
}

// Restore implements replica.Machine.
func (g groupMachine) Restore(data []byte) error {
	defer g.checkLevel()
	if g.hasRecords() && consumergroup.IsState(data) {
		g.machine = newShardMachine(g.group, consumergroup.New(0, 0))
	}
	return g.machine.Restore(data)
}

// Save implements replica.Machine.
func (g groupMachine) Save() []byte { return g.machine.Save() }

// SegmentBytes implements replica.Machine.
func (g groupMachine) SegmentBytes() uint64 { return g.machine.SegmentBytes() }

// LogStart implements replica.Machine.
func (g groupMachine) LogStart() api.Offset {
	if g.hasRecords() {
		// Below its clean point, a partition needs only the pieces that compaction has written.
		return g.partition().state.CleanPoint()
	}
	return g.machine.LogStart()
}

// scratchMachine implements replica.Scratch. Like groupMachine, it learns its kind from the saved state.
type scratchMachine struct {
	group api.GroupID
	apply func(index api.Index, data []byte, sum uint32) int32
	save  func() []byte
}

// newScratch implements replica.Config.NewScratch.
func (g *group) newScratch() replica.Scratch { return &scratchMachine{group: g.id} }

// Restore implements replica.Scratch.
func (m *scratchMachine) Restore(saved []byte) error {
	switch {
	case m.group == api.MetaGroup:
		s := meta.New()
		m.save = s.Save
		m.apply = func(_ api.Index, data []byte, _ uint32) int32 {
			s.Apply(data)
			return 0
		}
		return s.Restore(saved)
	case consumergroup.IsState(saved):
		s := consumergroup.New(0, 0)
		m.save = s.Save
		m.apply = func(_ api.Index, data []byte, _ uint32) int32 { return s.Apply(data).Count }
		return s.Restore(saved)
	default:
		s := partition.New(0, 0)
		m.save = s.Save
		m.apply = func(i api.Index, data []byte, sum uint32) int32 { return s.ApplySummed(i, data, sum).Count }
		return s.Restore(saved)
	}
}

// Apply implements replica.Scratch.
func (m *scratchMachine) Apply(index api.Index, data []byte, sum uint32) int32 {
	return m.apply(index, data, sum)
}

// Save implements replica.Scratch.
func (m *scratchMachine) Save() []byte { return m.save() }

// localGroups are the raft groups with a replica on this node.
type localGroups struct {
	groups map[api.GroupID]*group
	// order has the same groups, ascending by id. Its elements are never overwritten in place, so a
	// loop over order may add and remove groups.
	order []*group
	// overLimit has the groups whose checkpoints are to bring the entries back into their share of memory.
	overLimit []api.GroupID
}

func (l *localGroups) add(g *group) {
	l.groups[g.id] = g
	at := l.place(g.id)
	if at == len(l.order) {
		l.order = append(l.order, g)
	} else {
		// A loop over the old slice may be under way, so its elements must stay in place.
		l.order = slices.Insert(slices.Clone(l.order), at, g)
	}
}

func (l *localGroups) remove(g *group) {
	delete(l.groups, g.id)
	at := l.place(g.id)
	l.order = slices.Delete(slices.Clone(l.order), at, at+1)
}

// place returns a group's index in l.order, or the index at which to insert the group.
func (l *localGroups) place(id api.GroupID) int {
	byID := func(g *group, id api.GroupID) int { return cmp.Compare(g.id, id) }
	at, _ := slices.BinarySearchFunc(l.order, id, byID)
	return at
}
