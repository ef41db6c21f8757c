package plan

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/internal/faultkind"
)

// denseName is the name of the scenario whose plans last a few seconds, and repeat two kinds of faults all
// the time. Their clients are busy, so little of the run goes into heartbeats and waiting.
const denseName = "dense"

// denseSchedules returns a dense schedule for each kind of fault that a workload can meet. Each takes
// its faults from a swarm, so a new kind needs no further draw.
func denseSchedules(workload string) (all []schedule) {
	for _, kind := range Kinds {
		// A dense plan repeats its kind many times in a few seconds, but a cluster can take these kinds only once
		// in that time. Other schedules draw them.
		once := kind == Upgrade || kind == OldImage || kind == LostMajority || kind == LostVolume || kind == OldDisk
		// A dense plan is over after a few slow syncs.
		if !once && !kind.DelaysDisks() && WhyApart(workload, string(kind)) == "" {
			all = append(all, schedule{
				name: denseName, length: FullLength / 2, draw: (*generator).swarm, needs: kind,
				edit: func(g *generator) { g.condense(kind); g.diversifyClients() },
			})
		}
	}
	return all
}

// disturbances are the second kind of a dense plan. They can strike in any cluster. The first four
// stop no node, so the most work gets done under them.
var disturbances = []Kind{Elect, Elect, CrashClient, PauseClient, Crash, Crash, Crash, Kill, Pause, Shutdown, CrashAll, Isolate, CutOff, StallDisk, FailSync}

// condense turns a swarm into a dense plan. The workload's own acts stay, and come sooner.
func (g *generator) condense(theme Kind) {
	p, s := g.plan, g.seed.Split(denseName)
	drawn, before := p.Faults, p.Safety
	g.setLength(between(s, 2, 4) * 1_000)
	p.Faults = []Fault{}
	if p.Pipeline.Used() { // a pipeline would only wait for the upgrade
		p.Config.Older, p.Config.OlderLevel = false, 0
	}
	g.hurry(s)

	second := oneOf(s, disturbances...)
	if second == Isolate && p.Nodes == 1 {
		second = CutOff
	}
	p.Families.turnOn(second)
	p.Scenario = &Staged{Name: denseName, Kinds: []Kind{second}}
	g.disturbAllTheTime(s, second)

	var samples []Fault
	aims := oneOf[int64](s, 0, 1, 2, 4)
	for _, f := range drawn {
		f.At = f.At * p.Safety / before
		switch family := f.Kind.Family(); {
		case f.Kind == theme:
			samples = append(samples, f)
		case f.Kind == BadSector && f.Moment.Aimed(): // under a compaction pass
			g.schedule(f)
		case f.Kind == Upgrade && p.Config.Older:
			f.Length = f.Length * p.Safety / before
			g.schedule(f)
		case family == "topics" || family == "groups" || family == "membership" && p.Workload.Moves() && s.Chance(1, 3):
			g.schedule(f)
		case f.Moment == Beginning && second != PauseClient: // a pause could find its client down
			g.schedule(f)
		case f.Moment.Aimed() && second != Elect && (!second.HitsClient() || f.Moment == Sending) && s.Chance(aims, 4):
			aimed := g.sudden(s, []Kind{second})
			aimed.At, aimed.Moment, aimed.Event, aimed.Nth, aimed.Target = f.At, f.Moment, f.Event, f.Nth, f.Target
			aimed.Length = min(aimed.Length, 500)
			g.schedule(aimed)
		}
	}
	g.repeat(s, samples)
	g.addBackground()
	g.addWear()
}

// hurry makes the clients busy, the disks fast and the files small.
func (g *generator) hurry(s *prng.Stream) {
	p, c := g.plan, &g.plan.Config
	if p.Pipeline.Used() {
		p.Pipeline.Pace = int(s.Between(3, 8))
	} else {
		p.Workload.Ops = p.Workload.Ops * int(s.Between(3, 5)) / 2
	}
	c.DiskFactor, c.JournalFileBytes = 1, c.JournalFileBytes/4
	c.SegmentBytes = min(c.SegmentBytes, uint64(logBetween(s, 4*kibi, 16*kibi)))
	c.CheckpointBytes = min(c.CheckpointBytes, int(logBetween(s, 4*kibi, 16*kibi)))
}

