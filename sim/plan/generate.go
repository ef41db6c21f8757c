package plan

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/workloads"
)

// Units of a network profile.
const (
	microsecond = netsim.Time(1_000)
	millisecond = 1_000 * microsecond
)

// hour in milliseconds.
const hour = 3_600_000

// kibi is 1024 bytes.
const kibi = 1024

// ReserveBytes is the reserve of free space on a node's disk; see broker.Config. It must be more
// than a node writes between two ticks, even while the node catches up.
const ReserveBytes = 1024 * kibi

// ScrubBytes is how much a node reads in a tick to look for damage; see broker.Config. The logs are
// small, so a small value is enough. The value grows with the number of partitions, because the
// scrub reads one log after another and must cover all within Plan.Liveness. The shards of consumer
// groups count as partitions. An overload has no scrub, because its judge counts what nodes load.
func (p *Plan) ScrubBytes() int {
	if p.Overload.Used() {
		return 0
	}
	partitions := p.Workload.Partitions + len(p.Pipeline.Steps)*p.Pipeline.Width()
	if p.Workload.Members > 0 || p.Kafka.Members > 0 || p.Pipeline.Used() {
		partitions += GroupShards
	}
	partitions += len(p.Kafka.Shares) * workloads.Standard.Partitions // their entries lengthen the logs
	if p.Registry.Used() {
		partitions += workloads.Standard.Partitions // compaction writes its records again and again
	}
	return 8 * kibi * max(1, partitions/workloads.Standard.Partitions)
}

// generator makes the plan of one seed. Each kind of fault has its own random numbers, so a new
// kind does not change the times and targets of the others.
type generator struct {
	plan *Plan
	seed *prng.Stream
	// needsProcessFaults turns Families.Process on, whatever the seed draws.
	needsProcessFaults bool
	// shards is the number of shards in a plan with a pipeline.
	shards int64
	// span is the length to which times are scaled. It is Plan.Safety, once that is known.
	span Milliseconds
	// burst is a time at which all clients are busy, or 0.
	burst Milliseconds
	// wave is the period at which all clients are busy, or 0 for an even pace.
	wave Milliseconds
}

// newGenerator starts the plan of a seed, without faults and operations.
func newGenerator(seed uint64) *generator {
	g := &generator{seed: prng.New(seed).Split("plan")}
	g.plan = &Plan{
		Format: Format, Seed: seed, Nodes: 3,
		Safety: FullLength, Liveness: 30_000,
		Workload: workloads.Standard,
		Faults:   []Fault{},
	}
	return g
}

// drawFaults draws the settings of the cluster, and then the faults of all families that are on.
func (g *generator) drawFaults() {
	g.drawConfig()
	g.drawShape()
	g.addColdPartitions(5)
	g.addProcessFaults()
	g.addUpgrades()
	g.addDiskFaults()
	g.addNetworkFaults()
	g.addMembershipFaults()
	g.addTurnover()
	g.addClockFaults()
	g.addLoadFaults()
	g.addInnerFaults()
	g.addTools()
	g.addAddressFaults()
	g.addScenarios()
	g.addCoordinatorFaults()
	g.addCommands()
	g.addRenewals()
	g.addPairs()
	g.addAimedFaults()
	script{g}.addOutage()
	if g.plan.Pipeline.Used() {
		g.thinFaults()
	}
	g.addPipelineFaults()
	g.addTopicChanges()
	g.addIntakeChanges()
	g.addSettings()
	g.addRacks()
	g.addQuotas()
	g.fitFaultsToShape()
}

// finish fits the faults into the plan's length, sorts and numbers them, and adds the operations.
func (g *generator) finish() {
	p, w := g.plan, &g.plan.Workload
	p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return f.At >= p.Safety })
	slices.SortStableFunc(p.Faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
	for i := range p.Faults {
		f := &p.Faults[i]
		f.Number, f.Length = i, min(f.Length, p.Safety-f.At)
		if f.Kind == AddPartitions {
			w.Added += int(f.Strength)
		}
	}
	if len(p.Thresholds) == 0 {
		p.Thresholds = nil // as in a plan that was read from a file
	}
	w.Ops, w.Length = p.Scale(w.Ops), histories.Time(p.Safety)*histories.Time(millisecond)
	p.Operations = workloads.Generate(p.Seed, *w)
}

