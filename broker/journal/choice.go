package journal

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
)

// choice decides how a node writes optional entries: those of a group that gathers too few bytes in a batch to be
// worth a sync on every disk. Through the journal they cost twice their bytes, and directly they cost requests.
// A disk does not tell its limits, so the node measures both ways, period by period.
//
// It uses the journal until that keeps the disk busy with bytes. Then it writes directly, for as long as that is
// not clearly slower. A tie must go to direct writes: while the other replicas are the limit, this node gains
// nothing by them, and if each node went back for that reason, none would ever gain.
type choice struct {
	limits *limits.Node
	// direct is the present way since changedAt, and age counts its periods that have ended.
	direct    bool
	changedAt env.Time
	age       int
	// period is the one under way. recent is a moving average of the earlier ones, but for the first.
	period, recent period
	// journal is what recent was when the node began to write directly.
	journal period
	// After direct writes have lost, they pause until retryAt.
	pause, retryAt env.Time
	// quickest is the time of the quickest batch so far, which stands for the disk's latency.
	quickest env.Time
}

// period sums up consecutive batches that had mostly optional entries.
type period struct {
	bytes, batches int64
	time           env.Time
}

// rate is in bytes per millisecond.
func (p period) rate() int64 { return p.bytes * int64(env.Millisecond) / max(int64(p.time), 1) }

func (p period) batchTime() env.Time { return p.time / env.Time(max(p.batches, 1)) }

// batchLoad counts the bytes of a batch's entries, and the groups that write directly.
type batchLoad struct{ all, optional, holders int }

func (l batchLoad) isMostlyOptional() bool { return 2*l.optional > l.all }

const (
	// minBatches is the least number of batches in a period of direct writes.
	minBatches = 6
	// Loads and disks change, so the journal is measured again after retryPeriods times Limits.ChoicePeriod.
	retryPeriods = 128
	// Direct writes that have lost pause from minPause to maxPause times Limits.ChoicePeriod. The pause begins
	// short, because a disturbance may be the reason. It doubles each time that they lose within trialPeriods.
	minPause     = 4
	maxPause     = 512
	trialPeriods = 8
	// maxLinger is long enough for a client in the same region to answer an acknowledgement.
	maxLinger = 15 * env.Millisecond
)

// linger returns how long the next batch should wait after this one. The acknowledgements of a batch make clients
// send more. If the next batch began at once, it would just miss that, and each group would be synced twice as often.
func (c *choice) linger(load batchLoad, took env.Time) env.Time {
	if !c.direct || !load.isMostlyOptional() || load.holders < 2 {
		return 0
	}
	return min(took/5, maxLinger)
}

// batchEnded takes the times of a batch, and reports whether the way has changed.
func (c *choice) batchEnded(load batchLoad, began, now env.Time) (changed bool) {
	took := now - began
	if c.quickest == 0 || took < c.quickest {
		c.quickest = took
	}
	if c.direct && now-c.changedAt >= retryPeriods*c.limits.ChoicePeriod {
		c.change(now)
		return true
	}
	if !load.isMostlyOptional() {
		return false // such a batch says little about either way
	}

	c.period.bytes += int64(load.all)
	c.period.batches++
	c.period.time += took
	if !c.periodIsComplete() {
		return false
	}
	c.endPeriod()
	if c.age == 1 || !c.decide(now) {
		return false
	}
	c.change(now)
	return true
}

func (c *choice) change(now env.Time) {
	c.direct = !c.direct
	c.changedAt = now
	c.age = 0
	c.period = period{}
	c.recent = period{}
}

// periodIsComplete reports whether the period is long enough. Segments get their copy of the journal's entries
// later, when enough has gathered. So after a change, the journal looks too quick for some bytes, and direct writes
// look too slow for some batches. The first period of a way takes that effect, and does not count.
func (c *choice) periodIsComplete() bool {
	p := c.period
	if c.direct {
		return p.time >= c.limits.ChoicePeriod && p.batches >= minBatches
	}
	return p.time >= c.limits.ChoicePeriod && p.bytes >= int64(c.limits.ChoiceBytes)
}

func (c *choice) endPeriod() {
	c.age++
	if c.age > 1 {
		c.recent.bytes += c.period.bytes - c.recent.bytes/4
		c.recent.batches += c.period.batches - c.recent.batches/4
		c.recent.time += c.period.time - c.recent.time/4
	}
	c.period = period{}
}

// decide reports whether the way should change.
func (c *choice) decide(now env.Time) bool {
	if !c.direct {
		c.journal = c.recent
		return now >= c.retryAt && c.isLimit()
	}

	// A lower load also lowers the rate, but it makes the batches quicker.
	hasLost := 4*c.recent.rate() < 3*c.journal.rate() && c.recent.batchTime() > c.journal.batchTime()
	if !hasLost {
		return c.recent.batchTime() < c.limits.SlowBatch // the disk is no limit any more
	}
	if c.age > trialPeriods {
		c.pause = 0
	}
	c.pause = min(max(2*c.pause, minPause*c.limits.ChoicePeriod), maxPause*c.limits.ChoicePeriod)
	c.retryAt = now + c.pause
	return true
}

// isLimit reports whether the disk's rate limits the journal. Batches follow each other at once, so each has the
// bytes that came during the one before. If they take four times the disk's latency, the disk spends three quarters
// of its time on bytes.
func (c *choice) isLimit() bool {
	return c.recent.batchTime() >= max(c.limits.SlowBatch, env.Time(c.limits.SlowBatchFactor)*c.quickest)
}
