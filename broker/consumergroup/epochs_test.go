package consumergroup

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
)

// TestOwnersAreFenced checks that each new owner of a partition has a higher epoch than all owners
// before. The partition goes from a static member to the next process of that member, to another
// member, back to the first, and to a new group of the same name.
func TestOwnersAreFenced(t *testing.T) {
	topics := EncodeTopics(tag, now, "g", Catalogue{Version: 1, Began: 9, Topics: []Topic{{"t", 1, 1, 0}}})
	join := func(token, instance string) []byte {
		return EncodeJoin(tag, now, "g", Join{Token: token, Instance: instance, Session: MinSession, Rebalance: MinSession, Topics: []string{"t"}})
	}
	s := New(0, 1<<20)
	s.Apply(join("old", ""))
	s.Apply(command.EncodeLevel(tag, now, 1))
	var last Epoch
	for step, commands := range [][][]byte{
		{topics},
		{EncodeLeave(tag, now, "g", 1), join("a", "i"), topics},
		{join("b", "i")}, // takes the place of the static member, and no generation begins
		{join("c", ""), EncodeLeave(tag, now, "g", 3), topics},
		{join("d", "i"), EncodeLeave(tag, now, "g", 4), topics},
		{EncodeLeave(tag, now, "g", 5), join("e", ""), topics}, // the group was deleted, because it had no offsets
	} {
		for _, c := range commands {
			s.Apply(c)
		}
		sessions := s.Sessions("g")
		view, _ := s.View("g", sessions[0].Member)
		if len(sessions) != 1 || len(view.Keeps) != 1 || view.Epoch <= last || view.Epoch < api.FencingEpochs {
			t.Fatalf("step %d: %d members; one is told %+v after epoch %d", step, len(sessions), view, last)
		}
		last = view.Epoch
	}
}

// TestAddedPartitions checks that a member is told which partitions were added after its group
// began. The topic grows from 2 to 4 partitions while the group is empty. The next member must see
// partitions 2 and 3 as added, even after Save and Restore.
func TestAddedPartitions(t *testing.T) {
	s := New(1, 1<<20)
	s.Apply(plainJoin("a"))
	s.Apply(EncodeTopics(tag, now, "g", Catalogue{Version: 1, Began: 9, Topics: []Topic{{"t", 1, 2, 0}}}))
	if view, _ := s.View("g", 1); len(view.Keeps) != 2 || view.Added != nil {
		t.Errorf("told %+v", view)
	}
	s.Apply(EncodeCommit(tag, now, "g", Commit{Member: 1, Epoch: s.groups["g"].members[1].epoch, Offsets: []Offset{{Partition: Partition{1, 0}}}}))
	s.Apply(EncodeLeave(tag, now, "g", 1))
	if known := s.Known("g"); known.Began != 9 {
		t.Fatalf("known is %+v", known)
	}
	s.Apply(plainJoin("b"))
	s.Apply(EncodeTopics(tag, now, "g", Catalogue{Version: 2, Began: 9, Topics: []Topic{{"t", 1, 4, 2}}}))
	again := New(0, 0)
	if err := again.Restore(s.Save()); err != nil {
		t.Fatal(err)
	}
	if view, _ := again.View("g", 2); len(view.Keeps) != 4 || !slices.Equal(view.Added, []Partition{{1, 2}, {1, 3}}) {
		t.Errorf("told %+v", view)
	}
}

// TestGoldenOfLevel1 checks the exact bytes of commands and saved states at cluster level 1.
func TestGoldenOfLevel1(t *testing.T) {
	catalogue := EncodeTopics(tag, now, "g", Catalogue{Version: 7, Began: 300, Topics: []Topic{{"t", 3, 2, 1}}, Gone: []api.TopicID{5}})
	s := New(1, 1<<20)
	s.Apply(plainJoin("a"))
	s.Apply(catalogue)
	for _, golden := range []struct {
		what, want string
		have       []byte
	}{
		{"catalogue", "010901ac02e807" + "0167" + "07" + "0101740302" + "ac02" + "01" + "0105", catalogue},
		// On the next line, "8280808010" is the last epoch and the final "01" is the group count.
		{"state", "4704" + "01" + "808040" + "0200002be807e807" + "01" + "8280808010" + "01" +
			"0167" + "01000007" + "0101740302" + "01" + "01016100904ee0d4030001017482808080100100" + "020300030102030001828080801082808080100301018280808010828080801000" +
			"ac0201", s.Save()},
	} {
		if have := hex.EncodeToString(golden.have); have != golden.want {
			t.Errorf("%s is\n%s, want\n%s", golden.what, have, golden.want)
		}
	}
	if out := New(0, 0).Apply(catalogue); out.Code != api.Code_INVALID_REQUEST {
		t.Errorf("at level 0 a command of level 1 is answered %+v", out)
	}
}
