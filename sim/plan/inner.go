package plan

import "github.com/reprise-mq/reprise/broker/prng"

// Faults of a node's inner calls. Strength is the percentage of the calls that fail.
const (
	// FailReads: loads of segments fail, and rarely other reads, although the files are intact.
	FailReads Kind = "fail-reads"
	// FailCalls: barriers, proposals, lookups and requests to other nodes fail, before or after their effect.
	FailCalls Kind = "fail-calls"
)

// addInnerFaults mostly draws low percentages, because the last call of a sequence is made only if
// the others succeed.
func (g *generator) addInnerFaults() {
	draw := func(s *prng.Stream, f *Fault) {
		f.Target, f.Length, f.Strength = g.target(s), between(s, 1_000, 10_000), logBetween(s, 4, 60)
	}
	if g.plan.Families.Load {
		g.maybeAddFaults(FailCalls, 4, 12, draw)
	}
	if g.plan.Families.Disk {
		g.maybeAddFaults(FailReads, 2, 8, draw)
	}
}

// addBackground gives some dense plans the faults that stop no work: inner calls that fail on all nodes
// and all the time, and one round of malformed requests.
func (g *generator) addBackground() {
	p, s := g.plan, g.seed.Split("background")
	everywhere := func(kind Kind) {
		percent := logBetween(s, 4, 30)
		for node := range p.Nodes {
			g.schedule(Fault{Kind: kind, At: denseStart, Length: p.Safety, Target: Target{Node: node + 1}, Strength: percent})
		}
	}
	if p.Families.Load && s.Chance(1, 2) {
		everywhere(FailCalls)
	}
	if p.Families.Disk && s.Chance(1, 4) {
		everywhere(FailReads)
	}
	if p.Families.Load && s.Chance(1, 2) {
		g.schedule(Fault{Kind: Malformed, At: between(s, denseStart, int64(p.Safety)), Target: g.target(s), Strength: 250})
	}
}
