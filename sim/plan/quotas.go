package plan

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/prng"
)

// Quota: an operator limits clients of the workload to one, two or three times Strength bytes a second.
const Quota Kind = "quota"

// RaisedQuota is the highest Strength of a Quota. At this rate, any debt of a run is paid at once.
const RaisedQuota = 1 << 30

// HasQuotas reports whether the plan has such a fault. Only then do its clients send their ids.
func (p *Plan) HasQuotas() bool {
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Kind == Quota })
}

func (g *generator) addQuotas() {
	s := g.seed.Split(string(Quota))
	if g.plan.Families.Load && s.Chance(1, 2) {
		g.addFaults(s, Quota, s.Between(1, 2), func(s *prng.Stream, f *Fault) {
			f.Length, f.Strength = between(s, 2_000, 6_000), 128<<s.Below(6)
		})
	}
}

// addDenseQuota gives some dense plans a quota for all their length.
func (g *generator) addDenseQuota() {
	if s := g.seed.Split("dense quota"); s.Chance(1, 8) && !g.hasFault(Quota) {
		g.plan.Families.Load = true
		g.schedule(Fault{Kind: Quota, Length: g.plan.Safety, Strength: 256 << s.Below(5)})
	}
}

// maxCrowd limits Plan.Crowd.
const maxCrowd = 64

// sharedQuota is a short plan that ends with Plan.Crowd.
var sharedQuota = schedule{name: "shared-quota", length: 3_000, draw: func(g *generator) {
	p, s := g.plan, g.seed.Split("shared quota")
	p.Families.Load = true
	g.drawConfig()
	p.Nodes, p.Small, p.Crowd = 3, true, int(s.Between(8, 40))
	g.schedule(Fault{Kind: Quota, At: quiet, Length: quiet, Strength: 256 << s.Below(5)})
	p.Scenario = &Staged{Name: "shared-quota", Kinds: []Kind{Quota}}
	g.addWorkloadActs()
}, edit: func(g *generator) {
	g.plan.Config.Quiesce = true // most of the run is waiting
}}
