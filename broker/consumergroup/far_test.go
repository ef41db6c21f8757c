package consumergroup

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/logclock"
)

// Offsets are kept while the group has members, however old they are, and for Retention after the last
// member has left. The offset and the clock are both beyond 2^32.
func TestGroupThatRunsForMonths(t *testing.T) {
	const day, offset = 24 * 60 * 60_000, 1<<40 + 5
	p := Partition{3, 0}
	s := apply(
		EncodeCommit(tag, now, "g", Commit{Offsets: []Offset{{p, offset, "", 0}}}),
		EncodeJoin(tag, now, "g", Join{Token: "x", Session: 10_000, Rebalance: 60_000, Topics: []string{"t"}}),
	)
	wall := api.Milliseconds(now)
	expectAfter := func(length api.Milliseconds, kept bool) {
		t.Helper()
		for end := wall + length; wall < end; {
			wall += logclock.MaxStep
			s.Apply(EncodeDelete(tag, wall, "other"))
		}
		if err := s.Restore(s.Save()); err != nil {
			t.Fatal(err)
		}
		if got, ok := s.Committed("g", p); ok != kept || ok && got.Offset != offset {
			t.Fatalf("on day %d the group has offset %d (%t); it should be kept: %t", wall/day, got.Offset, ok, kept)
		}
	}
	expectAfter(8*day, true)
	expectAfter(52*day, true)
	if out := s.Apply(EncodeLeave(tag, wall, "g", 1)); out.Code != api.Code_OK {
		t.Fatalf("the member cannot leave: %+v", out)
	}
	expectAfter(Retention-expireEvery, true)
	expectAfter(2*expireEvery, false)
}
