package coordinator

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// waiter is a request whose command is applied, and whose answer waits for later commands: a join
// for the other members, or a sync for the leader. A member has one waiter at most.
type waiter struct {
	sender
	// result returns the answer, or nil if the state does not have it yet.
	result func(group string, member *api.KafkaMember) *api.Response
}

// proposeAndWait proposes a member's command, and answers the member as soon as the state can.
func (s *Shard) proposeAndWait(w waiter, encode func(command.Tag, api.Milliseconds) []byte) {
	s.touch(w.sender)
	s.proposeKafka(encode, func(r *api.Response) {
		if r.GetError() != nil {
			w.answer(r)
			return
		}
		s.overdue(w.group, s.state.Find(w.group, w.member)) // the command may have freed what was overdue
		s.touch(w.sender)
		s.noteWait(w.group)
		if r.GetBody() == nil {
			r = w.result(w.group, w.member)
		}
		if r != nil {
			w.answer(r)
			return
		}
		s.park(w)
	})
}

func (s *Shard) park(w waiter) {
	list := s.waiters[w.group]
	if i := slices.IndexFunc(list, func(old waiter) bool { return old.member.GetId() == w.member.GetId() }); i >= 0 {
		list[i].refuse(api.Errorf(api.Code_REBALANCE_IN_PROGRESS, "a newer request of member %q has replaced this one", w.member.GetId()))
		list = slices.Delete(list, i, i+1)
	}
	s.waiters[w.group] = append(list, w)
}

// wake answers the waiters of a group that need not wait any longer. It is called after every
// command, because the next one may begin another rebalance.
func (s *Shard) wake(group string) {
	left := slices.DeleteFunc(s.waiters[group], func(w waiter) bool {
		r := w.result(group, w.member)
		if r != nil {
			s.touch(w.sender)
			w.answer(r)
		}
		return r != nil
	})
	if len(left) == 0 {
		delete(s.waiters, group)
		return
	}
	s.waiters[group] = left
}

// dismissWaiters sends all waiters to the next leader. The rebalance goes on there.
func (s *Shard) dismissWaiters() {
	for _, group := range slices.Sorted(maps.Keys(s.waiters)) {
		for _, w := range s.waiters[group] {
			w.refuse(api.Errorf(api.Code_LEADERSHIP_LOST, "the coordinator of group %q changed during a rebalance; ask the new one", group))
		}
	}
	clear(s.waiters)
}

// waitTimer times one wait of a classic group, by the node's uptime.
type waitTimer struct {
	wait         consumergroup.Wait
	since, limit api.Milliseconds
	// proposed: the timeout is proposed and not applied yet.
	proposed bool
}

// noteWait starts, updates or stops the timer of a group, and returns it. It is nil if the group
// waits for nothing.
func (s *Shard) noteWait(group string) *waitTimer {
	wait, limit := s.state.Waiting(group)
	if limit == 0 {
		delete(s.timers, group)
		return nil
	}
	hurried := s.hurry != nil && s.state.Gathers(group)
	if hurried {
		limit /= eagerGathering
	}
	t := s.timers[group]
	if t == nil || t.wait != wait {
		t = &waitTimer{wait: wait, since: s.cluster.Uptime()}
		s.timers[group] = t
		if hurried {
			s.hurryWait(group, t)
		}
	}
	t.limit = limit
	return t
}

// eagerGathering is how many times shorter a new group gathers its members on an eager node. That is still enough
// for consumers that one program starts together. Without any wait, the first would get all partitions, and give some
// up only at its next heartbeat, seconds later.
const eagerGathering = 20

// hurryWait ends a short wait on time, which the next Tick would not.
func (s *Shard) hurryWait(group string, t *waitTimer) {
	s.hurry(func() (done bool) {
		if !s.leads || !s.log.Serves() || s.timers[group] != t {
			return true
		}
		s.checkWait(group)
		return false
	})
}

// checkWaits proposes to end the waits that have lasted too long.
func (s *Shard) checkWaits() {
	for _, group := range slices.Sorted(maps.Keys(s.timers)) {
		s.checkWait(group)
	}
}

func (s *Shard) checkWait(group string) {
	t := s.noteWait(group)
	if t == nil || t.proposed || s.cluster.Uptime()-t.since < t.limit {
		return
	}
	t.proposed = true
	s.proposeKafka(func(tag command.Tag, now api.Milliseconds) []byte {
		return consumergroup.EncodeTimeout(tag, now, group, t.wait)
	}, func(r *api.Response) {
		t.proposed = false
		if r.GetError() == nil {
			t.since = s.cluster.Uptime() // a group of absent static members waits again
		}
	})
}
