package broker

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/internal/diskspeed"
)

// This file holds what a node knows of the speed of its own disk, and of the disks of its peers. It also
// derives from that how long a raft group's majority needs for a sync.

// diskSpeeds measures this node's disk, and keeps what other nodes report of theirs.
type diskSpeeds struct {
	*self
	files *files.Files
	// askOldest is World.OldestCall, which may be nil.
	askOldest func() DiskCall
	// hangWait is diskReporter.hangWait if the journal has a disk of its own, and otherwise nil.
	hangWait func() env.Time
	// greetAll sends every other node a batch.
	greetAll func()
	meter    diskspeed.Meter
	// running is the meter's clock. It leaves out pauses of the process, for which the disk is not to blame.
	running uptimeClock
	// own is the speed of this node's disk as of the last tick. told is the same, for the batches to other nodes.
	own  diskspeed.Speed
	told api.DiskSpeed
	// peers has the nodes that have ever reported, ascending by id.
	peers []peerDisk
	// slowSyncsAt and slowReadsAt are the last ticks at which any disk was known to have these, or 0.
	slowSyncsAt, slowReadsAt uint64
}

// peerDisk is what a node knows of the disk of another one.
type peerDisk struct {
	node api.NodeID
	// speed is the node's last report, which came at the tick heardAt.
	speed   diskspeed.Speed
	heardAt uint64
	// better rises in each tick in which the disk beats that of this node, and falls in each other one.
	// worse does the same for the ticks in which it trails.
	better, worse int
}

const (
	// While a disk is slow, all nodes send each other a batch every compareEvery ticks. So a node that has sent
	// none for presentTicks is missing, and its disk is no help.
	compareEvery = 4
	presentTicks = 14
	// maxSyncTicks limits the time of a sync from which timeouts are computed, so that they end although
	// disks hang.
	maxSyncTicks = 100
	// A step of the meter's clock is at most meterStepTicks long.
	meterStepTicks = 2
	// probeEvictBytes covers the file that a probe reads, in any unit in which a cache drops it.
	probeEvictBytes = 1 << 30
)

func newDiskSpeeds(me *self, disk *files.Files, askOldest func() DiskCall) *diskSpeeds {
	s := &diskSpeeds{
		self:      me,
		files:     disk,
		askOldest: askOldest,
		running:   uptimeClock{maxStep: meterStepTicks * me.cfg.Tick},
	}
	disk.OnLoad = s.readBegins
	return s
}

// present returns the speed of a node's disk. It is unknown if the node has not been heard lately, or if its
// release does not report it.
func (s *diskSpeeds) present(node api.NodeID) (speed diskspeed.Speed, known bool) {
	if node == s.identity.Node {
		return s.own, true
	}
	at, there := s.place(node)
	if !there || s.clock.ticks-s.peers[at].heardAt > presentTicks {
		return diskspeed.Speed{}, false
	}
	return s.peers[at].speed, true
}

// isBetter reports whether a node's disk has beaten that of this node for so long that no outlier is the reason.
func (s *diskSpeeds) isBetter(node api.NodeID) bool { return s.peer(node).better >= s.proofTicks() }

// anyBetter reports whether isBetter is true of any node.
func (s *diskSpeeds) anyBetter() bool {
	return slices.ContainsFunc(s.peers, func(p peerDisk) bool { return p.better >= s.proofTicks() })
}

// isWorse reports whether a node's disk trails that of this node, or has lately done so.
func (s *diskSpeeds) isWorse(node api.NodeID) bool { return s.peer(node).worse > 0 }

// syncHangs reports whether a sync of this node has stalled, and does not merely take as long as the earlier ones.
func (s *diskSpeeds) syncHangs() bool { return s.own.SyncWait >= max(s.stallLimit(), 2*s.own.Sync) }

// hangs reports the same of a sync or a read.
func (s *diskSpeeds) hangs() bool {
	return s.syncHangs() || s.own.ReadWait >= max(s.stallLimit(), 2*s.own.Read)
}

// anySlow reports whether this node knows of a slow disk.
func (s *diskSpeeds) anySlow() bool { return s.isRecent(s.slowSyncsAt) || s.isRecent(s.slowReadsAt) }

func (s *diskSpeeds) peer(node api.NodeID) peerDisk {
	at, there := s.place(node)
	if !there {
		return peerDisk{}
	}
	return s.peers[at]
}

func (s *diskSpeeds) place(node api.NodeID) (at int, there bool) {
	return slices.BinarySearchFunc(s.peers, node, func(p peerDisk, id api.NodeID) int { return cmp.Compare(p.node, id) })
}

// heard notes what a batch says of its sender's disk. told is nil if the batch says nothing.
func (s *diskSpeeds) heard(from api.NodeID, told *api.DiskSpeed) {
	if told == nil {
		return
	}
	at, there := s.place(from)
	if !there {
		s.peers = slices.Insert(s.peers, at, peerDisk{node: from})
	}
	p := &s.peers[at]
	p.speed = diskspeed.Decode(told)
	p.heardAt = s.clock.ticks
	s.noteSlowness(p.speed)
}

