package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
)

// nodeClock is time as the node sees it: ticks, timers, and how long the node has been up.
type nodeClock struct {
	source env.Clock
	// tick is the time between two ticks. nextTick is when the next one is due.
	tick, nextTick env.Time
	// ticks counts the ticks so far.
	ticks  uint64
	upFor  uptimeClock
	timers timers.Queue
}

func newNodeClock(source env.Clock, tick env.Time) *nodeClock {
	now := source.Now()
	return &nodeClock{source: source, tick: tick, nextTick: now + tick, upFor: uptimeClock{at: now}}
}

// wake calls onTick if a tick is due, and then runs the timers that are due. A timer that is added
// by another timer waits for the next wake, even if it is due. After a pause, the node gets only
// one of the ticks that it missed. If it got all at once, a follower might call an election before
// it reads the messages of its leader.
func (c *nodeClock) wake(onTick func()) {
	now := c.source.Now()
	c.upFor.advance(now)
	if now >= c.nextTick {
		c.nextTick = now + c.tick
		c.ticks++
		onTick()
	}
	for range c.timers.Len() {
		t := c.timers.PopDue(now)
		if t == nil {
			return
		}
		t.Do()
	}
}

// setWakeTime asks to be woken when the next tick or timer is due.
func (c *nodeClock) setWakeTime() { c.source.WakeAt(min(c.nextTick, c.timers.Next())) }

// callAfter runs a function when the given time has passed, during a Wake.
func (c *nodeClock) callAfter(wait env.Time, do func()) { c.timers.Call(c.source.Now()+wait, do) }

// Start implements fetch.Timers.
func (c *nodeClock) Start(t *timers.Timer, wait env.Time) { c.timers.Set(t, c.source.Now()+wait) }

// Stop implements fetch.Timers.
func (c *nodeClock) Stop(t *timers.Timer) { c.timers.Stop(t) }

// now is the time of the wall clock. The node writes it into log entries.
func (c *nodeClock) now() api.Milliseconds { return api.Milliseconds(c.source.Wall()) }

// uptime is how long the node has been up. A pause of the process counts as at most maxStep.
func (c *nodeClock) uptime() api.Milliseconds {
	return api.Milliseconds(c.upFor.until(c.source.Now()) / env.Millisecond)
}

// uptimeClock measures how long the node has been up. It adds up the intervals between readings of
// the monotonic clock, each capped at maxStep. Without the cap, a clock that stood still and then
// leapt ahead would make recent events seem old.
type uptimeClock struct {
	sum, at env.Time
}

// maxStep caps the uptime that is added between two readings of the clock. The node reads the clock
// at every tick, so the cap applies only after the process was paused.
const maxStep = env.Second

func (u *uptimeClock) advance(now env.Time) { u.sum, u.at = u.until(now), now }

func (u *uptimeClock) until(now env.Time) env.Time { return u.sum + min(now-u.at, maxStep) }
