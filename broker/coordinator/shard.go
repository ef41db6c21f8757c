// Not a stable API:
// package coordinator leads the consumer groups of one shard, on the node that leads the shard. A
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
	log     Log
	cluster Cluster
	state   *consumergroup.State
	// maxCommand limits the size of a command, in bytes.
	maxCommand int

	leads    bool
	sessions map[memberKey]*memberSession
	ticks    int
	topics   topicNews
	// waiters and timers are kept by group, and only for groups that have one.
	waiters map[string][]waiter
	timers  map[string]*waitTimer
}

// New returns the coordinator of the groups in a state. maxCommand limits the size of a command, in
// bytes.
func New(state *consumergroup.State, log Log, cluster Cluster, maxCommand int) *Shard {
	s := &Shard{log: log, cluster: cluster, state: state, maxCommand: maxCommand, waiters: make(map[string][]waiter)}
	s.reset()
	return s
}

// reset clears the sessions and pending topic updates from this node's previous term as leader.
func (s *Shard) reset() {
	s.sessions = make(map[memberKey]*memberSession)
	s.timers = make(map[string]*waitTimer)
	s.topics.forget()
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
}

// Apply applies a command. It returns the command's tag, the response to the request that caused
// the command, and the number of offsets that the command takes in the log.
func (s *Shard) Apply(data []byte) (tag command.Tag, answer func() *api.Response, count int32) {
	out := s.state.Apply(data)
	if s.leads && out.Topics {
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
	if s.ticks++; s.ticks%sessionTicks == 0 {
		s.checkSessions()
		s.retryTopics()
	}
}

// read answers a request from the state once a quorum has confirmed this node's leadership.
//
// It fails if the term has changed since the request arrived. An answer would renew the member's
// lease, but a new leader has not seen the request and could end the session during that lease.
func (s *Shard) read(answer func(*api.Response), response func() *api.Response) {
	s.log.Barrier(func(e *api.Error) {
		if e != nil {
			answer(&api.Response{Error: e})
			return
		}
		answer(response())
	})
}

// client is the sender of a request, and the function that answers it.
type client struct {
	at     env.Endpoint
	answer func(*api.Response)
}

func (c client) refuse(e *api.Error) { c.answer(&api.Response{Error: e}) }
