package consumergroup

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/sim/statediff"
)

func shareBeat(id string, epoch int32, topics ...string) []byte {
	return EncodeConsumerBeat(tag, now, &api.ConsumerBeatRequest{
		Group: "s", Share: true, Member: &api.KafkaMember{Id: id, Generation: epoch}, Names: &api.ConsumerBeatRequest_Names{Topics: topics},
	})
}

// shareExample has every command of share groups. It leaves group s with a member, and r with a change.
func shareExample() [][]byte {
	return [][]byte{
		command.EncodeLevel(tag, now, api.ShareLevel),
		EncodeResetShares(tag, now, "r", []Offset{{Partition: Partition{3, 1}, Offset: 7}, {Partition: Partition{4, 0}}}),
		EncodeSharesChanged(tag, now, "r", api.FencingEpochs+1),
		EncodeDeleteShares(tag, now, &api.DeleteOffsetsRequest{Group: "r", Partitions: []*api.GroupPartition{{TopicId: 3, Topic: "t"}}}),
		shareBeat("a", JoinEpoch, "t"),
		EncodeTopics(tag, now, "s", Catalogue{Version: 7, Topics: []Topic{{"t", 3, 2, 0}}}),
	}
}

// These bytes must never change, because existing logs and saved states contain them.
func TestGoldenOfShareLevel(t *testing.T) {
	want := []string{
		"013301ac02e8070172020301070004000000",
		"013501ac02e80701728180808010",
		"013401ac02e80701720103000174",
		"013201ac02e8070173016100000000000000010101740000",
		"47080b8080400600005ee807e8070184808080100201720000e80700000000000003010400018280808010010301ffffffff" +
			"ffffffffff0100000001730100000701017403020101016100c8df02e8070001017484808080100100000000000003010000" +
			"0001017400008380808010000203000301020300030100000000000000000000008088b2a002",
	}
	for i, data := range append(shareExample()[1:5], apply(shareExample()...).Save()) {
		if got := fmt.Sprintf("%x", data); got != want[i] {
			t.Errorf("%d is %q", i, got)
		}
	}
}

func TestShareCommandsWaitForTheirLevel(t *testing.T) {
	s := New(api.ShareLevel-1, 0)
	for _, c := range shareExample()[1:5] {
		if out := s.Apply(c); out.Code != api.Code_INVALID_REQUEST || len(s.Groups()) > 0 {
			t.Errorf("%x: %+v", c, out)
		}
	}
}

func TestShareGroupLastsAsLongAsItsShares(t *testing.T) {
	s, clock := apply(append(shareExample(), shareBeat("a", LeaveEpoch))...), api.Milliseconds(now)
	wait := func() {
		for end := clock + 2*Retention; clock < end; clock += expireEvery {
			s.Apply(EncodeSharesChanged(tag, clock, "r", 0))
		}
	}
	if wait(); len(s.Shares("s")) != 2 || !slices.Equal(s.Used("s"), []api.TopicID{3}) {
		t.Fatalf("the shares are %v", s.Shares("s"))
	}
	s.Apply(EncodeTopics(tag, clock, "s", Catalogue{Version: 8, Gone: []api.TopicID{3}}))
	if wait(); s.IsShare("s") || s.ShareChange("r") == nil {
		t.Errorf("the groups are %v", s.Groups())
	}
}

func TestRecoveryKeepsSharesAndRaisesTheirEpochs(t *testing.T) {
	const floor = 1 << 40
	s := apply(append(shareExample(), EncodeReopen(tag, now, floor), EncodeDelete(tag, now, "s"))...)
	if err := statediff.Restore(s, New(0, 0)); err != nil {
		t.Fatal(err)
	}
	if old, next := s.ShareChange("r"), s.ShareChange("s"); old.Epoch >= floor || next.Epoch <= floor || len(next.Starts) != 2 {
		t.Errorf("the changes are %v and %v", old, next)
	}
}

