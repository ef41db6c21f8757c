package shares

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Share is one group in one partition. Clients tell it what they send, and what they are answered.
type Share struct {
	*model
	run   *testbed.Run
	place testbed.TopicPartition
	// leveledAt is an index from which the partition's log has the level for dead letters, or 0.
	leveledAt api.Index
}

// None is the start offset and the lag of a share that does not exist.
const None = -1

// Start returns the first offset that is neither settled nor deleted, or None.
func (s *Share) Start() api.Offset { return s.latest().start }

// Received judges a delivery, and its count.
func (s *Share) Received(member string, offset api.Offset, count int32) {
	s.claim(s.tally(deed{member, offset, deliver, count}).tell, "%s gets offset %d as delivery %d", member, offset, count)
}

// Acknowledging is called before an acknowledgement is sent. The result judges a confirmation. As in Kafka,
// one below the share's start needs no effect.
func (s *Share) Acknowledging(member string, offset api.Offset, how api.Acknowledgement_Type) func() {
	t, wasPassed := s.tally(deed{member, offset, action(how), 0}), s.wasSeen(len(s.views)-1, func(v view) bool { return offset < v.first })
	t.sent++
	return func() {
		s.claim(func() bool { return t.tell() || wasPassed() }, "%s is told that its %v of offset %d has succeeded", member, how, offset)
	}
}

// Describing is called before an operator asks for the share. The result judges the answer, which must have
// been true at some moment in between.
func (s *Share) Describing() func(start api.Offset, lag int64) {
	since, before := len(s.views)-1, s.latest()
	return func(start api.Offset, lag int64) {
		s.claim(s.wasSeen(since, func(v view) bool { return v.start == start && v.lag == lag }),
			"an operator who asks at start %d and lag %d is told of start %d and lag %d", before.start, before.lag, start, lag)
	}
}

// Resetting is called before an operator moves the start, or deletes the share with None. The result judges
// a confirmation.
func (s *Share) Resetting(to api.Offset) func() {
	since := len(s.views) - 1
	s.ordered[to]++
	return func() {
		s.claim(s.wasSeen(since, func(v view) bool { return v.first == to && v.next == to }),
			"an operator is told that the start is reset to %d", to)
	}
}

// ResetRefused is called when an operator is told that a reset has had no effect.
func (s *Share) ResetRefused(to api.Offset) {
	s.ordered[to]--
	s.claim(func() bool { return s.ordered[to] >= 0 }, "an operator is told that the start is not reset to %d", to)
}

func (s *Share) wasSeen(since int, is func(view) bool) func() bool {
	return func() bool { return slices.ContainsFunc(s.views[since:], is) }
}

func (s *Share) claim(holds func() bool, format string, args ...any) {
	if !s.run.Plan.Unrestricted && !holds() {
		s.run.Oracle.Claim(holds, s.about().ShownBy(s.run.Recorder.Len()-1).Violation(ShareNotLogged, s.run.World.Agenda.Now(),
			"%s, but by the committed log of %v, share group %q has %s", fmt.Sprintf(format, args...), s.place, s.group, text(s.describe())))
	}
}

func (s *Share) about() oracle.Subject { return s.run.AboutPartition(s.place.Topic, s.place.Number) }
