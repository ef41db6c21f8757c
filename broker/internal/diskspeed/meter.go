package diskspeed

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
)

// Meter times the calls of one disk. The zero value is ready for use.
type Meter struct {
	syncs, reads history
	// batch is the journal's oldest batch that is not synced yet. If syncing is set, a caller has waited
	// for that batch since syncBegan.
	batch     uint64
	syncing   bool
	syncBegan env.Time
	// reading has the reads that have not returned, oldest first.
	reading []read
}

type read struct {
	ticket env.Ticket
	began  env.Time
}

// Journal notes the journal's oldest batch that is not synced yet, and whether a caller waits for it.
func (m *Meter) Journal(now env.Time, batch uint64, awaited bool) {
	next := batch != m.batch
	if m.syncing && next {
		m.syncs.add(m.syncBegan, now)
	}
	if next || !m.syncing {
		m.syncBegan = now
	}
	m.batch = batch
	m.syncing = awaited
}

// BeginRead notes that the disk has been asked for a read.
func (m *Meter) BeginRead(now env.Time, t env.Ticket) {
	m.reading = append(m.reading, read{ticket: t, began: now})
}

// EndRead notes that a read has returned. It ignores a read whose beginning was not noted.
func (m *Meter) EndRead(now env.Time, t env.Ticket) {
	at := slices.IndexFunc(m.reading, func(r read) bool { return r.ticket == t })
	if at < 0 {
		return
	}
	m.reads.add(m.reading[at].began, now)
	m.reading = slices.Delete(m.reading, at, at+1)
}

// Speed returns the disk's speed. A call that has not returned after stallLimit makes the disk stalled.
func (m *Meter) Speed(now, stallLimit env.Time) Speed {
	s := Speed{Sync: m.syncs.recent(), Read: m.reads.recent()}
	if m.syncing {
		s.SyncWait = now - m.syncBegan
	}
	if len(m.reading) > 0 {
		s.ReadWait = now - m.reading[0].began
	}
	s.Stalled = max(s.SyncWait, s.ReadWait) >= stallLimit
	return s
}

// NeedsSync reports whether the journal has been idle for so long that only a probe tells its speed. If a
// decision is urgent, any idle moment is too long.
func (m *Meter) NeedsSync(now env.Time, urgent bool) bool {
	return !m.syncing && (urgent || m.syncs.isOld(now))
}

// NeedsRead is the same for reads.
func (m *Meter) NeedsRead(now env.Time, urgent bool) bool {
	return len(m.reading) == 0 && (urgent || m.reads.isOld(now))
}

const (
	// samples is the number of calls that a history keeps.
	samples = 8
	// A history is old after idleFactor times the length of a call, within these limits. So probes take
	// a small share of a slow disk's time, and soon show that a disk has recovered.
	idleFactor = 8
	leastIdle  = 200 * env.Millisecond
	mostIdle   = 4 * env.Second
)

// history has the times that the last calls of one kind took.
type history struct {
	// took has the latest call first.
	took [samples]env.Time
	// ended is when the latest call returned.
	ended env.Time
}

func (h *history) add(began, ended env.Time) {
	copy(h.took[1:], h.took[:])
	h.took[0] = ended - began
	h.ended = ended
}

func (h *history) recent() env.Time { return max(h.took[0], h.secondLongest()) }

func (h *history) secondLongest() env.Time {
	sorted := h.took
	slices.Sort(sorted[:])
	return sorted[samples-2]
}

func (h *history) isOld(now env.Time) bool {
	// While the latest call and the earlier ones disagree, the shorter time counts. So the next probe soon
	// tells an outlier from a change.
	usual := min(h.took[0], h.secondLongest())
	return now-h.ended >= min(max(idleFactor*usual, leastIdle), mostIdle)
}
