package plan

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
)

// DeadLink names the scenario in which a link stays dead, perhaps beside a second fault, and every client must go on.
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
func (p *Plan) HasOnlyDeadLinks() bool { return p.hasOnlyDeadLinksAnd(nil) }

// HasOnlyDeadLinksAndOutages is HasOnlyDeadLinks for a plan in which nodes may also stop or pause.
func (p *Plan) HasOnlyDeadLinksAndOutages() bool { return p.hasOnlyDeadLinksAnd(forwarderOutages) }

var forwarderOutages = []Kind{Kill, Crash, Pause}

func (p *Plan) hasOnlyDeadLinksAnd(others []Kind) bool {
	n := &p.Config.Network
	troubles := slices.DeleteFunc(kindsOf(p.Faults), func(k Kind) bool { return slices.Contains(harmlessActs, k) || slices.Contains(others, k) })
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
	g.hitForwarders(s, &f)
	g.schedule(f)
}

// hitForwarders breaks up to two detours around a cut, one after the other, in a cluster that has one more. It
// prolongs the cut, so that two faults last as long as the cut alone would have.
func (g script) hitForwarders(s *prng.Stream, cut *Fault) {
	// After firstDetour a detour is in use. After nextDetour, even nodes with slow ticks must have found another.
	const firstDetour, nextDetour Milliseconds = 1_500, 4_000
	outage := oneOf(s, Kill, Kill, Pause)
	kinds := oneOf(s, []Kind{}, []Kind{CutPair}, []Kind{CutPair}, []Kind{CutPair, outage}, []Kind{CutPair, outage}, []Kind{outage})
	if len(kinds) == 0 {
		return
	}
	g.plan.Nodes = max(g.plan.Nodes, 3+len(kinds))
	cut.Length += firstDetour
	for i, kind := range kinds {
		after := firstDetour + Milliseconds(i)*nextDetour
		f := Fault{Kind: kind, At: cut.At + after, Length: cut.Length - after, Target: Target{Role: Forwarder}}
		if kind == CutPair {
			f.OneWay = s.Chance(1, 3)
			f.Inward = f.OneWay && s.Chance(1, 2)
		}
		g.plan.Families.turnOn(kind)
		g.schedule(f)
	}
}

// fitDetoursToScenario overrides the drawn LateDetours where a scenario depends on it. It also keeps
// the cuts that come with the clients' habits out of DeadLink.
func (g *generator) fitDetoursToScenario() {
	switch p := g.plan; {
	case p.Scenario == nil:
	case p.Scenario.Name == DeadLink:
		delete(p.Thresholds, LateDetours)
		p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool {
			return f.Kind != CutPair && f.Target.Role != Forwarder && !slices.Contains(harmlessActs, f.Kind)
		})
	case p.Scenario.Name == "heir-behind":
		p.Thresholds[LateDetours] = latestDetour
	}
}
