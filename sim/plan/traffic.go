package plan

import (
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/workloads"
)

// diversifyClients brings into the few seconds of a dense plan what clients and operators do now and then in a long one.
func (g *generator) diversifyClients() {
	p, s := g.plan, g.seed.Split("diverse clients")
	p.Habits.Restless = s.Chance(2, 3)
	g.addDenseQuota()
	if s.Chance(1, 3) && !g.hasFault(RogueProducer) {
		p.Families.Load = true
		g.schedule(Fault{Kind: RogueProducer, Length: p.Safety, Target: g.sharedPartition(s), Strength: s.Between(30, 60)})
	}
	if s.Chance(1, 4) && !g.hasFault(Permit) {
		p.Families.Membership = true
		g.schedule(Fault{Kind: Permit, Strength: s.Between(20, 60)})
	}
	if s.Chance(1, 2) && g.hasFault(FailCalls) && !g.hasFault(KafkaAdmin) { // its requests take the most inner calls
		g.schedule(Fault{Kind: KafkaAdmin, At: denseStart, Strength: s.Between(50, 150)})
	}
	if s.Chance(1, 2) && !p.Pipeline.Used() {
		g.wave = oneOf[Milliseconds](s, 250, 500, 1_000)
		g.lowerThresholds(s, "client.BatchBytes", "client.MinRecycledBytes")
	}
}

// gatherWaves moves the operations of each wave to its end, in their order. Producers then fill their windows,
// and requests wait for each other. At an even pace, each is answered before the next begins.
func (g *generator) gatherWaves() {
	if g.wave == 0 {
		return
	}
	wave, factor := histories.Time(g.wave)*histories.Time(millisecond), histories.Time(logBetween(g.seed.Split("waves"), 16, 1_000))
	for i := range g.plan.Operations {
		o := &g.plan.Operations[i]
		left := wave - o.At%wave
		o.At += left - left/factor
	}
}

// silencePartitions gives the odd partitions no records during one half of some plans. Readers and groups then
// begin in empty logs, or have offsets that no later commit repairs.
func (g *generator) silencePartitions() {
	w, s := &g.plan.Workload, g.seed.Split("silence")
	if !w.Latest && !s.Chance(1, 4) {
		return
	}
	early := s.Chance(1, 2)
	for i := range g.plan.Operations {
		switch o := &g.plan.Operations[i]; o.Action {
		case workloads.Produce, workloads.ProducePlain, workloads.ProduceNone:
			if (o.At < w.Length/2) == early {
				o.Partition -= o.Partition % 2
			}
		}
	}
}
