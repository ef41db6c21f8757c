package plan

import "github.com/reprise-mq/reprise/workloads"

// generate makes a plan from three inputs: what the clients do, what goes wrong, and the settings.
func (g *generator) generate(w workload, faults, settings func(*generator)) *Plan {
	w.begin(g)
	faults(g)
	settings(g)
	if w.tune != nil {
		w.tune(g)
	}
	g.finish(workloads.Generate(g.plan.Seed, g.plan.Workload))
	if g.largeRecords {
		g.enlargeRecords()
	}
	return g.plan
}

// standard makes a plan of a workload with random faults and drawn settings.
func (g *generator) standard(w workload) *Plan {
	return g.generate(w, (*generator).swarm, (*generator).drawSettings)
}

// swarm turns some families of faults on, and draws faults of all their kinds.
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
	g.plan.Workload.Scanners = int(max(0, g.seed.Split("scanners").Between(-1, 2)))
	g.drawThresholds()
	g.drawKafka()
	g.largeRecords = true
}

func usualSettings(*generator) {}
