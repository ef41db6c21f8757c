package plan

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/workloads"
)

// LostMajority: all nodes but Strength are destroyed, and at least half. The target and the nodes
// after it survive, but lose power. An operator makes a new cluster of them, as "reprise recover" does.
// After Length, new nodes join in place of the destroyed ones; with Inward, at their addresses.
// The run goes on with Plan.Sequel.
const LostMajority Kind = "lost-majority"

// Sequel returns the plan for the rest of a run that has lost its majority at a given time, and goes on
// now. All that remains is put off by the time in between.
//
// The remaining operations use new topics, because a history cannot express that the old ones have lost
// acknowledged records. The pipeline, which depends on its old topics, ends.
func (p *Plan) Sequel(at, now histories.Time) *Plan {
	const suffix = "-new"
	next, delay := *p, Milliseconds((now-at)/histories.Time(millisecond))
	next.Safety += delay
	next.Replicas, next.Pipeline = p.ReplicationFactor(), Pipeline{}
	next.Registry = Registry{} // a recovery may lose schemas, which their history cannot express
	w := &next.Workload
	w.Topic, w.Reborn, w.Roaming, w.Scanners = w.Topic+suffix, false, false, 0
	next.Operations = slices.DeleteFunc(slices.Clone(p.Operations), func(o workloads.Op) bool { return o.At <= at })
	for i := range next.Operations {
		o := &next.Operations[i]
		if o.At += now - at; o.Topic != "" {
			o.Topic += suffix
		}
	}
	next.Faults = slices.Clone(p.Faults)
	for i := range next.Faults {
		f := &next.Faults[i]
		if f.At += delay; f.Kind == RogueProducer { // its writes are part of the history
			f.Target.Topic = w.Topic
		}
	}
	return &next
}

func (p *Plan) checkDisaster() error {
	if p.RecoveryBehindCut && (!p.RecoveryUnderLoad || p.Pipeline.Used() || p.Registry.Used() || len(p.Kafka.Shares) > 0) {
		return errors.New("recovery_behind_cut needs recovery_under_load, and a plan without transactions, share groups or a registry")
	}
	disasters := 0
	for _, f := range p.Faults {
		if f.Kind == LostMajority {
			disasters++
		}
	}
	if disasters > 1 || disasters > 0 && p.Unrestricted {
		return fmt.Errorf("a plan has at most one %s, and none if it is unrestricted", LostMajority)
	}
	if p.LyingDisks && disasters > 0 {
		return fmt.Errorf("a plan with lying disks has no %s, because the recovery is judged by what the disks have synced", LostMajority)
	}
	return nil
}

// lostMajority is a short swarm with a LostMajority in its middle.
var lostMajority = schedule{name: string(LostMajority), length: shortLength, draw: (*generator).swarm, edit: (*generator).loseMajority}

func (g *generator) loseMajority() {
	p, s := g.plan, g.seed.Split(string(LostMajority))
	if !p.Pipeline.Used() {
		g.thinFaults()
	}
	// A survivor's replica may be the last, so its disk must be whole.
	p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return slices.Contains(damaging, f.Kind) || f.Kind == FullDisk })
	if p.Nodes = max(p.Nodes, SturdyVoters); s.Chance(1, 2) {
		p.Nodes = 5
	}
	p.Small, p.Families.Process, p.Families.Network, p.Families.Disk = true, true, true, true
	script{g}.disaster(s, between(s, 5_000, 10_000))
	p.Scenario = &Staged{Name: string(LostMajority), Kinds: []Kind{LostMajority}}
}

// disaster destroys a majority. Before that, survivors are cut off or lose power. They fall behind as
// followers, and as leaders they append entries that the others replace. Afterwards the recovery is
// interrupted, destroyed nodes return, and a survivor needs the new nodes' copies.
func (g script) disaster(s *prng.Stream, at Milliseconds) {
	nodes := int64(g.plan.Nodes)
	first := s.Below(nodes)
	f := Fault{Kind: LostMajority, At: at, Target: Target{Node: int(first) + 1}, Strength: min(s.Between(1, nodes), nodes/2), Inward: s.Chance(1, 3)}
	drawCrash(s, &f)
	f.Length = between(s, 1, 1_500)
	if s.Chance(1, 2) {
		f.Moment, f.Delay = Syncing, s.Below(5_000)
	}
	g.schedule(f)
	diverges := f.Strength > 1 && s.Chance(2, 3)
	if diverges {
		g.diverge(s, f)
	}
	for i := range f.Strength {
		if away := between(s, 1, 4_000); !diverges && s.Chance(2, 3) {
			kind := []Kind{Isolate, Isolate, Isolate, Kill}[s.Below(4)]
			g.schedule(Fault{Kind: kind, At: at - away, Length: away + between(s, 0, 2_500), Target: Target{Node: int((first+i)%nodes) + 1}})
		}
	}
	calls := int64(0)
	for range s.Below(4) {
		calls += s.Between(1, 35*f.Strength) // about as many as one attempt makes
		stop := Fault{Kind: interruptions[s.Below(6)%4], Moment: Recovering, Nth: int(calls), Delay: s.Below(2) * s.Below(2_000)}
		drawCrash(s, &stop)
		stop.Length = between(s, 1, 100)
		g.schedule(stop)
	}
	for range s.Between(0, nodes-f.Strength) {
		g.schedule(Fault{Kind: OldImage, At: at + between(s, 100, 4_000)})
	}
	if !g.plan.Fragile() && s.Chance(1, 2) { // it strikes only if the replicas have grown back
		kind := []Kind{BitFlip, LostSegment, LostDisk}[s.Below(3)]
		g.schedule(Fault{Kind: kind, At: at + between(s, 3_500, 5_000), Length: between(s, 10, 1_000), Target: f.Target, Strength: s.Between(1, 8)})
	}
}

