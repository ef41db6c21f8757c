package consumergroup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

func plainJoin(token string) []byte {
	return EncodeJoin(tag, now, "g", Join{Token: token, Session: 10_000, Rebalance: 60_000, Topics: []string{"t"}})
}

// Member 1 is told to give up a partition, then to keep it, then to give it up again. Its delayed
// Sync (the command that releases partitions) from the first revocation must release nothing. Only
// a Sync with the current epoch frees the partition.
func TestOldWordGivesNothingUp(t *testing.T) {
	topics := EncodeTopics(tag, now, "g", Catalogue{Version: 1, Topics: []Topic{{"t", 1, 2, 0}}})
	s := apply(plainJoin("a"), topics, plainJoin("b"), topics)
	old, _ := s.View("g", 1)
	if len(old.Gives) != 1 || len(old.Keeps) != 1 {
		t.Fatalf("member 1 is told %+v", old)
	}
	s.Apply(EncodeLeave(tag, now, "g", 2))
	s.Apply(topics)
	if kept, _ := s.View("g", 1); len(kept.Keeps) != 2 || kept.Epoch <= old.Epoch {
		t.Fatalf("member 1 is told %+v", kept)
	}
	s.Apply(plainJoin("c"))
	s.Apply(topics)
	again, _ := s.View("g", 1)
	if len(again.Gives) != 1 || again.Gives[0] != old.Gives[0] {
		t.Fatalf("member 1 is told %+v", again)
	}
	if out := s.Apply(EncodeSync(tag, now, "g", 1, old.Epoch, old.Gives)); len(out.Member.Gives) != 1 {
		t.Errorf("a word of epoch %d gives up what it was told to keep in epoch %d: %+v", old.Epoch, again.Epoch, out.Member)
	}
	if out := s.Apply(EncodeSync(tag, now, "g", 1, again.Epoch, again.Gives)); len(out.Member.Gives) != 0 {
		t.Errorf("it has given up, and is told %+v", out.Member)
	}
	if next, _ := s.View("g", 3); len(next.Keeps) != 1 {
		t.Errorf("member 3 is told %+v", next)
	}
}

// Members that join and leave at about the same time cause only one new assignment. Until then the
// old assignment applies: members keep their partitions, and a partition that is given up goes to
// its new owner.
func TestOneGenerationForAllThatComeTogether(t *testing.T) {
	topics := EncodeTopics(tag, now, "g", Catalogue{Version: 1, Topics: []Topic{{"t", 1, 4, 0}}})
	s := apply(plainJoin("a"), topics)
	generation := s.Groups()[0].Generation
	for _, token := range []string{"b", "c", "d"} {
		if out := s.Apply(plainJoin(token)); !out.Due || !s.Due("g") || !s.Rebalancing("g") {
			t.Errorf("a join is answered %+v, and a generation is due: %t", out, s.Due("g"))
		}
	}
	if out := s.Apply(plainJoin("b")); out.Due {
		t.Errorf("a join that is repeated is answered %+v", out)
	}
	s.Apply(EncodeLeave(tag, now, "g", 4))
	if v, _ := s.View("g", 1); len(v.Keeps) != 4 || v.Generation != generation {
		t.Errorf("before the generation begins member 1 is told %+v", v)
	}
	s.Apply(topics)
	v, _ := s.View("g", 1)
	if len(v.Keeps) != 2 || v.Generation != generation+1 || s.Due("g") {
		t.Errorf("member 1 is told %+v, and another generation is due: %t", v, s.Due("g"))
	}
	s.Apply(plainJoin("e"))
	s.Apply(EncodeSync(tag, now, "g", 1, v.Epoch, v.Gives))
	for id := MemberID(2); id < 4; id++ {
		if v, _ := s.View("g", id); len(v.Keeps) != 1 {
			t.Errorf("member %d is told %+v", id, v)
		}
	}
	if err := New(0, 0).Restore(s.Save()); err != nil {
		t.Error(err)
	}
}

