package plan

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
)

// addUpgrades starts every third cluster with an older release, and upgrades its nodes one by one.
// Sometimes the first node goes back to the older release for a while. Sometimes the last node is
// never upgraded.
func (g *generator) addUpgrades() {
	if s := g.seed.Split("upgrades"); g.plan.Families.Process && s.Chance(1, 3) {
		script{g}.rollingUpgrade(s, g.betweenScaled(s, 3_000, 15_000))
	}
}

// rollingUpgrade makes the cluster start with an older release, and upgrades its nodes. This
// happens only once in a plan.
func (g script) rollingUpgrade(s *prng.Stream, at Milliseconds) {
	if g.plan.Config.Older {
		return
	}
	g.plan.Config.Older = true
	if g.seed.Split("older level").Chance(1, 3) || g.plan.Pipeline.Compacts() { // the release before, instead of the first one
		g.plan.Config.OlderLevel = int(api.HighestLevel) - 1
	}
	nodes := int64(g.plan.Nodes)
	first := s.Below(nodes)
	order := func(i int64) Target { return Target{Node: int((first+i)%nodes) + 1} }
	upgrade := func(at Milliseconds, to Target, level api.Level) {
		g.schedule(Fault{Kind: Upgrade, At: at, Length: between(s, 200, 3_000), Target: to, Strength: int64(level)})
	}
	last := nodes - s.Below(4)/3
	if g.plan.Pipeline.Used() {
		last = nodes // transactions need the new release on all nodes
	}
	for i := range last {
		upgrade(at, order(i), api.HighestLevel)
		at += g.betweenScaled(s, 1_500, 7_000)
	}
	if s.Chance(1, 3) && last > 0 { // downgrade the first node early, and upgrade it again at the end
		upgrade(g.plan.Faults[len(g.plan.Faults)-int(last)].At+1_000, order(0), api.Level(g.plan.Config.OlderLevel))
		upgrade(at, order(0), api.HighestLevel)
	}
}
