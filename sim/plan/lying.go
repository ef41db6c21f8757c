package plan

import "github.com/reprise-mq/reprise/broker/prng"

// generateLying makes a plain plan with lying disks, and a few faults that the broker survives on honest
// ones. One fault cuts the power of all nodes, because replication hides the loss of a single cache.
func generateLying(seed uint64) *Plan {
	g := newPlainGenerator(seed)
	g.plan.LyingDisks = true
	g.plan.Families = Families{Process: true, Network: true}

	s := g.seed.Split("lying disks")
	for _, kind := range []Kind{Kill, Pause, Isolate} {
		g.addFaults(s, kind, 1, func(s *prng.Stream, f *Fault) {
			f.Target = g.target(s)
			f.Length = between(s, 500, 2_000)
		})
	}
	// By then the cluster's own setup has left the caches, so records are lost and not whole topics.
	g.schedule(Fault{Kind: CrashAll, At: between(s, 5_000, 10_000), Length: between(s, 200, 2_000), Lose: 100})
	g.finish()
	return g.plan
}
