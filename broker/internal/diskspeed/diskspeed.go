// Package diskspeed measures how long a node's disk takes for a sync and for a read, and compares the
// disks of nodes. It makes no call of the disk itself, and reads no clock.
package diskspeed

import (
	"math"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// Speed is how a disk has worked lately. The zero value is a quick disk.
type Speed struct {
	// Sync is how long a batch of the journal takes to become durable, and Read how long a read takes. Each
	// is the second longest of the last few times, or the very last if that is longer. So an outlier counts
	// only until the next call returns.
	Sync, Read env.Time
	// SyncWait and ReadWait are the ages of the oldest such calls that have not returned, or 0.
	SyncWait, ReadWait env.Time
	// Stalled: one of these ages has reached the node's stall limit.
	Stalled bool
}

const (
	// noticeable is the least difference between two disks that is worth a change of leader.
	noticeable = 50 * env.Millisecond
	// clearFactor is how many times slower a clearly worse disk is. Equal disks differ by up to half of
	// that, because a batch takes one flush of the device or two.
	clearFactor = 4
	// A read counts for 1/readDiscount of its time. Reads are large, so they take longer than syncs on any
	// busy disk. And the readers would follow the leader to its successor.
	readDiscount = 4
)

// SyncTime is how long the next sync will probably take.
func (s Speed) SyncTime() env.Time { return max(s.Sync, s.SyncWait) }

// ReadTime is how long the next read will probably take.
func (s Speed) ReadTime() env.Time { return max(s.Read, s.ReadWait) }

// SlowSyncs reports whether syncs are so slow that those of another disk can be clearly better.
func (s Speed) SlowSyncs() bool { return s.SyncTime() >= noticeable }

// SlowReads is the same for reads.
func (s Speed) SlowReads() bool { return s.ReadTime()/readDiscount >= noticeable }

// Slow reports whether another disk can be clearly better.
func (s Speed) Slow() bool { return s.SlowSyncs() || s.SlowReads() }

// Beats reports whether this disk is clearly better than another one.
func (s Speed) Beats(other Speed) bool { return other.delay() >= clearFactor*s.delay()+noticeable }

// Trails reports whether this disk is worse than another one by half of what Beats asks for. The gap between
// the two keeps leadership from going back and forth.
func (s Speed) Trails(other Speed) bool { return 2*s.delay() >= clearFactor*other.delay()+noticeable }

// delay is the figure by which disks are compared.
func (s Speed) delay() env.Time { return max(s.SyncTime(), s.ReadTime()/readDiscount) }

// Encode writes the speed into a message, in whole milliseconds.
func (s Speed) Encode(m *api.DiskSpeed) {
	m.SyncMs = toMilliseconds(s.Sync)
	m.ReadMs = toMilliseconds(s.Read)
	m.SyncWaitMs = toMilliseconds(s.SyncWait)
	m.ReadWaitMs = toMilliseconds(s.ReadWait)
	m.Stalled = s.Stalled
}

// Decode returns the speed in a message.
func Decode(m *api.DiskSpeed) Speed {
	return Speed{
		Sync:     env.Time(m.GetSyncMs()) * env.Millisecond,
		Read:     env.Time(m.GetReadMs()) * env.Millisecond,
		SyncWait: env.Time(m.GetSyncWaitMs()) * env.Millisecond,
		ReadWait: env.Time(m.GetReadWaitMs()) * env.Millisecond,
		Stalled:  m.GetStalled(),
	}
}

func toMilliseconds(t env.Time) uint32 { return uint32(min(t/env.Millisecond, math.MaxUint32)) }

// WithoutQueue returns the speed if no call has been at the machine for more than a given time. The rest of a
// read's wait was spent in the node's own queue, for example behind the syncs of thousands of checkpoints.
func (s Speed) WithoutQueue(longest, stallLimit env.Time) Speed {
	s.ReadWait = min(s.ReadWait, longest)
	s.Stalled = max(s.SyncWait, s.ReadWait) >= stallLimit
	return s
}
