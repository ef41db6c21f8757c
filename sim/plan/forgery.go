package plan

import "github.com/reprise-mq/reprise/broker/prng"

// forgedBatches lets clients produce records that look like batches of a journal, while a node
// loses power again and again. Each start reuses a file of the journal, so recovery meets such
// records in torn batches, and in the old contents behind the new ones.
func (g script) forgedBatches(s *prng.Stream, at Milliseconds) {
	g.plan.Workload.Forging = true
	node := Target{Node: int(s.Between(1, int64(g.plan.Nodes)))}
	for i := range Milliseconds(4) {
		f := Fault{Kind: Crash, At: at + i*3_000, Target: node, Moment: Syncing, Delay: s.Below(300)}
		drawCrash(s, &f)
		f.Length = between(s, 100, 1_000)
		g.schedule(f)
	}
}
