package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/workloads"
)

// Recipe says which plans seeds give. The zero value gives the standard plans, which draw among all
// workloads and fault schedules. Settings are always drawn.
type Recipe struct {
	// Workload is one of Workloads, or "" to draw one. On its own, it gets random faults of many kinds.
	Workload string
	// Scenario is the name of one of Scenarios, or "".
	Scenario string
	// Unrestricted: faults may damage the data of a majority of the nodes.
	Unrestricted bool
	// LyingDisks: the plan is short, has Plan.LyingDisks, and cuts the power of all nodes. Most such runs lose
	// records. It cannot be combined with the other fields.
	LyingDisks bool
}

// Plan makes the plan of a seed. It returns an error for an unknown name, and for parts that cannot meet.
func (r Recipe) Plan(seed uint64) (*Plan, error) {
	if r.Workload != "" && !slices.Contains(Workloads(), r.Workload) {
		return nil, fmt.Errorf("there is no workload %q; there are %s", r.Workload, strings.Join(Workloads(), ", "))
	}
	switch {
	case r.Unrestricted && r.Scenario != "":
		return nil, errors.New("a scenario cannot be unrestricted: it tests a recovery, and an unrestricted run need not recover")
	case r.LyingDisks && r != Recipe{LyingDisks: true}:
		return nil, errors.New(`lying disks come with their own workload and faults; for others, write a plan with "lying_disks: true"`)
	case r.LyingDisks:
		return generateLying(seed), nil
	case r.Unrestricted:
		return generate(seed, r.Workload, unrestricted), nil
	case r.Scenario != "":
		c, err := scenarioNamed(r.Scenario)
		if err != nil {
			return nil, err
		}
		if why := WhyApart(r.Workload, c.Name); why != "" {
			return nil, fmt.Errorf("the workload %s cannot run under the scenario %s: %s", r.Workload, c.Name, why)
		}
		return generate(seed, r.Workload, c.inFull(seed, r.Workload)), nil
	case r.Workload != "":
		return generate(seed, r.Workload, swarm(0)), nil
	}
	return Generate(seed), nil
}

// Generate makes the standard plan of a seed.
func Generate(seed uint64) *Plan { return generate(seed, "", standardSchedule(seed)) }

// GenerateWorkload makes a plan with one of Workloads, and random faults of many kinds. It has
// FullLength, except for most plans with transactions or compaction.
func GenerateWorkload(kind string, seed uint64) (*Plan, error) {
	return Recipe{Workload: kind}.Plan(seed)
}

// GenerateScenario makes a plan in which a drawn workload meets one scenario.
func GenerateScenario(name string, seed uint64) (*Plan, error) {
	if _, err := scenarioNamed(name); err != nil {
		return nil, err
	}
	return Recipe{Scenario: name}.Plan(seed)
}

// GenerateUnrestricted makes a plan that may damage the data of a majority of the nodes.
func GenerateUnrestricted(seed uint64) *Plan { return generate(seed, "", unrestricted) }

// New makes a plan to which a program adds its own faults: three nodes, and 15 s of the standard
// workload. The seed draws the operations and the settings of the machines.
func New(seed uint64) *Plan {
	g := newPlainGenerator(seed)
	g.finish()
	return g.plan
}

// newPlainGenerator starts a short plan with three nodes, the standard workload and no faults.
func newPlainGenerator(seed uint64) *generator {
	g := newGenerator(seed)
	g.setLength(shortLength)
	g.drawConfig()
	g.plan.Nodes = 3
	g.plan.Small = true
	return g
}

// schedule is what goes wrong in a plan, and when.
type schedule struct {
	// name is that of its scenario, if it has one.
	name string
	// length is how long the fault phase is while faults are drawn. If it is 0, the workload decides.
	length Milliseconds
	// draw adds the cluster and the faults. needs, if set, is a kind that must be among them.
	draw  func(*generator)
	needs Kind
	// sturdy: the needed kind destroys data, so the plan must have no group that could not do without a voter.
	sturdy bool
	// edit, if set, changes the plan when all else is drawn.
	edit func(*generator)
}

// quotedSeeds is the highest seed whose output the manual quotes. Seeds up to it draw no registry, and no eager or
// paired nodes.
const quotedSeeds = 20

// maxDrafts bounds the search for a plan with a needed kind.
const maxDrafts = 500

// generate makes a plan from three inputs: a workload, a fault schedule and settings. If the workload
// has no name, it is drawn.
func generate(seed uint64, name string, faults schedule) *Plan {
	g := newGenerator(seed)
	w := g.chooseWorkload(name, faults)
	g.draft(w, faults)
	for i := 0; !g.fits(faults) && i < maxDrafts; i++ {
		g = &generator{plan: newGenerator(seed).plan, seed: g.seed.Split("next draft")}
		g.draft(w, faults)
	}
	if faults.edit != nil {
		faults.edit(g)
	}
	g.maybeAddDelays()
	g.fitLeaseToDisks()
	g.fitFaultsToShape()
	g.scaleCopyRate()
	g.drawReplicaSettings()
	g.drawShareGroups()
	g.addWindows()
	g.drawRegistry(name)
	g.drawEager(name)
	g.drawPaired(name)
	g.drawSize(name)
	stall := g.stallFollower()
	g.finish()
	g.keepToMainTopic()
	g.gatherBurst()
	g.gatherWaves()
	g.silencePartitions()
	g.enlargeRecords()
	g.pressFollower(stall)
	g.stretchDeletions()
	g.quietenWorkload()
	return g.plan
}

// fits reports whether a draft has what its schedule needs.
func (g *generator) fits(faults schedule) bool {
	return faults.needs == "" || g.hasFault(faults.needs) && !(faults.sturdy && g.plan.Fragile())
}

func (g *generator) draft(w workload, faults schedule) {
	if slices.Contains(workloads.Kinds, w.name) {
		g.plan.Workload.Kind = w.name
	}
	g.setLength(cmp.Or(faults.length, g.usualLength()))
	w.begin(g)
	faults.draw(g)
	g.drawSettings()
	if w.tune != nil {
		w.tune(g)
	}
	g.drawHabits()
	g.fitDetoursToScenario()
}

// swarm turns some families of faults on, and draws faults of most of their kinds.
func swarm(length Milliseconds) schedule { return schedule{length: length, draw: (*generator).swarm} }

func (g *generator) swarm() {
	g.drawFamilies()
	g.drawFaults()
}

// drawSettings draws the thresholds, and how the clients work.
func (g *generator) drawSettings() {
	if g.plan.Pipeline.Used() {
		g.drawThresholds()
		return
	}
	g.plan.Workload.Roaming = g.seed.Split("roaming").Chance(1, 4)
	g.plan.Workload.Scanners = int(g.seed.Split("scanners").Below(3))
	g.drawThresholds()
	g.drawKafka()
}
