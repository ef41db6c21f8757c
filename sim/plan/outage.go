package plan

import "slices"

// An outage outlasts the usual bounds on a failover; see docs/guarantees.md.
const shortestOutage, longestOutage = 6_000, 9_000

// addOutage takes a leader away for long, in half of the plans. Time is judged only while the world
// stays as it is, so the outage begins in the longest lull between the other faults.
func (g script) addOutage() {
	var kinds []Kind
	f, s := &g.plan.Families, g.seed.Split("outage")
	if f.Process {
		kinds = append(kinds, Kill, Pause, Pause)
	}
	if f.Network {
		kinds = append(kinds, Isolate, CutOff, OneWay)
	}
	if f.Disk {
		kinds = append(kinds, StallDisk, StallDisk, FullDisk)
	}
	if len(kinds) == 0 || s.Chance(1, 2) {
		return
	}
	outage := Fault{Kind: kinds[s.Below(int64(len(kinds)))], At: g.longestLull(), Target: g.anyLeader(s), Inward: s.Chance(1, 2)}
	outage.Length = between(s, shortestOutage, longestOutage)
	if outage.Kind == FullDisk {
		outage.Strength = ReserveBytes / kibi * 3 / 4
	}
	g.schedule(outage)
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
