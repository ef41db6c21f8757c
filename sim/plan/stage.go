package plan

import (
	"fmt"
	"slices"
	"strings"
)

// A plan of FullLength repeats its scenario: first at about firstStage, and then at intervals of about nextStage.
const (
	firstStage Milliseconds = 8_000
	nextStage  Milliseconds = 16_000
)

func scenarioNamed(name string) (Scenario, error) {
	var names []string
	for _, c := range scenarios {
		if c.Name == name {
			return c, nil
		}
		names = append(names, c.Name)
	}
	return Scenario{}, fmt.Errorf("%w: %q; there are %s", ErrScenario, name, strings.Join(names, ", "))
}

// inFull returns the schedule for somebody who has asked for the scenario.
func (c Scenario) inFull(seed uint64, workload string) schedule {
	switch c.Name {
	case denseName:
		return itemAt(denseSchedules(workload), spread(seed))
	case allSlowName:
		return allSlow
	case oneSlowName:
		return oneSlow
	case overloadName:
		return overload
	case sharedQuota.name:
		return sharedQuota
	case lostMajority.name:
		return lostMajority
	case lostVolume.name:
		return itemAt(volumeSchedules, spread(seed))
	case oldDisk.name:
		return oldDisk
	case lostPartitions.name:
		return lostPartitions
	case behindCutName:
		return recoveryBehindCut
	case recoveryUnderLoad.name:
		return recoveryUnderLoad
	}
	return schedule{name: c.Name, length: FullLength, draw: func(g *generator) {
		g.stage(c, firstStage, firstStage+nextStage, firstStage+2*nextStage)
		g.addWorkloadActs()
	}}
}

// briefScenarios returns the scripted scenarios as standard seeds play them: once, early, and in a plan
// that ends soon afterwards. With names, it returns only those.
func briefScenarios(names ...string) (all []schedule) {
	for _, c := range scenarios {
		if c.play != nil && (names == nil || slices.Contains(names, c.Name)) {
			all = append(all, schedule{name: c.Name, length: shortLength, draw: func(g *generator) { g.playBriefly(c) }})
		}
	}
	return all
}

func (g *generator) playBriefly(scenario Scenario) {
	p := g.plan
	p.Safety = FullLength // so that no fault is cut short. Scaled times stay those of a short plan.
	end := 4 * quiet
	for _, f := range g.stage(scenario, 2*quiet) {
		end = max(end, f.At+max(f.Length, quiet)+quiet)
		if f.Moment != AtOnce { // it may wait two seconds for its moment
			end = max(end, f.At+2_000+quiet)
		}
	}
	g.setLength(min(end, FullLength))
	// The files are as much smaller as the plan is shorter, so that a scenario finds as many of them.
	c := &p.Config
	c.SegmentBytes, c.CheckpointBytes, c.JournalFileBytes = c.SegmentBytes/4, c.CheckpointBytes/4, c.JournalFileBytes/4
	g.addWorkloadActs()
}

// stage plays a scenario soon after each of the times, and returns its faults.
func (g *generator) stage(c Scenario, times ...Milliseconds) []Fault {
	p, s := g.plan, g.seed.Split("scenario "+c.Name)
	p.Families = c.families
	g.drawConfig()
	first := len(p.Faults)
	for _, at := range times {
		c.play(script{g}, s, at+between(s, 0, 2_000))
	}
	p.Scenario = &Staged{Name: c.Name, Kinds: kindsOf(p.Faults[first:])}
	return p.Faults[first:]
}

// addWorkloadActs adds what operators do as a part of the workload, but no fault of a machine.
func (g *generator) addWorkloadActs() {
	p, families := g.plan, g.plan.Families
	p.Families = Families{}
	g.addTurnover()
	g.addPipelineFaults()
	p.Families = families
	p.Families.Membership = families.Membership || p.Workload.Moves()
}

// kindsOf returns the kinds of some faults, in the order of Kinds.
func kindsOf(faults []Fault) []Kind {
	return slices.DeleteFunc(slices.Clone(Kinds), func(k Kind) bool {
		return !slices.ContainsFunc(faults, func(f Fault) bool { return f.Kind == k })
	})
}
