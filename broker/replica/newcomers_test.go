package replica

import (
	"testing"

	"go.etcd.io/raft/v3/tracker"
)

// A newcomer has copied the log up to entry 1,000, and the leader is at entry 2,000.
func TestNewcomerCatchesUpInRounds(t *testing.T) {
	for _, c := range []struct {
		name            string
		appended, taken uint64 // entries in each tick
		wantCaughtUp    bool
		mostTicks       int
	}{
		{"an idle log", 0, 10, true, 101},
		{"a follower that gains slowly", 8, 10, true, 510},
		{"a follower that is slower than the producers", 12, 10, false, 102},
		{"a follower that takes nothing", 1, 0, false, offerPatienceTicks + 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := &newcomer{}
			progress := tracker.Progress{State: tracker.StateReplicate, Match: 1000}
			last := uint64(2000)
			for n.tick(progress, last) {
				if n.age > c.mostTicks {
					t.Fatalf("the leader still waits after %d ticks", n.age)
				}
				n.silent = 0
				progress.Match = min(progress.Match+c.taken, last)
				last += c.appended
			}
			caughtUp := last-progress.Match <= c.taken
			if caughtUp != c.wantCaughtUp {
				t.Errorf("the wait ends at entry %d of %d", progress.Match, last)
			}
		})
	}
}