// disturbAllTheTime adds faults of a kind, one after the other. The first comes before any other fault.
func (g *generator) disturbAllTheTime(s *prng.Stream, kind Kind) {
	p, pause := g.plan, logBetween(s, 256, 2_000)
	for at := between(s, 100, denseStart); at < p.Safety; at += between(s, pause/4, pause) {
		f := g.sudden(s, []Kind{kind})
		f.At, f.Delay, f.Length, f.Target = at, 0, min(f.Length, 1_200), g.target(s)
		if kind == Elect {
			f.Length, f.Target = 0, g.partition(s)
		}
		if kind == FailSync {
			f.Length = 1_000 // the node stops, and is down for so long
		}
		switch shards := g.coordinators(); {
		case kind.HitsClient():
			f.Target, f.Client = Target{}, int(s.Below(int64(len(p.Clients()))))
		case at <= denseStart:
		case (kind == Crash || kind == CrashAll) && s.Chance(1, 2):
			tearBatch(s, &f)
		case kind == FailSync && s.Chance(1, 2):
			f.Target, f.Moment, f.Event = Target{}, Calling, SegmentSync
		case len(shards) > 0 && s.Chance(1, 2):
			f.Target = oneOf(s, shards...)
			f.Target.Role = Leader
		case kind != Elect && s.Chance(1, 2):
			f.Moment, f.Delay = oneOf(s, Syncing, Proposing, Proposing, Asking), s.Below(500)
		}
		g.schedule(f)
		if slices.Contains([]Kind{Crash, Kill, Shutdown}, kind) && s.Chance(1, 2) {
			g.tearStart(s, at)
		}
		at += f.Length
	}
}

// denseStart is the time by which the clients of a dense plan are at work.
const denseStart = 600

// coordinators returns the shards of the plan's consumer groups.
func (g *generator) coordinators() (shards []Target) {
	if g.plan.Workload.Members > 0 {
		shards = append(shards, g.plan.Coordinator())
	}
	if g.plan.Kafka.Members > 0 {
		shards = append(shards, g.plan.KafkaCoordinator())
	}
	return shards
}

// repeat spreads copies of some samples, which are of one kind, over the plan.
func (g *generator) repeat(s *prng.Stream, samples []Fault) {
	if len(samples) == 0 {
		return
	}
	if slices.Contains([]Kind{Move, CancelMove, Leave, AddReplica, SetReplicas, Reassign, Rebalance}, samples[0].Kind) {
		g.schedule(Fault{Kind: Join})
	}
	if faultkind.Of(samples[0].Kind).Traits&faultkind.Damages != 0 {
		g.plan.Config.CheckpointBytes = 2 * kibi // damage needs synced segments
	}
	period := (g.plan.Safety - denseStart) / between(s, 3, 8)
	for at := Milliseconds(denseStart); at+period <= g.plan.Safety; at += period {
		f := oneOf(s, samples...)
		f.At, f.Length = at+between(s, 0, int64(period/2)), min(f.Length, between(s, 10, int64(period*3/2)))
		if f.Moment.Aimed() && s.Chance(1, 2) { // most events are rare
			f.Moment, f.Event, f.Nth, f.Delay = AtOnce, "", 0, 0
		}
		if f.Kind == RenewReplica && s.Chance(1, 2) {
			g.stallBefore(s, f)
		}
		if f.Kind == CancelMove {
			g.schedule(Fault{Kind: Move, At: at, Target: f.Target})
		}
		g.schedule(f)
	}
}

// turnOn turns on the family of a kind, if it has a switch.
func (f *Families) turnOn(k Kind) {
	switches := map[string]*bool{"process": &f.Process, "disk": &f.Disk, "network": &f.Network, "membership": &f.Membership, "load": &f.Load}
	if on := switches[k.Family()]; on != nil {
		*on = true
	}
}
