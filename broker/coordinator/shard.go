// Package coordinator leads the consumer groups of one shard, on the node that leads the shard. A
// shard is one partition of the internal topic that stores the consumer groups.
//
// Package consumergroup decides everything that is replicated. The coordinator adds what only a
// leader can know: when it last heard each member, and which topics exist now. A new leader
// restarts all session timeouts, so a change of the leader can only make a session longer.
//
// For a member, each answer to a join or a heartbeat is a lease on its partitions. The lease lasts
// for one session from when the member sent the request. Until then, no other member may read these
// partitions. Three rules ensure that:
//
//   - The answer comes from a state that is at least as new as the request. So it waits for a
//     command, or for a barrier in the term in which the request came.
//   - The coordinator counts the session from the request or later.
//   - While the removal of a member is in the log and not applied yet, the member's heartbeats go
//     into the log, too, after the removal.
//
// The leader also coordinates the shard's transactional ids. Package transaction decides, and the
// leader delivers the markers (markers.go) and watches the timeouts (timeouts.go).
//
// This package is not a stable API.
package coordinator

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
)

// Log is this node's log of the partition that stores the consumer groups.
type Log interface {
	// Propose appends a command. It calls the function done when the command is applied, or when
	// its outcome can no longer be known.
	Propose(encode func(command.Tag, api.Milliseconds) ([]byte, *api.Error), done func(*api.Response))
	// Barrier asks a quorum to confirm that this node still leads, in the same term as at the call.
	// Then it calls the function done, with an error if that was not confirmed.
	Barrier(done func(*api.Error))
	// Serves reports whether this node leads, and its state includes everything that earlier leaders
	// committed.
	Serves() bool
	// Lost returns nil if this node still leads the shard, otherwise NOT_LEADER with the address of
	// the leader.
	Lost() *api.Error
	// Term is the replica's raft term.
	Term() api.Term
	// WarnBlocked tells the operator why a share group cannot begin an added partition.
	WarnBlocked(why string)
}

// Peers are the other raft groups of a transaction or a share group.
type Peers interface {
	// Call sends a request to the leader of a raft group. It calls done once, and does not retry.
	Call(group api.GroupID, q *api.Request, done func(*api.Response))
	// Deleted reports whether the topic of a raft group is deleted for certain.
	Deleted(group api.GroupID) bool
	// Enlist makes this shard a participant of the transaction of a commit, and gets its number.
	Enlist(q *api.CommitOffsetsRequest, done func(api.TransactionNumber, *api.Error))
}

// Connections lets a coordinator wait and see whether a client is still there.
type Connections interface {
	// IsOpen reports whether the connection of a transactional request of version 1 is still open.
	IsOpen(env.Endpoint) bool
	// After calls a function when some time has passed.
	After(wait env.Time, do func())
}

// Config is what a coordinator needs from its node.
type Config struct {
	Log         Log
	Cluster     Cluster
	Peers       Peers
	Connections Connections
	// Mark reports a trace event of the shard.
	Mark func(name string)
	// MaxCommand limits the size of a command, in bytes.
	MaxCommand int
	// Epochs is how many epochs of one producer id are given out.
	Epochs api.Epoch
	// Hurry is nil unless the node is eager (see broker.Config). It repeats a step more often than Tick is called.
	Hurry func(step func() (done bool))
}

// Cluster is the cluster as the coordinator's node knows it.
type Cluster interface {
	// Uptime is the time for which the node has been up, by a clock that does not jump.
	Uptime() api.Milliseconds
	// Meta is the node's copy of the cluster's metadata, and MetaIndex the last entry applied to it.
	Meta() *meta.State
	MetaIndex() api.Index
	// ConfirmMeta makes sure that Meta includes every change that was committed before the call. Then
	// it calls the function done, with an error if that failed.
	ConfirmMeta(done func(*api.Error))
}

// Shard coordinates the consumer groups that one partition of the internal topic stores.
type Shard struct {
	log         Log
	cluster     Cluster
	peers       Peers
	connections Connections
	traceMark   func(name string)
	state       *consumergroup.State
	// maxCommand limits the size of a command, in bytes.
	maxCommand int
	epochs     api.Epoch
	hurry      func(step func() (done bool))

	leads    bool
	sessions map[memberKey]*memberSession
	ticks    int
	topics   topicNews
	// settingsProposed: followSettings has a proposal under way.
	settingsProposed bool
	// waiters and timers are kept by group, and only for groups that have one.
	waiters map[string][]waiter
	timers  map[string]*waitTimer

	// clockAhead is the shard's clock less the node's uptime.
	clockAhead api.Milliseconds
	deliveries map[string]*delivery
	pause      pause
	// checking has the transactional ids for which checkTransactions has a proposal under way.
	checking map[string]bool
	// ending has the requests that wait for the markers of a transactional id, and fetching those that
	// wait for the staged offsets of a producer.
	ending   held[string]
	fetching held[api.ProducerID]
	// holders has the connections of requests about transactional ids, and stagers those of offsets.
	holders, stagers trails

	// changing has the changes of shares that this leader delivers, and altering the requests that wait
	// for them, by group.
	changing map[consumergroup.Epoch]*changeDelivery
	altering held[string]
}

