package plan

import (
	"math"
	"strings"

	"github.com/reprise-mq/reprise/broker/prng"
)

// compaction adds a pipeline of one step, whose topic is compacted.
// Segments are small and lags are short, so that one pass follows another.
func (g *generator) compaction() {
	p, s := g.plan, g.seed.Split("compacted topic")
	g.beginPipeline()
	g.shards = 1
	step, readers := drawStep(s), int(s.Below(2))
	step.Aborts, step.Stalls = s.Between(1, 4)*10, s.Below(3)*5
	p.Pipeline = Pipeline{
		Steps: []Step{step}, Partitions: int(s.Between(1, 2)), Readers: readers, KafkaReaders: 1 - readers,
		Bystander: s.Chance(5, 6), Compaction: drawCompaction(s),
	}
	if s := g.seed.Split("large table"); s.Chance(1, 4) {
		// The table exceeds a segment, and many passes fit into its minimum lag.
		c, lag := &p.Pipeline.Compaction, between(s, longLag, 2*longLag)
		c.Keys, c.MinLag, c.MaxLag, p.Pipeline.Bystander = s.Between(100, 400), lag, lag, true
	}
}

func (g *generator) tuneCompaction() {
	p, s := g.plan, g.seed.Split("pipeline settings")
	g.tunePipeline(s)
	for _, t := range thresholds {
		if s := s.Split(t.name); (t.limitsPasses() || t.name == WithGzip) && s.Chance(1, 2) {
			p.Thresholds[t.name] = logBetween(s, t.low, t.high)
		}
	}
	p.Config.SegmentBytes = 4 * kibi
	if p.Families.Disk { // so that passes read synced files, and meet their damage
		p.Config.CheckpointBytes, p.Thresholds["node.TailBytes"] = 4*kibi, 64
	}
}

// longLag is the least minimum lag of a large table, in milliseconds.
const longLag = 2_000

func (t threshold) limitsPasses() bool { return strings.HasPrefix(t.name, "node.Clean") }

func drawCompaction(s *prng.Stream) Compaction {
	return Compaction{
		Keys: logBetween(s, 2, 24), Cold: s.Below(4) * 5, Tombstones: s.Between(1, 3) * 10, Policy: Policies[drawPolicy(s)],
		DeleteRetention: Milliseconds(orNone(deleteRetention)(s)), DirtyRatio: orNone(dirtyRatio)(s),
		MinLag: Milliseconds(s.Below(2) * minLag(s)), MaxLag: Milliseconds(orNone(maxLag)(s)),
	}
}

func drawPolicy(s *prng.Stream) int64      { return []int64{0, 1, 1, 1, 2, 2}[s.Below(6)] }
func deleteRetention(s *prng.Stream) int64 { return logBetween(s, 256, 8_000) }
func minLag(s *prng.Stream) int64          { return logBetween(s, 16, 500) }
func maxLag(s *prng.Stream) int64          { return logBetween(s, 500, 4_000) }
func dirtyRatio(s *prng.Stream) int64      { return orExtreme(s, s.Between(1, 70), 1, 100) }

// addCompactionFaults changes the configs of the compacted topic, and disturbs its passes.
func (g *generator) addCompactionFaults() {
	l, s := &g.plan.Pipeline, g.seed.Split("compaction faults")
	topic := Target{Topic: l.LastTopic()}
	change := func(kind Kind, strength func(*prng.Stream) int64) {
		g.maybeAddFaults(kind, 1, 8, func(s *prng.Stream, f *Fault) { f.Target, f.Strength = topic, strength(s) })
	}
	change(CleanupPolicy, drawPolicy)
	change(DeleteRetention, func(s *prng.Stream) int64 { return orExtreme(s, orNone(deleteRetention)(s), 1, math.MaxInt64) })
	change(MinLag, func(s *prng.Stream) int64 { return orExtreme(s, orNone(minLag)(s), 1, math.MaxInt64) })
	change(MaxLag, orNone(func(s *prng.Stream) int64 {
		return orExtreme(s, max(maxLag(s), int64(l.Compaction.MinLag)), 1, math.MaxInt64)
	}))
	change(DirtyRatio, orNone(dirtyRatio))
	g.setOtherConfigs(topic)
	if s.Chance(1, 2) {
		change(RetainTime, retentionTime)
		change(RetainBytes, func(s *prng.Stream) int64 { return s.Between(4, 16) * kibi })
	}
	if l.Compaction.Policy == Policies[0] {
		g.schedule(Fault{Kind: CleanupPolicy, At: between(s, 1_000, 6_000), Target: topic, Strength: 1})
	}
	for topic.Partition = range int32(l.Width()) {
		g.disturbPasses(s, topic)
	}
}

// passEvents are the steps of a pass, in their order.
var passEvents = []string{"compaction pass begun", "compaction piece proposed", "compaction pass ended"}

// disturbPasses aims faults at the passes of a partition.
func (g *generator) disturbPasses(s *prng.Stream, partition Target) {
	p := g.plan
	aim := func(f Fault) {
		f.At, f.Target.Topic, f.Target.Partition = between(s, int64(quiet), int64(p.Safety-3*quiet)), partition.Topic, partition.Partition
		f.Moment, f.Event = Tracing, passEvents[s.Below(int64(len(passEvents)))]
		g.schedule(f)
	}
	if kinds := g.suddenKinds(); len(kinds) > 0 {
		for range s.Between(1, 2) {
			aim(g.sudden(s, kinds))
		}
	}
	if p.Families.Disk {
		for _, kind := range []Kind{BadSector, BadSector, BitFlip} {
			aim(Fault{Kind: kind, Target: Target{Node: int(g.damagedNode()) + 1}, Strength: s.Between(2, 12)})
		}
	}
	if p.Families.Disk && s.Chance(1, 2) {
		aim(Fault{Kind: FullDisk, Length: between(s, 200, 2_000), Strength: s.Below(ReserveBytes / kibi)})
	}
	if p.Families.Membership {
		script{g}.joinNode()
		aim(Fault{Kind: Move})
	}
}
