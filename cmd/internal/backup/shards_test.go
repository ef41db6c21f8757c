//go:build unix

package backup

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
)

// nameAt returns a name for a group or a transactional id in a shard.
func (f *fixture) nameAt(prefix string, shard api.Partition) string {
	m, err := f.Metadata(f.t.Context(), api.GroupsTopic)
	f.must(err)
	for n := range 1000 {
		if name := fmt.Sprint(prefix, n); api.GroupShard(name, len(m.Topics[0].Partitions)) == shard {
			return name
		}
	}
	f.t.Fatalf("there is no shard %d", shard)
	return ""
}

func TestOneCoordinatorDown(t *testing.T) {
	f := newFixture(t)
	f.produce("a b c d e f")
	first, err := f.run()
	f.must(err)
	p := &api.GroupPartition{Topic: "t", TopicId: uint64(first.Topics[0].ID)}
	commitAndRun := func(offset int64, wantDown, wantUp api.Offset) Result {
		t.Helper()
		for _, name := range []string{f.nameAt("down", 0), f.nameAt("up", 1)} {
			f.must(f.ImportOffsets(t.Context(), name, []*api.GroupOffset{{Partition: p, Offset: offset}}))
		}
		r, err := f.run()
		f.must(err)
		if len(r.Groups) != 2 || r.Groups[0].Offsets[0].Offset != wantDown || r.Groups[1].Offsets[0].Offset != wantUp {
			t.Fatalf("the groups are %v, want the offsets %d and %d", r.Groups, wantDown, wantUp)
		}
		return r
	}
	commitAndRun(1, 1, 1)
	f.shardError = outage()
	f.wantShortfall(commitAndRun(2, 1, 2), "its groups")

	// The other coordinators are paused, so their open transactions have committed no offset.
	defer f.begin(f.nameAt("open", 1), "x")(nil)
	commitDuringCut := func() {
		end := f.begin(f.nameAt("busy", 1), "y")
		f.afterBounds = sync.OnceFunc(func() { end(nil) })
	}
	commitDuringCut()
	f.options.TransactionWait = time.Minute
	f.wantShortfall(commitAndRun(3, 1, 3), "its groups")

	commitDuringCut()
	f.pauseError, f.options.TransactionWait = outage(), 0
	f.wantShortfall(commitAndRun(4, 1, 3), "all groups")

	f.pauseError = nil
	defer f.begin(f.nameAt("unknown", 0), "z")(nil)
	f.wantShortfall(commitAndRun(5, 1, 3), "all groups")
}
