package plan

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/prng"
)

// An outage outlasts the usual bounds on a failover; see docs/reference/guarantees.md.
const shortestOutage, longestOutage = 6_000, 9_000

// addOutage takes a leader away for long, in half of the plans. Time is judged only while the world
// stays as it is, so the outage begins in the longest lull between the other faults. Half
// of the outages also push other disturbances aside. A plan with cold partitions always has such an
// outage, because little else makes a quiescent group elect.
func (g script) addOutage() {
	f, s, cold := g.plan.Families, g.seed.Split("outage"), g.plan.Workload.Cold > 0
	if !f.Process && !f.Network && !f.Disk || s.Chance(1, 2) && !cold {
		return
	}
	outage := g.drawOutage(s, g.longestLull(), g.partition(s))
	if cold {
		outage.At = quiet + calmBefore // no aimed fault from earlier waits for its event yet
	}
	if s.Chance(1, 2) || cold {
		g.makeLull(outage.At-calmBefore, outage.At+calmAfter)
	}
	g.schedule(outage)
}

// outage has no other fault beside it, so that the whole failover is timed.
func (g script) outage(s *prng.Stream, at Milliseconds) {
	g.addColdPartitions(2)
	f := g.drawOutage(s, at, g.sharedPartition(s))
	f.Length = shortestOutage
	g.schedule(f)
}

// drawOutage draws a fault that keeps a partition's leader from its work.
func (g script) drawOutage(s *prng.Stream, at Milliseconds, partition Target) Fault {
	var kinds []Kind
	if g.plan.Families.Process {
		kinds = append(kinds, Kill, Pause, Pause)
	}
	if g.plan.Families.Network {
		kinds = append(kinds, Isolate, Isolate, CutOff, OneWay)
	}
	if g.plan.Families.Disk {
		kinds = append(kinds, StallDisk, StallDisk, StallDisk, FullDisk, FullDisk, FullDisk)
	}
	partition.Role = Leader
	f := Fault{Kind: oneOf(s, kinds...), At: at, Length: between(s, shortestOutage, longestOutage), Target: partition, Inward: s.Chance(1, 2)}
	if f.Kind == FullDisk {
		f.Strength = ReserveBytes / kibi * 3 / 4
	}
	return f
}

// In calmBefore, idle groups quiesce. calmAfter is above a client's usual bound.
const calmBefore, calmAfter = 1_500, 4_000

// makeLull drops the disturbances of machines and links that overlap a stretch of time.
func (g *generator) makeLull(from, to Milliseconds) {
	g.plan.Faults = slices.DeleteFunc(g.plan.Faults, func(f Fault) bool {
		passes := slices.Contains([]string{"process", "network", "clock"}, f.Kind.Family()) ||
			slices.Contains([]Kind{SlowDisk, StallDisk, FullDisk, FailWrite, FailSync}, f.Kind)
		return passes && f.Length > 0 && f.At < to && f.At+f.Length > from
	})
}

// longestLull returns a time shortly after the beginning of the longest stretch in which no fault of
// the plan begins or ends.
func (g *generator) longestLull() (at Milliseconds) {
	const settle = 300
	times := []Milliseconds{quiet, g.plan.Safety}
	for _, f := range g.plan.Faults {
		times = append(times, min(f.At, g.plan.Safety), min(f.At+f.Length, g.plan.Safety))
	}
	slices.Sort(times)
	longest := Milliseconds(0)
	for i, t := range times[1:] {
		if t-times[i] > longest {
			at, longest = times[i], t-times[i]
		}
	}
	return at + min(settle, longest/2)
}
