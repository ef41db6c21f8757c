package plan

import (
	"math"

	"github.com/reprise-mq/reprise/broker/prng"
)

// Bounds of a topic's usual retention time, in milliseconds. They are below Plan.Liveness, the time
// allowed for recovery, so that a run can wait for records to expire and check that they go.
const (
	shortestRetention = 1_024
	longestRetention  = 16_000
)

// setRetention sets the retention limits of the workload's topic. It also schedules admin requests
// that change these limits, other configs and the number of partitions.
func (g *generator) setRetention() {
	s := g.seed.Split("retention")
	w := &g.plan.Workload
	if s.Chance(3, 4) {
		w.RetentionTime = retentionTime(s)
	}
	if s.Chance(1, 2) || w.RetentionTime == 0 {
		w.RetentionBytes = retentionBytes(s)
	}
	target := Target{Topic: w.Topic}
	act := func(kind Kind, strength func(*prng.Stream) int64) {
		s := g.seed.Split(string(kind))
		g.addFaults(s, kind, s.Between(1, 3), func(s *prng.Stream, f *Fault) {
			f.Target, f.Strength = target, strength(s)
		})
	}
	act(RetainTime, orNone(retentionTime))
	act(RetainBytes, orNone(retentionBytes))
	act(SegmentBytes, orNone(segmentBytes))
	act(MessageBytes, orNone(messageBytes))
	g.setOtherConfigs(target)
	act(AddPartitions, morePartitions)
	g.maybeAddFaults(CleanupPolicy, 1, 3, func(s *prng.Stream, f *Fault) { f.Target, f.Strength = target, drawPolicy(s) })
}

// addTopicChanges changes topics in ways that delete no record. A workload with retention has such
// changes already, and a fifth of the others get them.
func (g *generator) addTopicChanges() {
	if g.plan.Workload.Retains() || !g.seed.Split("topic changes").Chance(1, 5) {
		return
	}
	main := Target{Topic: g.plan.Workload.Topic}
	g.setOtherConfigs(main)
	g.maybeAddFaults(SegmentBytes, 1, 3, func(s *prng.Stream, f *Fault) {
		f.Target.Topic, f.Strength = oneOf(s, append(g.plan.Pipeline.Topics(), main.Topic)...), orNone(segmentBytes)(s)
	})
	g.maybeAddFaults(MessageBytes, 1, 3, func(s *prng.Stream, f *Fault) { f.Target, f.Strength = main, orNone(messageBytes)(s) })
	g.maybeAddFaults(AddPartitions, 1, 2, func(s *prng.Stream, f *Fault) { f.Target, f.Strength = main, morePartitions(s) })
}

// orNone wraps a function that draws a limit. One time in four the result is 0, for no limit.
func orNone(draw func(*prng.Stream) int64) func(*prng.Stream) int64 {
	return func(s *prng.Stream) int64 {
		if s.Chance(1, 4) {
			return 0
		}
		return draw(s)
	}
}

func retentionTime(s *prng.Stream) int64 {
	return orExtreme(s, logBetween(s, shortestRetention, longestRetention), 1, math.MaxInt64)
}

func retentionBytes(s *prng.Stream) int64 {
	return orExtreme(s, logBetween(s, 4, 96)*kibi, 1, math.MaxInt64)
}
func segmentBytes(s *prng.Stream) int64 {
	return orExtreme(s, s.Between(4, 64)*kibi, 4*kibi, 1<<30, math.MaxInt32)
}
func messageBytes(s *prng.Stream) int64 {
	return orExtreme(s, logBetween(s, 1, 24)*kibi, kibi, 10<<20, math.MaxInt32)
}
func morePartitions(s *prng.Stream) int64 { return orExtreme(s, 1, 2, 3, 9) }
