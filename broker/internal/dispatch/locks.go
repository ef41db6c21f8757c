package dispatch

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/share"
	"github.com/reprise-mq/reprise/broker/timers"
)

// startLock is called when a member is answered. If locks ran from the decision, a slow disk would use up
// the deliveries of records that nobody has seen.
func (p *Partition) startLock(group string, lock *share.Lock, duration api.Milliseconds) {
	lock.Delivered = true
	lock.Until = p.lockEnd(duration)
	p.watchLocks(lock.Client, group, lock.Until)
}

func (p *Partition) lockEnd(duration api.Milliseconds) env.Time {
	return p.dispatcher.Clock.Now() + env.Time(duration)*env.Millisecond
}

// watchLocks notes that a client has locks in a share, and has them checked at a time or earlier.
func (p *Partition) watchLocks(client env.Endpoint, group string, at env.Time) {
	t := p.holders[client][group]
	switch {
	case t == nil:
		t = &timers.Timer{Do: func() { p.checkLocks(client, group) }}
		p.holders.put(client, group, t)
	case t.Time() <= at:
		return
	}
	p.expiries.Set(t, at)
}

// expire ends the locks whose time is up.
func (p *Partition) expire() {
	now := p.dispatcher.Clock.Now()
	for t := p.expiries.PopDue(now); t != nil && !p.closed; t = p.expiries.PopDue(now) {
		t.Do()
	}
}

// checkLocks ends a share's locks whose time is up, and goes on watching those that a client has left.
func (p *Partition) checkLocks(client env.Endpoint, group string) {
	now := p.dispatcher.Clock.Now()
	p.holders.remove(client, group)
	expired := func(r *share.Run) bool {
		return r.Lock.Until != 0 && r.Lock.Until <= now
	}
	if p.endLocks(group, share.Expire, expired) {
		p.log.TraceMark("share lock expired")
	}
	s, _ := p.draft.Get(group)
	for _, r := range s.Runs {
		if r.Lock != nil && r.Lock.Client == client {
			p.watchLocks(client, group, max(r.Lock.Until, now+1)) // a lock that has not begun waits for the next tick
		}
	}
}

// release ends the locks of a client that is gone.
func (p *Partition) release(client env.Endpoint) {
	if p.closed || p.holders[client] == nil {
		return
	}
	for _, group := range slices.Sorted(maps.Keys(p.holders[client])) {
		p.expiries.Stop(p.holders[client][group])
		p.endLocks(group, share.Release, func(r *share.Run) bool { return r.Lock.Client == client })
	}
	delete(p.holders, client)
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
