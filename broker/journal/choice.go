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
	// direct is the present way, and age counts its periods that have ended.
	direct bool
	age    int
	// rate is the bytes per second of the present way. journalRate is what the journal had when it was left.
	rate, journalRate int64
	// pause is how many periods the journal keeps although it is the limit, because direct writes have lost.
	pause int
	// quickest is the time of the quickest batch so far, which stands for the disk's latency.
	quickest env.Time
	period   period
}

// period sums up the batches since the last decision that had mostly optional entries.
type period struct {
	bytes, batches int64
	time           env.Time
}

// batchLoad counts the bytes of a batch's entries.
type batchLoad struct{ all, optional int }

const (
	// minBatches is the least number of batches in a period of direct writes.
	minBatches = 6
	// Direct writes have lost if they fall behind within trialPeriods. If they do so later, the load has fallen.
	trialPeriods = 4
	// Loads and disks change, so the other way gets a try now and then: the journal after
	// retryPeriods, and direct writes after at most maxPause. Their try costs more, if the disk has few requests.
	retryPeriods = 128
	maxPause     = 512
)

// batchEnded takes the time of a batch, and reports whether the way has changed.
func (c *choice) batchEnded(load batchLoad, took env.Time) (changed bool) {
	if c.quickest == 0 || took < c.quickest {
		c.quickest = took
	}
	if 2*load.optional <= load.all {
		return false // such a batch says little about either way
	}

	c.period.bytes += int64(load.all)
	c.period.batches++
	c.period.time += took
	if !c.isComplete(c.period) {
		return false
	}
	ended := c.period
	c.period = period{}
	return c.periodEnded(ended)
}

// isComplete reports whether a period is long enough. Segments get their copy of the journal's entries later, when
// enough has gathered. So the journal looks too quick for some bytes, and direct writes too slow for some batches.
func (c *choice) isComplete(p period) bool {
	if c.direct {
		return p.time >= c.limits.ChoicePeriod && p.batches >= minBatches
	}
	return p.time >= c.limits.ChoicePeriod && p.bytes >= int64(c.limits.ChoiceBytes)
}

// periodEnded decides on the way, and reports whether it has changed.
func (c *choice) periodEnded(p period) (changed bool) {
	c.age++
	rate := p.bytes * int64(env.Second/env.Microsecond) / max(int64(p.time/env.Microsecond), 1)
	switch c.age {
	case 1:
		return false // the first period still shows the effects of the other way
	case 2:
		c.rate = rate
	default:
		c.rate = (c.rate + rate) / 2
	}

	keepsUp := c.rate >= c.journalRate-c.journalRate/8
	switch {
	case !c.direct && c.age > c.pause && c.isLimit(p):
		c.journalRate = c.rate
	case !c.direct, keepsUp && c.age < retryPeriods:
		return false
	case c.age <= trialPeriods:
		// The pause begins short, because a disturbance may be the reason.
		c.pause = min(max(2*c.pause, trialPeriods), maxPause)
	default:
		c.pause = 0
	}
	c.direct = !c.direct
	c.age = 0
	return true
}

// isLimit reports whether the disk's rate has limited a period of the journal. Batches follow each other at once,
// so each has the bytes that came during the one before. If they take four times the disk's latency, the disk
// spends three quarters of its time on bytes.
func (c *choice) isLimit(p period) bool {
	mean := p.time / env.Time(p.batches)
	return mean >= max(c.limits.SlowBatch, env.Time(c.limits.SlowBatchFactor)*c.quickest)
}
