package consumergroup

import (
	"maps"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/logclock"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// monitor knows a shard's offsets from its changes alone.
type monitor struct {
	next    api.Offset
	offsets map[key]Offset
}

func (m *monitor) catchUp(t *rapid.T, s *State) {
	for c := range s.ChangesFrom(m.next) {
		if c.Position < m.next || c.Position >= s.ChangesEnd() {
			t.Fatalf("%+v is not between %d and %d", c, m.next, s.ChangesEnd())
		}
		m.next = c.Position + 1
		delete(m.offsets, c.key)
		if o, there := s.Committed(c.Group, c.Partition); there {
			m.offsets[c.key] = o
		}
	}
	want := map[key]Offset{}
	for _, g := range s.Groups() {
		for _, o := range s.Offsets(g.Name) {
			want[key{g.Name, o.Partition}] = o
		}
	}
	if !maps.Equal(m.offsets, want) {
		t.Fatalf("the monitor has %v, want %v", m.offsets, want)
	}
}

func firstPartitions(topic api.TopicID, count int, offset api.Offset) []Offset {
	list := make([]Offset, count)
	for i := 1; i < count; i++ {
		list[i].Partition.Number = list[i-1].Partition.Number + 1
	}
	for i := range list {
		list[i].Partition.Topic, list[i].Offset = topic, offset
	}
	return list
}

func drawOffsetCommand(t *rapid.T, step int) []byte {
	var tag command.Tag
	now, number := api.Milliseconds(step), uint64(step/8+1)
	name, topic := rapid.SampledFrom([]string{"a", "b"}).Draw(t, "group"), api.TopicID(rapid.IntRange(1, 2).Draw(t, "topic"))
	count := rapid.IntRange(1, pagePositions/4).Draw(t, "partitions")
	c := Commit{Offsets: firstPartitions(topic, count, api.Offset(step))}
	return rapid.SampledFrom([][]byte{
		EncodeCommit(tag, now, name, c),
		command.EncodeLevel(tag, now, api.SettingsLevel),
		EncodeStage(tag, now, name, &Stage{Producer: transaction.Producer{ID: 7}, Number: api.TransactionNumber(number), Commit: c}),
		EncodeMarker(tag, now, &api.WriteMarkerRequest{ProducerId: 7, Number: number, Commit: step%2 == 0}),
		EncodeReset(tag, now, name, firstPartitions(topic, count, Forget)),
		EncodeDelete(tag, now, name),
		EncodeTopics(tag, now, name, Catalogue{Gone: []api.TopicID{topic}}),
		EncodeTruncation(tag, now, Truncation{Group: 1, Partition: Partition{Topic: topic}}),
		EncodeReopen(tag, now, uint64(step+2)*api.FencingEpochs),
	}).Draw(t, "command")
}

func TestChangesTellEveryOffset(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, follows := New(api.SettingsLevel-1, 1<<20), monitor{offsets: map[key]Offset{}}
		for step := range 30 {
			s.Apply(drawOffsetCommand(t, step))
			if s.Level() == api.SettingsLevel {
				follows.catchUp(t, s)
				(&monitor{offsets: map[key]Offset{}}).catchUp(t, s)
			}
			if restored := New(0, 0); step%10 == 9 {
				if err := statediff.Restore(s, restored); err != nil {
					t.Fatal(err)
				}
				s = restored
			}
		}
	})
}

func TestDeletionsAreBounded(t *testing.T) {
	var tag command.Tag
	s := New(api.SettingsLevel, 1<<20)
	s.Apply(EncodeCommit(tag, 0, "g", Commit{Offsets: firstPartitions(1, MaxDeletions+5, 0)}))
	s.Apply(EncodeDelete(tag, 0, "g"))
	if n := len(slices.Collect(s.ChangesFrom(0))); n != MaxDeletions {
		t.Errorf("%d deletions are kept", n)
	}
	s.Apply(EncodeCommit(tag, logclock.Expiry, "other", Commit{Offsets: firstPartitions(1, 1, 0)}))
	if n := len(slices.Collect(s.ChangesFrom(0))); n != 1 {
		t.Errorf("%d changes are left after a day, want the new commit", n)
	}
}

// A commit and a read of it must not get slower with the offsets of other groups.
func BenchmarkCommitAndReadChange(b *testing.B) {
	for _, others := range []int{1, MaxOffsets} {
		b.Run(strconv.Itoa(others), func(b *testing.B) {
			s := New(api.SettingsLevel, 1<<20)
			s.Apply(EncodeCommit(command.Tag{}, 0, "other", Commit{Offsets: firstPartitions(1, others, 0)}))
			commit := EncodeCommit(command.Tag{}, 0, "g", Commit{Offsets: firstPartitions(1, 1, 0)})
			for b.Loop() {
				end := s.ChangesEnd()
				if s.Apply(commit); len(slices.Collect(s.ChangesFrom(end))) != 1 {
					b.Fatal("the commit is no change")
				}
			}
		})
	}
}
