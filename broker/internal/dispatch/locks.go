package dispatch

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/share"
	"github.com/reprise-mq/reprise/broker/timers"
)

// startLock is called when a member is answered. If locks ran from the decision, a slow disk would use up
// the deliveries of records that nobody has seen.
func (p *Partition) startLock(lock *share.Lock, duration api.Milliseconds) {
	lock.Delivered, lock.Until = true, p.dispatcher.Clock.Now()+env.Time(duration)*env.Millisecond
	p.expiry = min(p.expiry, lock.Until)
}

// expire ends the locks whose time is up.
func (p *Partition) expire() {
	now := p.dispatcher.Clock.Now()
	if now < p.expiry {
		return
	}
	p.expiry = timers.Never
	expired := func(r *share.Run) bool {
		if r.Lock.Until > now {
			p.expiry = min(p.expiry, r.Lock.Until)
		}
		return r.Lock.Until != 0 && r.Lock.Until <= now
	}
	for _, s := range p.draft.All() {
		if p.endLocks(s.Group, share.Expire, expired) {
			p.log.TraceMark("share lock expired")
		}
	}
}

func (p *Partition) drop(client env.Endpoint) {
	for _, q := range p.queues {
		for _, w := range slices.Clone(q.waiters) {
			if w.client == client {
				w.leave()
			}
		}
	}
	if p.draft != nil {
		for _, s := range p.draft.All() {
			p.endLocks(s.Group, share.Release, func(r *share.Run) bool { return r.Lock.Client == client })
		}
	}
}

// endLocks takes back some of a group's held records, and reports whether there were any. A delivery that
// was not sent is undone.
func (p *Partition) endLocks(group string, action share.Action, ends func(*share.Run) bool) bool {
	s, _ := p.draft.Get(group)
	var steps []share.Step
	for i := range s.Runs {
		if r := &s.Runs[i]; r.Lock != nil && ends(r) {
			step := share.Step{From: r.From, To: r.To, Action: action}
			if !r.Lock.Delivered {
				step.Action = share.Undo
			}
			r.Lock.Ended, steps = true, append(steps, step)
		}
	}
	if steps != nil {
		p.decide(&share.Change{Group: group, Steps: steps})
	}
	return steps != nil
}

func hasLocks(s share.Share) bool {
	return slices.ContainsFunc(s.Runs, func(r share.Run) bool { return r.Member != "" })
}
