package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/internal/diskspeed"
)

// This file holds what a node knows of the speed of its own disk, and of the disks of its peers.

// diskSpeeds measures this node's disk, and keeps what other nodes report of theirs.
type diskSpeeds struct {
	*self
	files *files.Files
	meter diskspeed.Meter
	// running is the meter's clock. It leaves out pauses of the process, for which the disk is not to blame.
	running uptimeClock
	// own is the speed of this node's disk as of the last tick. told is the same, for the batches to other nodes.
	own  diskspeed.Speed
	told api.DiskSpeed
	// others has the latest report of each node whose release makes any.
	others map[api.NodeID]diskReport
	// slowSyncsAt and slowReadsAt are the last ticks at which any disk was known to have these, or 0.
	slowSyncsAt, slowReadsAt uint64
}

// diskReport is what another node has said of its disk, and the tick at which it did.
type diskReport struct {
	speed diskspeed.Speed
	tick  uint64
}

const (
	// reportTicks is how long a report of another node counts.
	reportTicks = 40
	// A step of the meter's clock is at most meterStepTicks long.
	meterStepTicks = 2
	// probeEvictBytes covers the file that a probe reads, in any unit in which a cache drops it.
	probeEvictBytes = 1 << 30
)

func newDiskSpeeds(me *self, disk *files.Files) *diskSpeeds {
	s := &diskSpeeds{
		self:    me,
		files:   disk,
		running: uptimeClock{maxStep: meterStepTicks * me.cfg.Tick},
		others:  make(map[api.NodeID]diskReport),
	}
	disk.OnLoad = s.readBegins
	return s
}

// of returns the speed of a node's disk. It is unknown if the node has not been heard lately, or if its
// release does not report it.
func (s *diskSpeeds) of(node api.NodeID) (speed diskspeed.Speed, known bool) {
	if node == s.identity.Node {
		return s.own, true
	}
	report, ok := s.others[node]
	if !ok || s.clock.ticks-report.tick > reportTicks {
		return diskspeed.Speed{}, false
	}
	return report.speed, true
}

// heard notes what a batch says of its sender's disk. told is nil if the sender's release says nothing.
func (s *diskSpeeds) heard(from api.NodeID, told *api.DiskSpeed) {
	if told == nil {
		delete(s.others, from)
		return
	}
	speed := diskspeed.Decode(told)
	s.others[from] = diskReport{speed: speed, tick: s.clock.ticks}
	s.noteSlowness(speed)
}

// watch is called once a tick.
func (s *diskSpeeds) watch() {
	now := s.now()
	s.own = s.meter.Speed(now, env.Time(s.stallTicks())*s.cfg.Tick)
	s.own.Encode(&s.told)
	s.noteSlowness(s.own)

	// While any disk is slow, an idle node tries its own. Otherwise it would look quick although it has
	// the same trouble, or slow although it has recovered.
	if s.isRecent(s.slowSyncsAt) && s.meter.NeedsSync(now) {
		s.journal.Probe()
	}
	if s.isRecent(s.slowReadsAt) && s.meter.NeedsRead(now) {
		s.files.Evict(bootstrap.IdentityFile, 0, probeEvictBytes)
		s.files.Load(bootstrap.IdentityFile, 0, 1, func([]byte, error) {}) // only its time matters
	}
}

// stallTicks is how long a call may take before the disk counts as stalled.
func (s *diskSpeeds) stallTicks() uint64 { return s.cfg.stretch(s.cfg.StallTicks) }

func (s *diskSpeeds) noteSlowness(speed diskspeed.Speed) {
	if speed.SlowSyncs() {
		s.slowSyncsAt = s.clock.ticks
	}
	if speed.SlowReads() {
		s.slowReadsAt = s.clock.ticks
	}
}

func (s *diskSpeeds) isRecent(tick uint64) bool { return tick != 0 && s.clock.ticks-tick <= tickEvery }

// journalFlushed is called after each Flush of the journal.
func (s *diskSpeeds) journalFlushed() {
	batch, awaited := s.journal.Oldest()
	s.meter.Journal(s.now(), batch, awaited)
}

func (s *diskSpeeds) readBegins(t env.Ticket) {
	// A start reads whole files of the journal, and many at once.
	if s.serving {
		s.meter.BeginRead(s.now(), t)
	}
}

func (s *diskSpeeds) readEnded(t env.Ticket) { s.meter.EndRead(s.now(), t) }

func (s *diskSpeeds) now() env.Time {
	s.running.advance(s.clock.source.Now())
	return s.running.sum
}