// drawFamilies turns each family of faults on or off. In one seed of eight all are off, except a
// family that the workload needs.
func (g *generator) drawFamilies() {
	s := g.seed.Split("families")
	f := &g.plan.Families
	f.Membership, f.Process = g.plan.Workload.Moves(), g.needsProcessFaults
	if s.Chance(1, 8) {
		return
	}
	f.Process, f.Network = s.Chance(2, 3) || f.Process, s.Chance(2, 3)
	f.Disk, f.Membership = s.Chance(1, 2), s.Chance(1, 2) || f.Membership
	f.Clock = g.seed.Split("clock family").Chance(1, 2)
	f.Load = g.seed.Split("load family").Chance(1, 2)
	g.plan.Blackout = f.Process && s.Chance(1, 2)
	f.Disk = f.Disk || g.plan.Pipeline.Compacts() && f.Process && s.Chance(1, 2)
}

// drawConfig draws the settings of the cluster and its machines. Files are small, so that a run
// fills and reuses many of them.
func (g *generator) drawConfig() {
	s := g.seed.Split("config")
	if s.Chance(1, 4) {
		g.plan.Nodes = 5
	}
	c := Config{
		SegmentBytes:     uint64(s.Between(1, 4) * 16 * kibi),
		JournalFileBytes: s.Between(2, 4) * 128 * kibi,
		JournalFiles:     4,
		CheckpointBytes:  int(s.Between(1, 4) * 24 * kibi),
		CopyBytes:        int(s.Between(1, 16) * kibi),
		TickMillis:       50,
		LateIn:           s.Below(5),
		LateMicros:       s.Between(50, 2000),
		DiskFactor:       s.Between(1, 4),
		Network: netsim.Profile{
			Latency: netsim.Time(s.Between(50, 500)) * microsecond,
			Jitter:  netsim.Time(s.Between(20, 1000)) * microsecond,
		},
	}
	if g.plan.Families.Network {
		c.Network.Tail, c.Network.TailLimit = s.Below(5000), netsim.Time(s.Between(5, 50))*millisecond
		c.Network.Loss, c.Network.Duplicate = s.Below(5000), s.Below(5000)
		c.Network.Reorder, c.Network.ReorderLimit = s.Below(10_000), netsim.Time(s.Between(1, 40))*millisecond
		c.Network.Damage = s.Below(500)
		c.Network.Break, c.Network.HalfOpen = s.Below(500), s.Below(300_000)
		c.Network.HalfOpenLimit = netsim.Time(s.Between(100, 2000)) * millisecond
	}
	c.Mixed = g.seed.Split("mixed").Chance(1, 2)
	c.HoldCommits = g.seed.Split("hold commits").Chance(3, 4)
	if memory := g.seed.Split("memory"); memory.Chance(1, 3) {
		c.MemoryBytes = int(memory.Between(1, 8) * 32 * kibi)
	}
	// Records and buffers are a hundred times smaller than in production, and so are the lowest rates.
	c.WorkRate = logBetween(g.seed.Split("work rate"), 4, 1024) * kibi * kibi
	g.plan.Config = c
}

// maybeAddFaults adds faults of the given kind in three of five seeds. Their number is random,
// from low to high in a plan of FullLength.
func (g *generator) maybeAddFaults(kind Kind, low, high int64, each func(*prng.Stream, *Fault)) {
	s := g.seed.Split(string(kind))
	if s.Chance(3, 5) {
		g.addFaults(s, kind, s.Between(low, high), each)
	}
}

// quiet is the margin in which no fault starts, at each end of the fault phase (Plan.Safety).
// addFaults leaves twice this margin at the end.
const quiet Milliseconds = 1_000

func (g *generator) addFaults(s *prng.Stream, kind Kind, count int64, each func(*prng.Stream, *Fault)) {
	for range g.faultCount(count) {
		f := Fault{Kind: kind, At: Milliseconds(s.Between(int64(quiet), int64(g.plan.Safety-2*quiet)))}
		each(s, &f)
		f.Length = min(f.Length, g.plan.Safety-f.At)
		g.plan.Faults = append(g.plan.Faults, f)
	}
}

func between(s *prng.Stream, low, high int64) Milliseconds { return Milliseconds(s.Between(low, high)) }

// drawCrash draws the effects of a power failure.
func drawCrash(s *prng.Stream, f *Fault) {
	f.Tear = 50
	switch s.Below(4) {
	case 0:
		f.Lose = 100
	case 1:
		f.Mix = 100
	case 2:
		f.Lose, f.Mix = 33, 34
	default:
		f.Lose = s.Below(101)
		f.Mix = s.Below(101 - f.Lose)
	}
	f.Length = between(s, 50, 5_000)
}