// watch is called once a tick.
func (s *diskSpeeds) watch() {
	now := s.now()
	s.own = s.meter.Speed(now, s.stallLimit())
	if s.askOldest != nil && s.own.ReadWait > 0 {
		s.own = s.own.WithoutQueue(s.askOldest().Wait, s.stallLimit())
	}
	// The journal's syncs do not show that another disk hangs, but writes would soon wait for its checkpoints.
	if s.hangWait != nil && s.hangWait() > s.own.SyncWait {
		s.own.SyncWait = s.hangWait()
		s.own.Stalled = true
	}
	s.own.Encode(&s.told)
	s.noteSlowness(s.own)
	urgent := s.compare()
	if s.anySlow() && s.clock.ticks%compareEvery == 0 {
		s.greetAll()
	}

	// While any disk is slow, an idle node tries its own. Otherwise it would look quick although it has
	// the same trouble, or slow although it has recovered.
	if s.isRecent(s.slowSyncsAt) && s.meter.NeedsSync(now, urgent && s.own.SlowSyncs()) {
		s.journal.Probe()
	}
	if s.isRecent(s.slowReadsAt) && s.meter.NeedsRead(now, urgent && s.own.SlowReads()) {
		s.files.Evict(bootstrap.IdentityFile, 0, probeEvictBytes)
		s.files.Load(bootstrap.IdentityFile, 0, 1, func([]byte, error) {}) // only its time matters
	}
}

// compare updates better and worse of all peers. It reports whether one of them is about to count as better.
func (s *diskSpeeds) compare() (undecided bool) {
	count := func(n int, rises bool, most int) int {
		if rises {
			return min(n+1, most)
		}
		return max(n-1, 0)
	}
	for i := range s.peers {
		p := &s.peers[i]
		speed, known := s.present(p.node)
		beats := known && speed.Beats(s.own)
		p.better = count(p.better, beats, s.proofTicks())
		p.worse = count(p.worse, known && speed.Trails(s.own), s.cfg.BalanceTicks)
		undecided = undecided || beats && p.better < s.proofTicks()
	}
	return undecided
}

// stallTicks is how long a call may take before the disk counts as stalled. stallLimit is the same as a time.
func (s *diskSpeeds) stallTicks() uint64   { return s.cfg.stretch(s.cfg.StallTicks) }
func (s *diskSpeeds) stallLimit() env.Time { return env.Time(s.stallTicks()) * s.cfg.Tick }

// proofTicks is how long another disk must be better. It is longer than any one call that does not stall.
func (s *diskSpeeds) proofTicks() int { return int(max(s.stallTicks()*3/2, 1)) }

// ticksOf converts the time of a disk's call for use in a timeout.
func (s *diskSpeeds) ticksOf(t env.Time) int { return int(min(t/s.cfg.Tick, maxSyncTicks)) }

func (s *diskSpeeds) noteSlowness(speed diskspeed.Speed) {
	if speed.SlowSyncs() {
		s.slowSyncsAt = s.clock.ticks
	}
	if speed.SlowReads() {
		s.slowReadsAt = s.clock.ticks
	}
}

func (s *diskSpeeds) isRecent(tick uint64) bool {
	return tick != 0 && s.clock.ticks-tick <= presentTicks
}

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

// majoritySync returns the time of a sync on the quickest majority of a group's voters, by what speedOf knows of
// their disks. If it knows no majority, the slowest disk that it knows stands in for the missing ones.
func (g *group) majoritySync(speedOf func(api.NodeID) (diskspeed.Speed, bool)) (sync env.Time) {
	conf, _ := g.replica.Conf()
	// A joint configuration needs a majority in both halves.
	for _, half := range [][]uint64{conf.GetVoters(), conf.GetVotersOutgoing()} {
		var times []env.Time
		for _, id := range half {
			node, _ := g.host.directory.nodeOf(g.id, api.ReplicaID(id))
			if speed, known := speedOf(node); known {
				times = append(times, speed.SyncTime())
			}
		}
		if len(times) > 0 {
			slices.Sort(times)
			sync = max(sync, times[min(len(half)/2, len(times)-1)])
		}
	}
	return sync
}

// syncTicks implements replica.Config.SyncTicks.
func (g *group) syncTicks() int {
	s := g.host.speeds
	if !s.anySlow() || g.replica == nil {
		return 0
	}
	return s.ticksOf(g.majoritySync(s.present))
}

// stepTicks returns how long a majority of the group's voters may need to make something durable.
func (g *group) stepTicks() uint64 {
	if g.replica == nil {
		return 0
	}
	return uint64(g.replica.StepTicks())
}

// electionSyncTicks returns how much longer an election may take on slow disks: first the candidate syncs its
// vote, and then the voters sync theirs.
func (g *group) electionSyncTicks() uint64 { return 2 * g.stepTicks() }
