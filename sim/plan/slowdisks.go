package plan

import "fmt"

// Kinds of faults that delay the calls of disks. They hit the target, or with Fault.All every node. They
// end after Length, or with Fault.Lasting never.
const (
	// SlowSyncs: each sync takes up to Strength milliseconds longer.
	SlowSyncs Kind = "slow-syncs"
	// SlowReads: each read takes up to Strength milliseconds longer.
	SlowReads Kind = "slow-reads"
)

// slowestDisk is the longest delay with which a disk still works, so that bounds on time grow with it. A
// slower disk hangs.
const slowestDisk Milliseconds = 2_000

// DelaysDisks reports whether the kind is SlowSyncs or SlowReads.
func (k Kind) DelaysDisks() bool { return k == SlowSyncs || k == SlowReads }

// DiskDelay returns the longest delay that a fault of the plan adds to the calls of a disk. A disk that hangs
// counts as the slowest one that works, which takes 2 s.
func (p *Plan) DiskDelay() (longest Milliseconds) {
	for i := range p.Faults {
		if f := &p.Faults[i]; f.Kind.DelaysDisks() {
			longest = max(longest, min(Milliseconds(f.Strength), slowestDisk))
		}
	}
	return longest
}

func (f *Fault) checkLasting() error {
	if f.Lasting && Milliseconds(f.Strength) > slowestDisk {
		return fmt.Errorf("a lasting delay is at most %d ms, because a cluster need not recover on disks that hang", slowestDisk)
	}
	return nil
}

// maybeAddDelays adds slow disks to some of the plans with faults of disks that have no script to follow.
func (g *generator) maybeAddDelays() {
	p := g.plan
	unscripted := p.Scenario == nil || p.Scenario.Name == denseName
	if unscripted && p.Families.Disk && p.DiskDelay() == 0 && g.seed.Split("has slow disks").Chance(1, 4) {
		g.addDelays()
	}
}

// addDelays slows syncs, reads or both, on one node, some or all, for a while or for good.
func (g *generator) addDelays() {
	p, s := g.plan, g.seed.Split("slow disks")
	p.Families.Disk = true
	for range s.Between(1, 3) {
		// A short plan gets shorter delays, so that clients still get something done.
		longest := min(slowestDisk, p.Safety/7)
		f := Fault{At: between(s, 0, int64(p.Safety/2)), Length: between(s, int64(p.Safety/10), int64(p.Safety/2)), All: s.Chance(1, 3)}
		if s.Chance(1, 5) {
			// The rest of a run takes thousands of syncs, and their time costs CPU.
			f.Lasting = true
			f.Length = 0
			longest = min(longest, longestLasting)
		}
		f.Strength = logBetween(s, 1, int64(longest))
		if !f.All {
			f.Target = g.target(s)
		}
		for _, f.Kind = range oneOf(s, []Kind{SlowSyncs}, []Kind{SlowReads}, []Kind{SlowSyncs, SlowReads}) {
			g.schedule(f)
		}
	}
}

// longestLasting is the longest delay that seeds draw for good.
const longestLasting Milliseconds = 64
