package plan

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/prng"
)

// The names of the scenarios with slow disks.
const (
	allSlowName = "slow-disks"
	oneSlowName = "one-slow-disk"
)

var (
	allSlow = schedule{name: allSlowName, length: shortLength, draw: (*generator).slowAllDisks, edit: (*generator).fitToAllSlow}
	oneSlow = schedule{name: oneSlowName, length: shortLength, draw: (*generator).slowOneDisk, edit: (*generator).fitFaultsToSlowDisks}
	// slowSwarm is a swarm that is sure to have slow disks.
	slowSwarm = schedule{length: shortLength, draw: (*generator).swarm, edit: (*generator).addDelays}
)

// slowStart is the time by which the leaders of a new cluster are balanced and have settled.
const slowStart Milliseconds = 3_000

// slowAllDisks makes all disks equally slow. For a while nothing else happens, so no leader may change. Then a
// leader dies, and stays down for longer than a failover may take with all the bad luck that it is allowed, or for 50 s.
func (g *generator) slowAllDisks() {
	g.stageSlowly(allSlowName, func(s *prng.Stream) Milliseconds {
		// Most syncs outlast an election timeout, but are short enough that the whole bound fits into the outage.
		delay, kinds := between(s, 800, 950), []Kind{SlowSyncs}
		if s.Chance(1, 3) {
			delay = between(s, 1, int64(slowestDisk))
			kinds = oneOf(s, kinds, []Kind{SlowSyncs, SlowReads})
		}
		kill := Fault{Kind: Kill, At: slowStart + 3_000 + 4*delay, Length: min(8_000+34*delay, 50_000), Target: script{g}.anyLeader(s)}
		end := kill.At + kill.Length
		slow := Fault{At: slowStart, Length: end - slowStart, Strength: int64(delay), All: true}
		for _, slow.Kind = range kinds {
			g.plan.Faults = append(g.plan.Faults, slow)
		}
		g.plan.Faults = append(g.plan.Faults, kill)
		return end
	})
}

// slowOneDisk makes the disk of a leader clearly slower than the others, or lets it hang, for longer than its node may
// go on leading.
func (g *generator) slowOneDisk() {
	g.stageSlowly(oneSlowName, func(s *prng.Stream) Milliseconds {
		f := Fault{Kind: SlowSyncs, At: slowStart, Length: 25_000, Strength: logBetween(s, 250, 4_000), Target: script{g}.anyLeader(s)}
		if s.Chance(1, 2) {
			f.Kind = SlowReads
			f.Strength = logBetween(s, 1_000, 30_000)
		}
		g.plan.Faults = append(g.plan.Faults, f)
		return f.At + f.Length
	})
}

// stageSlowly plays a scenario, which returns when it ends. However long that is, the clients get the operations of
// a short plan, because slow disks let few through.
func (g *generator) stageSlowly(name string, play func(*prng.Stream) Milliseconds) {
	p := g.plan
	p.Families = Families{Process: true, Disk: true}
	g.drawConfig()
	first := len(p.Faults)
	length := play(g.seed.Split("scenario "+name)) + quiet
	p.Scenario = &Staged{Name: name, Kinds: kindsOf(p.Faults[first:])}
	g.setLength(length)
	g.addWorkloadActs()
	p.Workload.Ops = p.Workload.Ops * int(shortLength) / int(min(length, FullLength))
}

// fitToAllSlow lets most of these plans take a sync for a stall. On a real file system, a batch of the journal may need
// several of the device's flushes, and so passes that threshold even with its default.
func (g *generator) fitToAllSlow() {
	g.fitFaultsToSlowDisks()
	p := g.plan
	if g.seed.Split("early stalls").Chance(7, 8) {
		halfASync := int64(p.DiskDelay()) / 2 / p.Config.TickMillis
		p.Thresholds = p.Thresholds.with(stallTicks, max(halfASync, fewestStallTicks))
	}
}

// fitFaultsToSlowDisks drops the faults that the clients of a workload bring along, because the scenarios are
// judged only while nothing else is wrong.
func (g *generator) fitFaultsToSlowDisks() {
	p := g.plan
	p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return f.Kind.Troubles() && !slices.Contains(p.Scenario.Kinds, f.Kind) })
}