// New returns the coordinator of a state.
func New(state *consumergroup.State, c Config) *Shard {
	s := &Shard{
		log: c.Log, cluster: c.Cluster, peers: c.Peers, traceMark: c.Mark, state: state, maxCommand: c.MaxCommand, epochs: c.Epochs,
		connections: c.Connections, hurry: c.Hurry, holders: trails{}, stagers: trails{},
		waiters: make(map[string][]waiter), ending: held[string]{}, fetching: held[api.ProducerID]{},
		changing: make(map[consumergroup.Epoch]*changeDelivery), altering: held[string]{},
	}
	s.followClock()
	s.reset()
	return s
}

// reset clears what this node knew in its previous term as leader.
func (s *Shard) reset() {
	s.sessions = make(map[memberKey]*memberSession)
	s.timers = make(map[string]*waitTimer)
	s.topics.forget()
	s.pause.holders = 0
	s.deliveries, s.checking = make(map[string]*delivery), make(map[string]bool)
}

// State is the shard's replicated state.
func (s *Shard) State() *consumergroup.State { return s.state }

// Lead is called when this node is elected.
func (s *Shard) Lead() {
	s.leads = true
	s.reset()
}

// StepDown is called when this node no longer leads.
func (s *Shard) StepDown() {
	s.leads = false
	s.dismissWaiters()
	s.ending.dismiss()
	s.fetching.dismiss()
	s.altering.dismiss()
	clear(s.deliveries)
	clear(s.changing)
}

// Apply applies a command. It returns the command's tag, the response to the request that caused
// the command, and the number of offsets that the command takes in the log.
func (s *Shard) Apply(data []byte) (tag command.Tag, answer func() *api.Response, count int32) {
	clock := s.state.Transactions().Clock()
	out := s.state.Apply(data)
	if s.state.Transactions().Clock() != clock && (!s.leads || !s.log.Serves()) {
		s.followClock()
	}
	switch {
	case !s.leads:
	case out.Decided != nil:
		s.traceMark("transaction decided")
	case out.Marker != nil:
		s.settle(&out)
	case out.Topics:
		s.topics.noteChange(out.Group, out.Due)
	}
	s.wake(out.Group)
	return out.Tag, func() *api.Response { return s.outcome(out) }, out.Count
}

// outcome converts a command's result to a response: an error, a member's assignment, or else an
// empty response, whose body the request's handler fills in.
func (s *Shard) outcome(out consumergroup.Outcome) *api.Response {
	switch {
	case out.Code != api.Code_OK:
		return &api.Response{Error: &api.Error{Code: out.Code, Message: out.Message}}
	case out.Response != nil:
		return out.Response
	case out.Member.ID != 0:
		return s.membership(out.Member)
	}
	return &api.Response{}
}

// Applied is called after a batch of commands was applied.
func (s *Shard) Applied() {
	if s.topics.urgent && s.log.Serves() {
		s.topics.urgent = false
		s.refreshTopics()
	}
}

// sessionTicks is the number of ticks between two checks of the members' sessions.
const sessionTicks = 5

// Tick is called regularly while this node leads.
func (s *Shard) Tick() {
	s.refreshTopics()
	s.checkWaits()
	s.expirePause()
	s.checkTransactions()
	s.followSettings()
	if s.ticks++; s.ticks%sessionTicks == 0 {
		s.checkSessions()
		s.retryTopics()
		s.checkChanges()
	}
}

// read answers a request from the state once a quorum has confirmed this node's leadership.
//
// It fails if the term has changed since the request arrived. An answer would renew the member's
// lease, but a new leader has not seen the request and could end the session during that lease.
func (s *Shard) read(answer func(*api.Response), response func() *api.Response) {
	s.afterBarrier(client{answer: answer}, func() { answer(response()) })
}

// afterBarrier calls then once a quorum has confirmed this node's leadership, or refuses the request.
func (s *Shard) afterBarrier(c client, then func()) {
	s.log.Barrier(func(e *api.Error) {
		if e != nil {
			c.refuse(e)
			return
		}
		then()
	})
}

// withMeta calls then if a check against the cluster's metadata passes. Before it refuses the request,
// it confirms that this node's metadata is up to date.
func (s *Shard) withMeta(c client, check func() *api.Error, then func()) {
	if check() == nil {
		then()
		return
	}
	s.cluster.ConfirmMeta(func(e *api.Error) {
		if e == nil {
			e = check()
		}
		if e == nil {
			e = s.log.Lost()
		}
		if e != nil {
			c.refuse(e)
			return
		}
		then()
	})
}

// client is the sender of a request, and the function that answers it.
type client struct {
	at     env.Endpoint
	answer func(*api.Response)
}

func (c client) refuse(e *api.Error) { c.answer(&api.Response{Error: e}) }

// onSuccess returns a client that passes a response without an error to a function before it answers.
func (c client) onSuccess(do func(*api.Response)) client {
	return client{c.at, func(r *api.Response) {
		if r.GetError() == nil {
			do(r)
		}
		c.answer(r)
	}}
}
