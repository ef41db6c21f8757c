package plan

import "github.com/reprise-mq/reprise/broker/prng"

// Faults of a node's inner calls. Strength is the percentage of the calls that fail.
const (
	// FailReads: loads and listings of the disk fail, although the files are intact.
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
