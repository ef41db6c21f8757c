package plan

import (
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/workloads"
)

// addColdPartitions gives the shared topic as many partitions again, in one of n plans. Clients
// seldom use these, so their groups quiesce, and a client comes long after a fault has struck. Call it
// after drawConfig and before faults get their targets.
func (g *generator) addColdPartitions(n int64) {
	if w := &g.plan.Workload; w.Partitions == workloads.Standard.Partitions && g.seed.Split("cold").Chance(1, n) {
		w.Cold, g.plan.Config.Quiesce = w.Partitions, true
		w.Partitions += w.Cold
	}
}

// idlePartitions is the number of partitions over which an idle workload spreads its operations.
// Each partition then has pauses in which its raft group quiesces.
const idlePartitions = 40

func (g *generator) idle() { g.plan.Workload.Partitions = idlePartitions }

// troubleWhileIdle twice kills, pauses or isolates a leader's node while many of its groups are
// quiescent. A short absence makes only one of two nodes give up the session between them (see
// package liveness).
func (g script) troubleWhileIdle(s *prng.Stream, at Milliseconds) {
	g.plan.Workload.Partitions, g.plan.Config.Quiesce = idlePartitions, true
	kinds := []Kind{Kill, Pause, Isolate}
	for i, longest := range []int64{500, 5_000} {
		g.schedule(Fault{
			Kind: kinds[s.Below(int64(len(kinds)))], Target: g.anyLeader(s),
			At: at + Milliseconds(i)*5_000, Length: between(s, longest/5, longest),
		})
	}
}
