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
	// shortOfCPU is Options.ShortOfCPU.
	shortOfCPU func() bool
	// direct is the present way. busy is the time of all its batches, and age counts its periods that have ended.
	direct bool
	busy   env.Time
	age    int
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
	bytes, batches, portions int64
	time                     env.Time
}

// rate is in bytes per millisecond.
func (p period) rate() int64 { return p.bytes * int64(env.Millisecond) / max(int64(p.time), 1) }

func (p period) batchTime() env.Time { return p.time / env.Time(max(p.batches, 1)) }

// portionTime is what the optional entries of one group add to a batch.
func (p period) portionTime() env.Time { return p.time / env.Time(max(p.portions, 1)) }

// batchLoad describes the entries of a batch.
type batchLoad struct {
	// all and optional are in bytes.
	all, optional int
	// portions counts the groups that have optional entries, and holders those that write directly.
	portions, holders int
}

func (l batchLoad) isMostlyOptional() bool { return 2*l.optional > l.all }

const (
	// minBatches is the least number of batches in a period of direct writes.
	minBatches = 6
	// Loads and disks change, so the journal is measured again after retryPeriods times Limits.ChoicePeriod. Idle
	// time does not count, or each burst after a pause would begin with that measurement.
	retryPeriods = 512
	// Direct writes that have lost pause from minPause to maxPause times Limits.ChoicePeriod. The pause begins
	// short, because a disturbance may be the reason. It doubles each time that they lose within trialPeriods.
	minPause     = 4
	maxPause     = 512
	trialPeriods = 8
	// A sync costs CPU and requests on any disk. It pays only for a portion that takes the journal more than
	// Limits.SlowBatch/slowPortions.
	slowPortions = 10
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
	c.busy += took
	if c.direct && c.busy >= retryPeriods*c.limits.ChoicePeriod {
		c.change()
		return true
	}
	if !load.isMostlyOptional() {
		return false // such a batch says little about either way
	}

	c.period.bytes += int64(load.all)
	c.period.batches++
	c.period.portions += int64(load.portions)
	c.period.time += took
	if !c.periodIsComplete() {
		return false
	}
	c.endPeriod()
	if c.age == 1 || !c.decide(now) {
		return false
	}
	c.change()
	return true
}

func (c *choice) change() {
	c.direct = !c.direct
	c.busy = 0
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
		c.recent.portions += c.period.portions - c.recent.portions/4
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

	if !c.hasLost() {
		return c.recent.batchTime() < c.limits.SlowBatch // the disk is no limit any more
	}
	if c.age > trialPeriods {
		c.pause = 0
	}
	c.pause = min(max(2*c.pause, minPause*c.limits.ChoicePeriod), maxPause*c.limits.ChoicePeriod)
	c.retryAt = now + c.pause
	return true
}

// hasLost reports whether direct writes are worse than the journal was. They may have a quarter less of its rate. But
// in the first periods, the longer their batches take, the higher their rate must be, up to a quarter more.
func (c *choice) hasLost() bool {
	timePercent := int64(100 * c.recent.batchTime() / max(c.journal.batchTime(), 1))
	if timePercent <= 100 {
		return false // a lower load also lowers the rate, but it makes the batches quicker
	}
	neededPercent := int64(75)
	if c.age <= trialPeriods { // later, longer batches may just mean another load
		neededPercent = min(timePercent*3/4, 125)
	}
	return 100*c.recent.rate() < neededPercent*c.journal.rate()
}

// isLimit reports whether the disk's rate limits the journal. Batches follow each other at once, so each has the
// bytes that came during the one before. If they take four times the disk's latency, the disk spends three quarters
// of its time on bytes.
func (c *choice) isLimit() bool {
	if c.shortOfCPU != nil && c.shortOfCPU() {
		return false // the batches wait for a core, and direct writes would need still more CPU
	}
	slow := max(c.limits.SlowBatch, env.Time(c.limits.SlowBatchFactor)*c.quickest)
	return c.recent.batchTime() >= slow && c.recent.portionTime() >= c.limits.SlowBatch/slowPortions
}
