package journal

import (
	"fmt"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
)

func describeLogs(logs []*Image) (text string) {
	for _, i := range logs {
		text += fmt.Sprintf("[group %d, log %d-%d, vote %d in term %d:", i.Group, i.Replica, i.Folder, i.Hard.Vote, i.Hard.Term)
		for _, e := range i.Entries(i.First(), i.Last()+1, 1<<20) {
			text += fmt.Sprintf(" %d=%s", e.GetIndex(), e.GetData())
		}
		text += "]"
	}
	return text
}

// A log that is set aside outlasts restarts and the reuse of all files, and comes back with its vote and its entries.
func TestLogIsSetAsideAndBroughtBack(t *testing.T) {
	fx := newFixture(t, 16<<10, 3)
	fx.mustOpen()
	expect := func(step string, logs []*Image, want string) {
		t.Helper()
		if got := describeLogs(logs); got != want {
			t.Errorf("%s: the logs are %s, want %s", step, got, want)
		}
	}
	restart := func() {
		fx.sync(Update{})
		fx.mustOpen()
	}
	const old = "[group 7, log 1-2, vote 3 in term 4: 3=b 4=c]"
	fx.sync(Update{
		Group:      7,
		Install:    &Install{Replica: 1, Folder: 2, Index: 1, Term: 1},
		Hard:       &HardState{Term: 4, Vote: 3, Commit: 2},
		Entries:    []*raftpb.Entry{entry(2, 4, "a"), entry(3, 4, "b"), entry(4, 4, "c")},
		Checkpoint: &Checkpoint{Index: 2, Segment: 1, Length: 100},
	})

	fx.j.SetAside(7)
	fx.sync(Update{Group: 7, Install: &Install{Replica: 5}, Hard: &HardState{}})
	fx.sync(Update{Install: &Install{Replica: 1}})
	for index := range api.Index(100) {
		filler := entry(index+1, 1, string(make([]byte, 2000)))
		fx.sync(Update{Entries: []*raftpb.Entry{filler}, Checkpoint: &Checkpoint{Index: index}})
	}
	restart()
	expect("set aside", fx.j.AllAside(), old)
	for _, key := range fx.j.Groups() {
		if IsAside(key) && fx.j.Image(key).Replica != 0 {
			t.Error("an earlier release would open the log as a group of its own")
		}
	}

	fx.j.BringBack(7, 1)
	restart()
	expect("brought back", []*Image{fx.j.Image(7)}, old)
	expect("brought back", fx.j.AllAside(), "")

	fx.j.SetAside(7)
	fx.sync(Update{Group: 7, Install: &Install{Replica: 5, Folder: 1}, Hard: &HardState{Term: 6}})
	expect("beside a successor", fx.j.Logs(7), "[group 7, log 5-1, vote 0 in term 6:]"+old)
	fx.j.Destroy(7, 1, nil)
	restart()
	expect("destroyed", fx.j.Logs(7), "[group 7, log 5-1, vote 0 in term 6:]")
}
