package journal

import (
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
)

// The files are reused several times, so their names do not give their order.
func TestOpenReadsEachFileOnce(t *testing.T) {
	fx := newFixture(t, 4096, 5)
	fx.mustOpen()
	for i := api.Index(1); i <= 60; i++ {
		fx.sync(Update{Group: 1, Entries: []*raftpb.Entry{entry(i, 1, strings.Repeat("x", 600))}})
		fx.sync(Update{Group: 1, Checkpoint: &Checkpoint{Index: i - 1}})
		if i%7 != 0 {
			continue
		}
		fx.disk.Restart()
		fx.disk.Loads, fx.disk.Lists = 0, 0
		want := 1 + 2*len(fx.disk.Names()) // the listing; of each file the first sector, and then all
		fx.mustOpen()
		if reads := fx.disk.Loads + fx.disk.Lists; reads != want || fx.j.Image(1).Last() != i {
			t.Fatalf("after entry %d: %d reads, want %d; the last entry is %d", i, reads, want, fx.j.Image(1).Last())
		}
	}
}

func TestOnlyAJournalThatWritesMuchGrows(t *testing.T) {
	const fileBytes = 64 << 10
	fx := newFixture(t, fileBytes, 8)
	for term := api.Term(1); term <= 6; term++ {
		fx.disk.Restart()
		fx.mustOpen()
		fx.sync(Update{Group: 1, Hard: &HardState{Term: term}})
	}
	if n := len(fx.disk.Names()); n != minFiles {
		t.Fatalf("%d files after six starts, want %d", n, minFiles)
	}
	fx.sync(Update{Group: 1, Entries: []*raftpb.Entry{entry(1, 1, strings.Repeat("x", fileBytes/spareShare))}})
	if n := len(fx.disk.Names()); n != minFiles+1 {
		t.Fatalf("%d files after a large entry, want %d", n, minFiles+1)
	}
}
