package broker

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/internal/flow"
	"github.com/reprise-mq/reprise/broker/notices"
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
	machine   machine
	// waiting has this node's proposals that are not applied yet, by tag. They fail when the replica
	// loses leadership.
	waiting map[command.Tag]func(*api.Response)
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
	g.failEnlisting()
	g.host.gate.Close(&g.writes)
	g.machine.stepDown()
}
