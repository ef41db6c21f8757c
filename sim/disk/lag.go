package disk

import (
	"math"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
)

// Lag is a time that a disk adds to each of its calls, as shared storage does when it is throttled.
type Lag struct {
	// Syncs is added to each sync, and Reads to each load and listing. A call takes up to a tenth less.
	Syncs, Reads env.Time
	// Until is when the lag ends, also for the calls that are under way.
	Until env.Time
}

// Forever is the Until of a Lag that never ends.
const Forever env.Time = math.MaxInt64

// lagging is the lags of a disk.
type lagging struct {
	lags []Lag
	// laggingTill is when the last of the delayed calls ends.
	laggingTill env.Time
}

// Delay adds a lag. Where lags overlap, the longest counts.
func (d *Disk) Delay(l Lag) { d.lags = append(d.lags, l) }

// Lag returns the lags that are in force, as one without an Until.
func (d *Disk) Lag() (all Lag) {
	for _, l := range d.lags {
		if d.agenda.Now() < l.Until {
			all.Syncs = max(all.Syncs, l.Syncs)
			all.Reads = max(all.Reads, l.Reads)
		}
	}
	return all
}

// Lagging reports whether a delayed call is under way. Only then can a process notice the lag.
func (d *Disk) Lagging() bool { return d.agenda.Now() < d.laggingTill }

// lagOf returns what the lags add to the latest operation. part selects the time for its kind.
func (d *Disk) lagOf(part func(Lag) env.Time) (longest env.Time) {
	now := d.agenda.Now()
	for _, l := range d.lags {
		full := part(l)
		less := env.Time(prng.Scale(prng.Hash(d.seed, d.operations, drawLag), int64(full/10)+1))
		longest = max(longest, min(full-less, l.Until-now))
	}
	d.laggingTill = max(d.laggingTill, now+longest)
	return longest
}