// tearBatch aims a power failure between the write of a long batch, or of a segment, and the end of its sync.
func tearBatch(s *prng.Stream, f *Fault) {
	f.Target, f.Moment, f.Event, f.Nth, f.Delay = Target{}, Calling, oneOf(s, LongWrite, LongWrite, SegmentSync), int(s.Between(1, 3)), s.Below(150)
	f.Lose, f.Mix, f.Tear = 0, 100, 100
}

func (g *generator) addProcessFaults() {
	if !g.plan.Families.Process {
		return
	}
	// Leaders lose power and unsynced data while they replicate. These crashes are always added:
	// without them, a run with process faults would be judged inconclusive rather than passed.
	s := g.seed.Split("leaders")
	g.addFaults(s, Crash, s.Between(5, 8), func(s *prng.Stream, f *Fault) {
		drawCrash(s, f)
		f.Target, f.Moment, f.Delay = g.partition(s), Proposing, s.Below(400)
		f.Target.Role = Leader
		f.Lose, f.Mix = max(f.Lose, 60), min(f.Mix, 40)
		f.Length = max(f.Length, 1_500)
	})
	// Pause leaders for long enough that another is elected. They wake up believing that they still
	// lead.
	s = g.seed.Split("sleeping leaders")
	g.addFaults(s, Pause, s.Between(1, 3), func(s *prng.Stream, f *Fault) {
		f.Target, f.Length = g.partition(s), between(s, 900, 2_600)
		f.Target.Role = Leader
	})
	g.maybeAddFaults(Crash, 1, 6, func(s *prng.Stream, f *Fault) {
		drawCrash(s, f)
		f.Target = g.target(s)
		if s.Chance(1, 2) {
			f.Moment, f.Delay = Syncing, s.Below(1000)
		} else if s.Chance(1, 2) {
			tearBatch(s, f)
		}
	})
	g.maybeAddFaults(CrashAll, 1, 3, drawCrash)
	g.maybeAddFaults(Kill, 1, 4, func(s *prng.Stream, f *Fault) {
		f.Target, f.Length = g.target(s), between(s, 10, 3_000)
		if s.Chance(1, 2) {
			f.Moment, f.Delay = Syncing, s.Below(1000)
		}
	})
	g.maybeAddFaults(Pause, 1, 4, func(s *prng.Stream, f *Fault) {
		f.Target, f.Length = g.target(s), between(s, 100, 6_000)
	})
	g.maybeAddFaults(SlowNode, 1, 2, func(s *prng.Stream, f *Fault) {
		f.Target, f.Length, f.Strength = g.target(s), between(s, 500, 8_000), s.Between(1, 30)
	})
	g.maybeAddFaults(Shutdown, 1, 3, func(s *prng.Stream, f *Fault) {
		f.Target, f.Length = g.target(s), between(s, 1_000, 5_000)
	})
	g.maybeAddFaults(CrashLoop, 1, 2, func(s *prng.Stream, f *Fault) {
		drawCrash(s, f)
		f.Target, f.Length, f.Strength = g.target(s), between(s, 1_500, 6_000), s.Between(2, 4)
	})
	g.maybeAddFaults(RollingRestart, 1, 1, func(s *prng.Stream, f *Fault) {
		f.Length = between(s, 6_000, 12_000)
	})
	g.maybeAddFaults(CrashClient, 1, 3, func(s *prng.Stream, f *Fault) {
		f.Client, f.Length = g.client(s), between(s, 10, 2_000)
	})
	g.maybeAddFaults(PauseClient, 1, 3, func(s *prng.Stream, f *Fault) {
		f.Client, f.Length = g.client(s), between(s, 500, 12_000)
	})
}

func (g *generator) addDiskFaults() {
	if !g.plan.Families.Disk {
		return
	}
	g.maybeAddFaults(SlowDisk, 1, 3, func(s *prng.Stream, f *Fault) {
		f.Target, f.Length, f.Strength = g.target(s), between(s, 500, 10_000), s.Between(3, 60)
	})
	g.maybeAddFaults(StallDisk, 1, 3, func(s *prng.Stream, f *Fault) {
		f.Target, f.Length = g.target(s), between(s, 200, 7_000)
	})
	g.maybeAddFaults(FullDisk, 1, 3, func(s *prng.Stream, f *Fault) {
		f.Target, f.Length = g.target(s), between(s, 1_000, 10_000)
		// The disk has no space at all, too little for new files, or enough for a while.
		f.Strength = s.Below([]int64{4, ReserveBytes / kibi, 2 * ReserveBytes / kibi}[s.Below(3)])
	})
	g.addSegmentDamage()
	g.addStaleReads()
	g.addLostNode()
	g.addWriteErrors()
}

