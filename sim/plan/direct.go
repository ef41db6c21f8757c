package plan

import "github.com/reprise-mq/reprise/broker/prng"

// writeDirectly draws Config.DirectBytes, unless a scenario has set it. Depending on the value, a partition
// writes directly always, or switches between that and the journal.
func (g *generator) writeDirectly() {
	if c := &g.plan.Config; c.DirectBytes == 0 {
		c.DirectBytes = oneOf(g.seed.Split("direct bytes"), 1, 1, 300, 1000)
	}
}

// directWrites isolates a node. Where the node leads, the entries that it writes directly meanwhile
// are replaced by those of a new leader. The node loses power at about the time when it learns of
// the replacement. Later all nodes lose power.
func (g script) directWrites(s *prng.Stream, at Milliseconds) {
	g.plan.Config.DirectBytes = 1
	alone := between(s, 2_000, 4_000)
	node := Target{Node: int(s.Between(1, int64(g.plan.Nodes)))}
	g.schedule(Fault{Kind: Isolate, At: at, Length: alone, Target: node})
	one := Fault{Kind: Crash, At: at + alone + between(s, 0, 400), Target: node, Moment: Syncing, Delay: s.Below(1_000)}
	drawCrash(s, &one)
	g.schedule(one)
	all := Fault{Kind: CrashAll, At: at + 10_000}
	drawCrash(s, &all)
	g.schedule(all)
}
