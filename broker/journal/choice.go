package journal

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
)

// choice decides how a node writes optional entries: those of a group that gathers too few bytes in a batch to be
// worth a sync on every disk. Through the journal they cost twice their bytes, and directly they cost requests.
// A disk does not tell its limits, so the node measures both ways.
//
// It uses the journal until that keeps the disk busy with bytes. Then it writes directly, unless that is clearly
// slower. A tie must go to direct writes: while the other replicas are the limit, this node gains nothing by
// them, and if each node went back for that reason, none would ever gain.
type choice struct {
	limits *limits.Node
	// direct is the present way.
	direct bool
	// rate and other are the bytes per second of the present way and of the other one, or 0 if unknown.
	rate, other int64
	// settled is false in the first period of a way. That period does not count, because segments get their copy
	// of the journal's entries later.
	settled bool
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

// retryPeriods is the number of periods after which a way is tried again that was immensely slower. One that lost
// narrowly is tried sooner. A try takes two periods, so tries cost less than 2 % of the rate.
const retryPeriods = 128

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
	if c.period.time < c.limits.ChoicePeriod {
		return false
	}
	ended := c.period
	c.period = period{}
	if !c.settled {
		c.settled = true
		return false
	}

	c.learn(ended)
	if c.prefersDirect(ended) == c.direct {
		return false
	}
	c.direct = !c.direct
	c.other = c.rate
	c.rate = 0
	c.settled = false
	return true
}

// learn updates the rates of both ways.
func (c *choice) learn(p period) {
	rate := max(int64(float64(p.bytes)*float64(env.Second)/float64(p.time)), 1)
	if c.rate == 0 {
		c.rate = rate
	}
	c.rate += (rate - c.rate) / 2

	// Loads and disks change. So the other way is rated a little higher each time, until it gets another try.
	if c.other != 0 && c.other < 2*c.rate {
		c.other += c.rate/retryPeriods + 1
	}
}

func (c *choice) prefersDirect(p period) bool {
	if c.direct {
		return keepsUp(c.rate, c.other)
	}

	// Batches follow each other at once, so each has the bytes that came during the one before. If they take four
	// times the disk's latency, the disk spends three quarters of its time on bytes.
	mean := p.time / env.Time(p.batches)
	limited := mean >= max(c.limits.SlowBatch, env.Time(c.limits.SlowBatchFactor)*c.quickest)
	untried := c.other == 0
	return limited && (untried || keepsUp(c.other, c.rate))
}

// keepsUp reports whether direct writes are not clearly slower than the journal.
func keepsUp(direct, journal int64) bool { return direct >= journal-journal/8 }
