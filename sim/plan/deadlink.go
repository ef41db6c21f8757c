package plan

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
)

// DeadLink names the scenario in which one link stays dead, and every client must go on.
const DeadLink = "dead-link"

// harmlessActs are the acts of the workloads' operators. They keep no client waiting.
var harmlessActs = []Kind{
	SetOffsets, AbortTransactions, DeleteGroup, LateRequests, RogueMember, AddPartitions, SetConfig, SegmentBytes, MessageBytes,
	RetainTime, RetainBytes, CleanupPolicy, DeleteRetention, MinLag, MaxLag, DirtyRatio,
}

// Troubles reports whether a kind of fault can change a leader in other ways than by slowing disks down.
func (k Kind) Troubles() bool { return !k.DelaysDisks() && !slices.Contains(harmlessActs, k) }

// HasOnlyDeadLinks reports whether the plan cuts single links, its nodes take detours at once, and nothing
// else in it can keep a client waiting.
func (p *Plan) HasOnlyDeadLinks() bool {
	n, troubles := &p.Config.Network, slices.DeleteFunc(kindsOf(p.Faults), func(k Kind) bool { return slices.Contains(harmlessActs, k) })
	return slices.Equal(troubles, []Kind{CutPair}) && n.Loss+n.Damage+n.Break == 0 && !p.Config.Older && p.Thresholds[LateDetours] == 0
}

// deadLink cuts one link, in both directions or in one, for longer than a client may wait. The other links
// lose nothing, so that no wait has another cause.
func (g script) deadLink(s *prng.Stream, at Milliseconds) {
	n := &g.plan.Config.Network
	n.Loss, n.Damage, n.Break = 0, 0, 0
	end := oneOf(s, Target{Role: MetaLeader}, g.anyLeader(s))
	if g.plan.Pipeline.Used() && !g.plan.Pipeline.Compacts() && s.Chance(2, 3) {
		g.plan.Pipeline.Partitions = 3 // so that the other end leads one, too
		end = Target{Role: Leader, Topic: api.GroupsTopic, Partition: int32(s.Below(g.shards))}
	}
	f := Fault{Kind: CutPair, At: at, Length: between(s, 8_000, 9_000), Target: end, OneWay: s.Chance(1, 2)}
	f.Inward = f.OneWay && s.Chance(1, 2)
	g.schedule(f)
}

// fitDetoursToScenario overrides the drawn LateDetours where a scenario depends on it. It also keeps
// the cuts that come with the clients' habits out of DeadLink.
func (g *generator) fitDetoursToScenario() {
	switch p := g.plan; {
	case p.Scenario == nil:
	case p.Scenario.Name == DeadLink:
		delete(p.Thresholds, LateDetours)
		p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return f.Kind != CutPair && !slices.Contains(harmlessActs, f.Kind) })
	case p.Scenario.Name == "heir-behind":
		p.Thresholds[LateDetours] = latestDetour
	}
}