// damagedNode returns the index, from 0, of the only node whose segments may be damaged.
func (g *generator) damagedNode() int64 { return g.seed.Split("rot").Below(int64(g.plan.Nodes)) }

// addSegmentDamage damages the segments of only one node. Each partition keeps two undamaged
// replicas of three, so the damage can be repaired.
func (g *generator) addSegmentDamage() {
	victim := Target{Node: int(g.damagedNode()) + 1}
	for _, kind := range []Kind{BitFlip, BadSector} {
		g.maybeAddFaults(kind, 1, 4, func(s *prng.Stream, f *Fault) {
			f.Target, f.Strength = victim, s.Between(1, 3)
		})
	}
	g.maybeAddFaults(Misdirect, 1, 3, func(_ *prng.Stream, f *Fault) { f.Target = victim })
	cuts := g.seed.Split("cuts between entries")
	g.maybeAddFaults(LostSegment, 1, 2, func(s *prng.Stream, f *Fault) {
		f.Target, f.Length, f.Strength = victim, between(s, 10, 5_000), s.Between(1, 3)
		f.BetweenEntries = cuts.Chance(1, 2)
	})
}

func (g *generator) addStaleReads() {
	g.maybeAddFaults(StaleRead, 1, 3, func(s *prng.Stream, f *Fault) {
		f.Target, f.Strength = g.target(s), s.Between(1, 5)
		// Sometimes restart the node too, so that the stale reads happen during its recovery.
		if g.plan.Families.Process && s.Chance(1, 2) {
			f.Target, f.Strength = Target{Node: int(s.Between(1, int64(g.plan.Nodes)))}, s.Between(1, 2)
			g.schedule(Fault{Kind: Kill, At: f.At + 1, Length: between(s, 10, 1_000), Target: f.Target})
		}
	})
}

// addLostNode makes the node with the damaged segments lose its disk or its journal, too. A cluster
// can afford to lose one node.
func (g *generator) addLostNode() {
	victim := Target{Node: int(g.damagedNode()) + 1}
	s := g.seed.Split("lost node")
	g.addFaults(s, []Kind{g.lostDisk(), JournalRot, LostJournal}[s.Below(3)], 1, func(s *prng.Stream, f *Fault) {
		f.Target, f.Length = victim, between(s, 0, 5_000)
		switch f.Kind {
		case LostJournal:
			f.Strength = s.Between(1, 2)
		case SecondCluster:
			f.Inward = s.Chance(1, 2)
		}
		// The removed node may be started again by mistake.
		g.schedule(Fault{Kind: OldImage, At: min(f.At+f.Length+g.betweenScaled(s, 4_000, 20_000), g.plan.Safety-quiet)})
	})
}

func (g *generator) addWriteErrors() {
	for _, kind := range []Kind{FailWrite, FailSync} {
		g.maybeAddFaults(kind, 1, 2, func(s *prng.Stream, f *Fault) {
			f.Target, f.Length = g.target(s), between(s, 500, 4_000)
		})
	}
}

func (g *generator) addNetworkFaults() {
	if !g.plan.Families.Network {
		return
	}
	cut := func(s *prng.Stream, f *Fault) {
		f.Target, f.Length = g.target(s), between(s, 200, 6_000)
		f.Inward, f.Strength = s.Chance(1, 2), s.Between(2, 12)
	}
	s := g.seed.Split("isolated leaders")
	g.addFaults(s, Isolate, s.Between(1, 3), func(s *prng.Stream, f *Fault) {
		cut(s, f)
		f.Target = g.partition(s)
		f.Target.Role = Leader
		f.Length = max(f.Length, 2_000)
	})
	for _, kind := range []Kind{CutOff, OneWay, CutPair, Flap, CutClients} {
		g.maybeAddFaults(kind, 1, 3, cut)
	}
	g.maybeAddFaults(Bridge, 1, 2, func(s *prng.Stream, f *Fault) {
		cut(s, f)
		f.OneWay = s.Chance(1, 3)
	})
	if s := g.seed.Split(string(Ring)); g.plan.Nodes > 3 { // in a ring of 3, all are neighbours
		g.addFaults(s, Ring, s.Between(1, 3), func(s *prng.Stream, f *Fault) {
			cut(s, f)
			f.OneWay = s.Chance(1, 3)
		})
	}
	g.maybeAddFaults(Weather, 1, 3, func(s *prng.Stream, f *Fault) {
		f.Length, f.Target = between(s, 1_000, 10_000), Target{Node: 1}
		f.Worse = weather(s)
	})
}

