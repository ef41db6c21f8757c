package shrink

import (
	"slices"

	"github.com/reprise-mq/reprise/sim/plan"
)

var shareGroups = kind{
	name:   "share groups",
	count:  func(p *plan.Plan) int { return len(p.Kafka.Shares) },
	remove: func(p *plan.Plan, from, to int) { p.Kafka.Shares = slices.Delete(p.Kafka.Shares, from, to) },
}

// fewerShares removes share groups, and makes the others plainer.
func (s *shrinker) fewerShares() {
	s.reduce(shareGroups, 1)
	s.try(func(p *plan.Plan) { p.Kafka.ShareSize, p.Kafka.OtherPrefix = 0, false })
	for i := range s.best.Kafka.Shares {
		for _, change := range plainerShareGroup {
			s.try(func(p *plan.Plan) { change(&p.Kafka.Shares[i]) })
		}
	}
}

var plainerShareGroup = []func(*plan.ShareGroup){
	func(g *plan.ShareGroup) { g.Members = 1 },
	func(g *plan.ShareGroup) { g.Members = min(g.Members, 2) },
	func(g *plan.ShareGroup) { g.Resets = false },
	func(g *plan.ShareGroup) { g.Unruly = false },
	func(g *plan.ShareGroup) { g.Poison = 0 },
	func(g *plan.ShareGroup) { g.Rejects = 0 },
	func(g *plan.ShareGroup) { g.DeadLetters = plan.DeadLetters{} },
	func(g *plan.ShareGroup) { g.DeadLetters.Closed, g.DeadLetters.Opens = "", 0 },
	func(g *plan.ShareGroup) { g.DeadLetters.Copy, g.DeadLetters.MaxBytes = false, 0 },
	func(g *plan.ShareGroup) { g.DeadLetters.Unattended = false },
	func(g *plan.ShareGroup) { g.Configs.InFlight, g.Configs.Session = 0, 0 },
}