// An offset commit does not count as a heartbeat. A member is removed by an expire command even if
// its commit is applied just before that command.
func TestCommitsSpareNobody(t *testing.T) {
	s := apply(plainJoin("a"), EncodeTopics(tag, now, "g", Catalogue{Version: 1, Topics: []Topic{{"t", 1, 1, 0}}}))
	known := s.Sessions("g")[0]
	c := Commit{Member: 1, Epoch: known.Epoch, Sequence: 1, Offsets: []Offset{{Partition{1, 0}, 5, "", 0}}}
	if out := s.Apply(EncodeCommit(tag, now, "g", c)); out.Code != api.Code_OK {
		t.Fatalf("the commit is answered %+v", out)
	}
	s.Apply(EncodeExpire(tag, now, "g", 1, known.Beats))
	if s.Has("g", 1) {
		t.Error("the member is spared")
	}
}

// A coordinator whose state has reached MaxBytes refuses only the commands that would grow the
// state. After a group is deleted, a new member can join again.
func TestCoordinatorIsFull(t *testing.T) {
	s := New(0, 1<<20)
	fill := strings.Repeat("m", MaxMetadata)
	commit := func(group string, from, n int, metadata string) Outcome {
		c := Commit{}
		for i := range n {
			c.Offsets = append(c.Offsets, Offset{Partition{1, api.Partition(from + i)}, 1, metadata, 0})
		}
		return s.Apply(EncodeCommit(tag, now, group, c))
	}
	full := 0
	for ; full < MaxBytes/MaxMetadata; full += 100 {
		if out := commit(fmt.Sprint("g", full), full, 100, fill); out.Code != api.Code_OK {
			if out.Code != api.Code_GROUPS_FULL || !strings.Contains(out.Message, "delete groups") {
				t.Fatalf("answered %+v", out)
			}
			break
		}
	}
	if s.Bytes() > MaxBytes || s.Bytes() < MaxBytes*9/10 {
		t.Errorf("full at %d bytes of %d", s.Bytes(), MaxBytes)
	}
	for size, next := MaxMetadata, 0; size > 0; size /= 2 {
		for commit("rest", next, 1, fill[:size]).Code == api.Code_OK {
			next++
		}
	}
	for what, out := range map[string]Outcome{
		"a commit": commit("g0", 1000, 1, fill), "a member": s.Apply(plainJoin(fill[:MaxToken])),
	} {
		if out.Code != api.Code_GROUPS_FULL {
			t.Errorf("%s beyond it is answered %+v", what, out)
		}
	}
	if out := commit("g0", 0, 100, fill); out.Code != api.Code_OK {
		t.Errorf("a commit of what is there is answered %+v", out)
	}
	s.Apply(EncodeDelete(tag, now, "g100"))
	if out := s.Apply(plainJoin("a")); out.Code != api.Code_OK {
		t.Errorf("a member, with room again, is answered %+v", out)
	}
	if out := s.Apply(EncodeTopics(tag, now, "g", Catalogue{Version: 1, Topics: []Topic{{"t", 1, 100_000, 0}}})); out.Code != api.Code_GROUPS_FULL {
		t.Errorf("100,000 partitions are answered %+v", out)
	}
	restored := New(0, 0)
	if err := restored.Restore(s.Save()); err != nil || restored.Bytes() != s.Bytes() {
		t.Errorf("restored %d bytes of %d: %v", restored.Bytes(), s.Bytes(), err)
	}
}