func TestShareAssignment(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, topics := New(api.ShareLevel, 0), []Topic{{"t", 1, 1, 0}, {"u", 2, 1, 0}}
		subscriptions := [][]string{{"t", "u"}, {"t"}, {"u"}}[:rapid.IntRange(1, 3).Draw(t, "subscriptions")]
		s.Apply(shareBeat("first", JoinEpoch, "t", "u"))
		g, id := s.groups["s"], rapid.StringMatching("[a-p]")
		t.Repeat(map[string]func(*rapid.T){
			"join": func(t *rapid.T) {
				s.Apply(shareBeat(id.Draw(t, "id"), JoinEpoch, rapid.SampledFrom(subscriptions).Draw(t, "topics")...))
			},
			"leave": func(t *rapid.T) { s.Apply(shareBeat(id.Draw(t, "id"), LeaveEpoch)) },
			"grow": func(t *rapid.T) {
				topics[rapid.IntRange(0, 1).Draw(t, "topic")].Partitions += rapid.Int32Range(0, 1).Draw(t, "more")
			},
			"": func(t *rapid.T) {
				s.Apply(EncodeTopics(tag, now, "s", Catalogue{Topics: topics}))
				if c := s.ShareChange("s"); c != nil {
					checkWithheld(t, s, c)
					s.Apply(EncodeSharesChanged(tag, now, "s", c.Epoch))
					s.Apply(EncodeTopics(tag, now, "s", Catalogue{Topics: topics}))
				}
				checkShared(t, g, len(subscriptions) == 1)
				epoch := s.epochs.last
				if g.beginGeneration(); s.epochs.last != epoch {
					t.Fatal("a rebalance without a cause moves partitions")
				}
				if err := statediff.Restore(s, New(0, 0)); err != nil {
					t.Fatal(err)
				}
			},
		})
	})
}

func checkWithheld(t *rapid.T, s *State, c *ShareChange) {
	for _, m := range s.groups["s"].sortedMembers() {
		if slices.Contains(m.shared, c.Starts[0].Partition) {
			t.Fatalf("a member has %v during the change %v", m.shared, c)
		}
	}
	out := s.Apply(shareBeat("first", JoinEpoch, "t", "u"))
	if err := statediff.Restore(s, New(0, 0)); err != nil || out.Code != api.Code_OK {
		t.Fatal(err, out)
	}
}

func checkShared(t *rapid.T, g *group, balanced bool) {
	readers, loads := map[Partition]int{}, []int{}
	for _, m := range g.sortedMembers() {
		loads = append(loads, len(m.shared))
		for i, p := range m.shared {
			if readers[p]++; slices.Index(m.shared, p) != i || !g.shares.used[p] || !slices.Contains(m.topics, g.topics[p.Topic-1].Name) {
				t.Fatalf("a member of %v has %v", m.topics, m.shared)
			}
		}
	}
	counts := slices.Collect(maps.Values(readers))
	if len(readers) != int(g.topics[0].Partitions+g.topics[1].Partitions) || slices.Min(loads) == 0 ||
		balanced && (slices.Max(loads)-slices.Min(loads) > 1 || slices.Max(counts) != slices.Min(counts)) {
		t.Fatalf("the members have %v partitions, with the readers %v", loads, readers)
	}
}

// A leader that has checked three joins before it has applied any must not get three members.
func TestCappedJoins(t *testing.T) {
	join := func(id string, most int) []byte {
		return EncodeCappedJoin(tag, now, &api.ConsumerBeatRequest{Group: "s", Member: &api.KafkaMember{Id: id}}, most)
	}
	if old := New(api.ShareLevel, 0); old.Apply(join("a", 2)).Code == api.Code_OK {
		t.Error("a shard of level 11 applies the command")
	}
	s := New(api.ProductionLevel, 0)
	for _, step := range []struct {
		id   string
		most int
		want api.Code
	}{
		{"a", 2, api.Code_OK}, {"b", 2, api.Code_OK}, {"c", 2, api.Code_GROUPS_FULL}, {"b", 1, api.Code_OK}, {"c", 3, api.Code_OK},
	} {
		if got := s.Apply(join(step.id, step.most)).Code; got != step.want {
			t.Errorf("%+v: got %v", step, got)
		}
	}
}

func TestShareAssignmentIsSticky(t *testing.T) {
	s := New(api.ShareLevel, 0)
	for _, step := range []struct {
		id    string
		epoch int32
		want  string
	}{
		{"a", JoinEpoch, "a012"}, {"b", JoinEpoch, "a01b2"}, {"c", JoinEpoch, "a0b2c1"}, {"d", JoinEpoch, "a01b2c12d0"},
		{"e", JoinEpoch, "a01b2c1d0e2"}, {"a", LeaveEpoch, "b02c1d01e2"},
	} {
		s.Apply(shareBeat(step.id, step.epoch, "t"))
		s.Apply(EncodeTopics(tag, now, "s", Catalogue{Topics: []Topic{{"t", 1, 3, 0}}}))
		got := ""
		for _, m := range s.groups["s"].sortedMembers() {
			got += m.token
			for _, p := range m.shared {
				got += fmt.Sprint(p.Number)
			}
		}
		if got != step.want {
			t.Errorf("got %s, want %s", got, step.want)
		}
	}
}