// diverge leaves the first survivor of a disaster alone with busy clients. Where it leads, its log gets
// longer than that of the next survivor, which has a newer term.
func (g script) diverge(s *prng.Stream, disaster Fault) {
	g.plan.Replicas = min(g.plan.Nodes, 5) // so that the survivors have partitions in common
	away := between(s, 1_200, 2_500)
	g.burst = disaster.At - away
	for node := range g.plan.Nodes {
		cut := Fault{Kind: CutClients, At: g.burst + burstLength, Length: away - burstLength, Target: Target{Node: node + 1}}
		if cut.Target == disaster.Target {
			cut.Kind, cut.At, cut.Length = Isolate, g.burst, away+quiet
		}
		g.schedule(cut)
	}
}

// A burst has the operations of burstFactor times its length.
const burstLength, burstFactor = 300, 10

// gatherBurst brings operations forward into the plan's burst, if it has one. They keep their order.
func (g *generator) gatherBurst() {
	const unit = histories.Time(millisecond)
	from := histories.Time(g.burst) * unit
	for i, o := range g.plan.Operations {
		if from > 0 && from < o.At && o.At < from+burstLength*burstFactor*unit {
			g.plan.Operations[i].At = from + (o.At-from)/burstFactor
		}
	}
}

// LostPartitionsNodes is the size of a cluster with Plan.LostPartitions or Plan.RecoveryUnderLoad. Its meta group
// outlives two nodes.
const LostPartitionsNodes = 5

// LossUnderLoadAt is when a plan with RecoveryUnderLoad loses its first node.
const LossUnderLoadAt Milliseconds = 3_000

// recoveryUnderLoad is a plan with Plan.RecoveryUnderLoad.
var recoveryUnderLoad = schedule{name: "recovery-under-load", length: 20_000, edit: (*generator).shortenLease, draw: func(g *generator) {
	p, s := g.plan, g.seed.Split("recovery under load")
	p.Families = process
	g.drawConfig()
	p.Nodes, p.Replicas, p.Small = LostPartitionsNodes, SturdyVoters, true
	p.RecoveryUnderLoad, p.RecoverySetbacks = true, s.Chance(3, 4)
	g.schedule(Fault{Kind: Kill, At: between(s, 1_000, 2_400), Length: 500, Target: g.target(s)})
	p.Scenario = &Staged{Name: "recovery-under-load", Kinds: []Kind{Kill}}
	g.addWorkloadActs()
	g.addSettings()
}}

// recoveryBehindCut is a plan with Plan.RecoveryBehindCut.
var recoveryBehindCut = schedule{name: behindCutName, length: recoveryUnderLoad.length, draw: func(g *generator) {
	recoveryUnderLoad.draw(g)
	g.plan.RecoveryBehindCut = true
	g.plan.Scenario.Name = behindCutName
}, edit: func(g *generator) {
	g.shortenLease()
	// These clients have judges of their own, which know no loss, or write to further topics.
	w, habits := &g.plan.Workload, &g.plan.Habits
	w.Reborn, w.Roaming, w.Scanners = false, false, 0
	habits.SeveralTopics, habits.Console = false, false
}}

const behindCutName = "recovery-behind-a-cut"

// shortenLease lets a recovery end while the clients still work. The lease outlasts the rest of a recovery, so
// a survivor that did not wait for it would end too early.
func (g *generator) shortenLease() {
	g.plan.Thresholds = g.plan.Thresholds.with(leaseTime, g.seed.Split(leaseTime).Between(5_000, 7_000)*ms)
}

// keepToMainTopic drops the operations on the topics that clients create, if a recovery may lose their records.
func (g *generator) keepToMainTopic() {
	p := g.plan
	if p.RecoveryBehindCut {
		p.Operations = slices.DeleteFunc(p.Operations, func(o workloads.Op) bool { return o.Topic != "" && o.Topic != p.Workload.Topic })
	}
}

// lostPartitions is a short plan that ends with Plan.LostPartitions.
var lostPartitions = schedule{name: "lost-partitions", length: 4_000, draw: func(g *generator) {
	p, s := g.plan, g.seed.Split("lost partitions")
	p.Families = process
	g.drawConfig()
	p.Nodes, p.Small, p.LostPartitions = LostPartitionsNodes, true, true
	g.schedule(Fault{Kind: Kill, At: between(s, 1_000, 3_000), Length: 500, Target: g.target(s)})
	p.RecoverySetbacks, p.RecoveryShares = s.Chance(7, 8), s.Chance(2, 3)
	p.Scenario = &Staged{Name: "lost-partitions", Kinds: []Kind{Kill}}
	g.addWorkloadActs()
	g.addSettings()
	g.addDenseQuota()
}, edit: func(g *generator) {
	if g.plan.Thresholds[groupShards] == 1 {
		g.plan.Thresholds[groupShards] = 2 // so that a recovery can get the answers of only some shards
	}
}}

// RecoveryWindows returns the names of the steps in which the recovery of a partition waits, in their order.
// Plan.RecoverySetbacks aims at them.
func RecoveryWindows() []string {
	return []string{"recovery-census", "recovery-recorded", "recovery-takeover", "recovery-regrowth", "recovery-shards", "recovery-settled"}
}
