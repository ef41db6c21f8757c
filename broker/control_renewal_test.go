package broker

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/journal"
)

func TestSnapshotCoversALogThatIsSetAside(t *testing.T) {
	inTerm3 := &journal.Image{Base: journal.Base{Index: 10, Term: 3}}
	checkpointed := &journal.Image{Base: journal.Base{Index: 1, Term: 1}, Checkpoint: journal.Checkpoint{Index: 10}}
	for _, c := range []struct {
		name        string
		log         *journal.Image
		index, term uint64
		want        bool
	}{
		{"as long", inTerm3, 10, 3, true},
		{"one entry short", inTerm3, 9, 3, false},
		{"shorter, but of a later term", inTerm3, 9, 4, true},
		{"as long as a checkpoint", checkpointed, 10, 3, true},
		{"short of a checkpoint, whose term is unknown", checkpointed, 9, 3, false},
	} {
		if got := covers(&raftpb.SnapshotMetadata{Index: &c.index, Term: &c.term}, c.log); got != c.want {
			t.Errorf("%s: covers is %t, want %t", c.name, got, c.want)
		}
	}
}
