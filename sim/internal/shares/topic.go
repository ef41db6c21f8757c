package shares

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// This file judges dead-letter topics by their committed logs. Other oracles check that such a log outlasts any
// loss of power.

// Kafka's headers of a dead letter, and its two reasons. The judge spells them out, so that it notices a change.
var letterHeaders = []string{
	"__dlq.errors.topic", "__dlq.errors.partition", "__dlq.errors.offset",
	"__dlq.errors.group", "__dlq.errors.delivery.count", "__dlq.errors.message",
}

const (
	rejectedMessage  = "Offset rejected by client."
	exhaustedMessage = "Offset delivery count exceeded the threshold."
	// headerBytes exceeds what a batch with one letter takes besides the key and the value.
	headerBytes = 400
)

// storedIn judges the records that an entry has added to a partition of the group's dead-letter topic.
func (g *Group) storedIn(p *meta.Partition, index api.Index, state *partition.State) {
	for ; g.read[p.Group] < state.End(); g.read[p.Group]++ {
		at := g.read[p.Group]
		if end := g.run.Oracle.Leaps(p.Group).Skip(at); end > at {
			g.read[p.Group] = end - 1
			continue
		}
		r, _ := g.run.Oracle.RecordAt(p.Group, at, g.codecs)
		about := g.run.AboutPartition(p.Topic.Name, p.Number).At(index)
		from, l, err := readLetter(r, g.Name)
		if err == nil && g.run.Former != nil && slices.Contains(g.run.Former.Topics(), from.Topic) {
			continue // the model of that share has ended with the former cluster
		}
		if err == nil && int(from.Number)%len(p.Topic.Partitions) != int(p.Number) {
			err = fmt.Errorf("it is about %v, whose letters belong in another partition", from)
		}
		if err != nil {
			g.run.FailAbout(WrongLetter, about, "offset %d of %v is no dead letter of share group %q: %v", at, p, g.Name, err)
			return
		}

		s := g.In(from)
		s.stored[l]++
		g.run.Oracle.Claim(func() bool { return s.owed[l] }, about.Violation(WrongLetter, g.run.World.Agenda.Now(),
			"offset %d of %v is a dead letter of %v, but by the committed log of %v, share group %q has not given that record up so", at, p, l, from, g.Name))
		if why := g.wrongContent(r, from, l.offset); why != "" {
			g.run.FailAbout(WrongLetter, about, "offset %d of %v, the dead letter of offset %d of %v, %s", at, p, l.offset, from, why)
		}
	}
}

// readLetter returns what the headers of a group's dead letter say.
func readLetter(r batch.Record, group string) (from testbed.TopicPartition, l letter, err error) {
	var names, values []string
	for _, h := range r.Headers {
		names = append(names, h.Key)
		values = append(values, string(h.Value))
	}
	if !slices.Equal(names, letterHeaders) {
		return from, l, fmt.Errorf("it has the headers %q", names)
	}
	number, badNumber := strconv.ParseUint(values[1], 10, 31)
	offset, badOffset := strconv.ParseUint(values[2], 10, 63)
	deliveries, badDeliveries := strconv.ParseUint(values[4], 10, 15)
	known := values[5] == rejectedMessage || values[5] == exhaustedMessage
	if errors.Join(badNumber, badOffset, badDeliveries) != nil || values[3] != group || !known {
		return from, l, fmt.Errorf("its headers say %q", values)
	}
	from = testbed.TopicPartition{Topic: values[0], Number: api.Partition(number)}
	return from, letter{api.Offset(offset), int32(deliveries), values[5] == rejectedMessage}, nil
}

// wrongContent compares a letter with its record. A record that the oracle has not seen has no letter either.
func (g *Group) wrongContent(r batch.Record, from testbed.TopicPartition, offset api.Offset) string {
	id := g.run.GroupOf(from)
	source, found := g.run.Oracle.RecordAt(id, offset, g.codecs)
	if !found {
		return ""
	}
	limit := cmp.Or(g.run.Plan.Thresholds[plan.MaxBatchBytes], meta.DefaultMessageBytes)
	if d := g.DeadLetters; d.MaxBytes > 0 {
		limit = min(limit, d.MaxBytes)
	}
	fits := int64(headerBytes+len(source.Key)+len(source.Value)) <= limit
	return compareContent(r, source, g.DeadLetters.Copy, fits && g.run.Oracle.Deliverable(id, offset, false))
}

// compareContent says what is wrong with the key and the value of a letter, or returns "". Only a record that is
// gone or too large is not copyable.
func compareContent(r, source batch.Record, copies, copyable bool) string {
	same := func(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
	bare := r.Key == nil && r.Value == nil
	switch {
	case !copies && !bare:
		return "has a key or a value, although the group copies no records"
	case !copies, bare && !copyable, same(r.Key, source.Key) && same(r.Value, source.Value):
		return ""
	}
	return fmt.Sprintf("has the key %.40q and the value %.40q, but the record has %.40q and %.40q", r.Key, r.Value, source.Key, source.Value)
}

// confirmLetters checks that the letters which an entry has marked as written are in the topic.
func (g *Group) confirmLetters(s *Share, index api.Index) {
	for _, l := range s.unconfirmed {
		g.run.Counts.DeadLetters++
		written := s.written[l]
		g.run.Oracle.Claim(func() bool { return s.stored[l] >= written }, s.about().At(index).Violation(LostLetter, g.run.World.Agenda.Now(),
			"entry %d of %v marks the dead letter of %v, as written, but the committed log of topic %s lacks it", index, s.place, l, g.topic))
	}
	s.unconfirmed = nil
}

// expectLetters is called when an acknowledgement reaches a leader. The result judges its confirmation: a group that
// gets its topic late must keep letters as soon as the leader has applied the config, and the partition's new level.
func (g *Group) expectLetters(s *Share, where seat) (confirmed func()) {
	o := g.run.Oracle
	if g.namedAt == 0 && g.topic != "" && o.Meta().GroupConfig(g.Name).DeadLetterTopic == g.topic {
		g.namedAt = o.LastCommitted(api.MetaGroup)
	}
	knows := func(id api.GroupID, index api.Index) bool { return index > 0 && o.AppliedOn(where.node, id) >= index }
	if s.hasKept || !knows(api.MetaGroup, g.namedAt) || !knows(where.partition, s.leveledAt) {
		return func() {}
	}
	return func() {
		o.Claim(func() bool { return s.hasKept }, s.about().On(where.node).Violation(LostLetter, g.run.World.Agenda.Now(),
			"%s knows that share group %q has the dead-letter topic %s, but keeps no letters in %v", where.node, g.Name, g.topic, s.place))
	}
}

// LettersWait reports whether the group has given up a record whose letter is not written yet.
func (g *Group) LettersWait() bool { return g.unwritten().Exists() }

func (g *Group) unwritten() testbed.Unmet {
	for _, p := range g.run.PartitionsOf(g.run.Plan.Topics()...) {
		if s := g.shares[p]; s != nil && len(s.waiting) > 0 {
			return testbed.NotYet(s.about(), "%d dead letters of share group %q wait in %v for topic %s", len(s.waiting), g.Name, p, g.topic)
		}
	}
	return testbed.Unmet{}
}