// A nearly full coordinator gets a command that deletes one topic and adds a huge one. It must
// refuse the new topic, but still remove the deleted one, because that frees memory.
func TestWhatIsGoneGoesFromAFullCoordinator(t *testing.T) {
	s := apply(plainJoin("a"), EncodeTopics(tag, now, "g", Catalogue{Version: 1, Topics: []Topic{{"t", 1, 2, 0}}}))
	for n := range MaxBytes/MaxMetadata/100 - 1 {
		c := Commit{}
		for i := range 100 {
			c.Offsets = append(c.Offsets, Offset{Partition{9, api.Partition(i)}, 1, strings.Repeat("m", MaxMetadata), 0})
		}
		s.Apply(EncodeCommit(tag, now, fmt.Sprint("other", n), c))
	}
	view, _ := s.View("g", 1)
	c := Commit{Member: 1, Epoch: view.Epoch, Offsets: []Offset{{Partition{1, 0}, 1, "m", 0}}}
	if out := s.Apply(EncodeCommit(tag, now, "g", c)); out.Code != api.Code_OK {
		t.Fatalf("answered %+v", out)
	}
	before := s.Bytes()
	refused := Catalogue{Version: 2, Topics: []Topic{{"t", 2, MaxPartitions, 0}}, Gone: []api.TopicID{1}}
	if out := s.Apply(EncodeTopics(tag, now, "g", refused)); out.Code != api.Code_GROUPS_FULL {
		t.Fatalf("%d partitions are answered %+v", MaxPartitions, out)
	}
	view, _ = s.View("g", 1)
	if len(view.Keeps)+len(view.Gives)+len(s.Offsets("g")) > 0 || s.Bytes() >= before || len(s.Known("g").Topics) > 0 {
		t.Errorf("of a topic that is gone %+v and %v are there, with %d bytes of %d", view, s.Offsets("g"), s.Bytes(), before)
	}
	if out := s.Apply(EncodeTopics(tag, now, "g", Catalogue{Version: 2, Topics: []Topic{{"t", 2, 3, 0}}})); out.Code != api.Code_OK {
		t.Errorf("3 partitions are answered %+v", out)
	}
	if view, _ = s.View("g", 1); len(view.Keeps) != 3 {
		t.Errorf("the member is told %+v", view)
	}
	if err := New(0, 0).Restore(s.Save()); err != nil {
		t.Error(err)
	}
}

// MaxTopics applies to a group's current subscriptions. When a member changes its subscription, its
// former topics no longer count.
func TestMemberWantsOtherTopics(t *testing.T) {
	join := func(id MemberID, from, to int) []byte {
		j := Join{Member: id, Session: 10_000, Rebalance: 60_000}
		for n := from; n < to; n++ {
			j.Topics = append(j.Topics, fmt.Sprint("topic", n))
		}
		return EncodeJoin(tag, now, "g", j)
	}
	most := boundsAt(0).topics
	s := apply(join(0, 0, most))
	if out := s.Apply(join(1, most/2, most*3/2)); out.Code != api.Code_OK {
		t.Errorf("other topics are answered %+v", out)
	}
	if out := s.Apply(join(0, most/2, most)); out.Code != api.Code_OK {
		t.Errorf("another member, of the same topics, is answered %+v", out)
	}
	for _, more := range [][]byte{join(0, 0, 1), join(1, most, most*3/2+1)} {
		if out := s.Apply(more); out.Code != api.Code_INVALID_REQUEST || !strings.Contains(out.Message, "use more groups") {
			t.Errorf("a topic too many is answered %+v", out)
		}
	}
}

// A client takes the place of a static member and numbers its commits from 1 again. The coordinator
// must not take these commits for copies of the former client's commits.
func TestHeirCountsItsCommitsAnew(t *testing.T) {
	join := func(token string) []byte {
		return EncodeJoin(tag, now, "g", Join{Token: token, Instance: "i", Session: 10_000, Rebalance: 60_000, Topics: []string{"t"}})
	}
	s := apply(join("a"), EncodeTopics(tag, now, "g", Catalogue{Version: 1, Topics: []Topic{{"t", 1, 1, 0}}}))
	commit := func(member MemberID, sequence uint64, offset api.Offset) {
		t.Helper()
		view, _ := s.View("g", member)
		c := Commit{Member: member, Epoch: view.Epoch, Sequence: sequence, Offsets: []Offset{{Partition{1, 0}, offset, "", 0}}}
		if out := s.Apply(EncodeCommit(tag, now, "g", c)); out.Code != api.Code_OK {
			t.Errorf("commit %d of member %d is answered %v: %s", sequence, member, out.Code, out.Message)
		}
		if got := s.groups["g"].offsets[Partition{1, 0}].Offset; got != offset {
			t.Errorf("after commit %d of member %d offset %d is committed, want %d", sequence, member, got, offset)
		}
	}
	commit(1, 1, 3)
	commit(1, 2, 5)
	heir := s.Apply(join("b")).Member.ID
	commit(heir, 1, 7)
	commit(heir, 2, 9)
}