// weather draws temporary network conditions for all links.
func weather(s *prng.Stream) netsim.Profile {
	p := netsim.Profile{ReorderLimit: netsim.Time(s.Between(1, 100)) * millisecond}
	for _, part := range []func(){
		func() { p.Loss = s.Between(10_000, 200_000) },
		func() { p.Duplicate = s.Between(10_000, 300_000) },
		func() { p.Reorder = s.Between(10_000, 300_000) },
		func() { p.Latency = netsim.Time(s.Between(1, 60)) * millisecond },
		func() { p.Jitter = netsim.Time(s.Between(1, 60)) * millisecond },
		func() { p.BytesPerSecond = s.Between(200_000, 3_000_000) },
		func() { p.Damage = s.Between(1_000, 50_000) },
		func() { p.Break = s.Between(1_000, 30_000) },
	} {
		if s.Chance(1, 3) {
			part()
		}
	}
	return p
}

func (g *generator) addMembershipFaults() {
	if !g.plan.Families.Membership {
		return
	}
	joined := g.seed.Split("first join")
	early := joined.Chance(3, 4)
	if early {
		g.addFaults(joined, Join, 1, func(s *prng.Stream, f *Fault) { f.At = g.betweenScaled(s, 1_000, 10_000) })
	}
	if early || g.plan.Nodes > 3 {
		s := g.seed.Split("moves")
		g.addFaults(s, Move, s.Between(1, 4), func(s *prng.Stream, f *Fault) {
			f.Target, f.At = g.partition(s), g.betweenScaled(s, 5_000, 50_000)
		})
	}
	if s := g.seed.Split("leave"); early && s.Chance(1, 2) {
		g.addFaults(s, Leave, 1, func(s *prng.Stream, f *Fault) {
			f.Target, f.At = Target{Node: int(s.Between(1, int64(g.plan.Nodes)+1))}, g.betweenScaled(s, 12_000, 50_000)
		})
	}
	g.maybeAddFaults(Elect, 1, 5, func(s *prng.Stream, f *Fault) { f.Target, f.Strength = g.partition(s), s.Below(4)/3 })
	g.maybeAddFaults(BounceLeader, 4, 16, func(s *prng.Stream, f *Fault) {
		f.Target, f.Length = g.partition(s), Milliseconds(logBetween(s, 2, 1_000))
	})
	g.maybeAddFaults(Demote, 1, 3, func(s *prng.Stream, f *Fault) {
		f.Target, f.Length, f.Strength = g.target(s), between(s, 100, 15_000), s.Below(2)
	})
	g.maybeAddFaults(Permit, 1, 4, func(s *prng.Stream, f *Fault) { f.Strength = s.Below(50) })
}

func (g *generator) addClockFaults() {
	if !g.plan.Families.Clock {
		return
	}
	g.maybeAddFaults(Drift, 1, 3, func(s *prng.Stream, f *Fault) {
		f.Target, f.Length, f.Strength = g.target(s), between(s, 2_000, 20_000), s.Between(900, 1_100)
	})
	g.maybeAddFaults(Freeze, 1, 3, func(s *prng.Stream, f *Fault) {
		f.Target, f.Length = g.target(s), between(s, 100, 4_000)
	})
	g.maybeAddFaults(WallJump, 1, 3, func(s *prng.Stream, f *Fault) {
		f.Target, f.Length, f.Strength = g.target(s), between(s, 500, 10_000), s.Between(1, hour*[]int64{2, 48}[s.Below(2)])
		f.Inward = s.Chance(1, 2)
	})
	g.maybeAddFaults(ClientClock, 1, 2, func(s *prng.Stream, f *Fault) {
		f.Client, f.Length, f.Strength = g.client(s), between(s, 2_000, 20_000), s.Between(800, 1_200)
	})
}

func (g *generator) addLoadFaults() {
	if !g.plan.Families.Load {
		return
	}
	g.maybeAddFaults(Malformed, 1, 4, func(s *prng.Stream, f *Fault) {
		f.Target, f.Strength = g.target(s), s.Between(100, 250)
	})
	g.maybeAddFaults(RogueProducer, 1, 3, func(s *prng.Stream, f *Fault) {
		f.Target, f.Length, f.Strength = g.sharedPartition(s), between(s, 5_000, 40_000), s.Between(20, 80)
		if g.plan.Families.Clock && s.Chance(1, 2) {
			g.skipDays(s, min(f.At+f.Length/2, g.plan.Safety-quiet), f.Target)
		}
	})
}
