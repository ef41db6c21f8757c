package plan

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/prng"
)

// SturdyVoters is the least number of voters with which a raft group can lose one disk. It is also
// the default replication factor.
const SturdyVoters = 3

// ReplicationFactor is the number of replicas with which the workload's main topic is created.
func (p *Plan) ReplicationFactor() int { return min(cmp.Or(p.Replicas, SturdyVoters), p.Nodes) }

// Fragile reports whether some raft group of the plan may be unable to lose a disk: it has fewer
// than three voters, or an operator may take one of its replicas away. Such a group may crash and
// lose power, but its disks must stay whole, and its nodes must come back.
func (p *Plan) Fragile() bool {
	return p.Least(SetReplicas, int64(p.ReplicationFactor())) < SturdyVoters || slices.ContainsFunc(p.Faults, func(f Fault) bool {
		return f.Kind == DropReplica || f.Kind == RenewReplica || f.Replicas > 0 && f.Replicas < SturdyVoters
	})
}

// drawShape gives a third of the plans 1 to 7 nodes, and 1, 2, 3 or 5 replicas. The others keep the
// shapes that most clusters have: 3 replicas on 3 or 5 nodes.
func (g *generator) drawShape() {
	s := g.seed.Split("shape")
	if g.plan.Unrestricted || !s.Chance(1, 3) {
		return
	}
	replicas := []int64{1, 1, 2, 3, 5}[s.Below(5)]
	// The lower of two draws prefers small clusters, in which the meta group has few voters, too.
	g.plan.Replicas, g.plan.Nodes = int(replicas), int(min(s.Between(replicas, 7), s.Between(replicas, 7)))
}

// fitFaultsToShape drops the faults that would be unfair to the cluster, and replaces those that
// would have no effect on it.
func (g *generator) fitFaultsToShape() {
	p := g.plan
	if p.Unrestricted {
		return
	}
	if p.Fragile() {
		p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return slices.Contains(damaging, f.Kind) })
	}
	for i := range p.Faults {
		switch f := &p.Faults[i]; {
		case f.Kind == Isolate && p.Nodes == 1:
			f.Kind = CutOff
		case f.Kind == FullDisk && p.Fragile():
			f.Strength = max(f.Strength, ReserveBytes/kibi*3/4) // records are refused before writes fail
		}
	}
}

// loneVoter makes a group's only voter lose power several times. After each start it leads at once,
// but its log is committed only when the first entry of its term is synced. A slow disk widens that
// window.
func (g script) loneVoter(s *prng.Stream, at Milliseconds) {
	g.plan.Replicas = 1
	leader := g.anyLeader(s)
	f := Fault{Kind: CrashLoop, At: at + 1, Target: leader, Strength: s.Between(2, 4), Lose: 100, Length: between(s, 3_000, 8_000)}
	if g.plan.Families.Disk {
		g.schedule(Fault{Kind: SlowDisk, At: at, Length: f.Length + 2_000, Target: leader, Strength: s.Between(10, 60)})
	}
	g.schedule(f)
}
