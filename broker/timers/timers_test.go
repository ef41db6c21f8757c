package timers

import (
	"cmp"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/env"
)

// A Queue must return timers in the same order as a simple sorted list, even if some are stopped or
// rescheduled.
func TestAgainstSortedList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		type entry struct {
			timer     *Timer
			at, order int64
		}
		var q Queue
		var list []entry
		all := make([]*Timer, 8)
		for i := range all {
			all[i] = &Timer{}
		}
		remove := func(tm *Timer) {
			list = slices.DeleteFunc(list, func(e entry) bool { return e.timer == tm })
		}
		for order := range int64(rapid.IntRange(1, 60).Draw(t, "steps")) {
			tm := all[rapid.IntRange(0, len(all)-1).Draw(t, "timer")]
			at := rapid.Int64Range(0, 9).Draw(t, "at")
			switch rapid.IntRange(0, 3).Draw(t, "step") {
			case 0, 1:
				remove(tm)
				list = append(list, entry{tm, at, order})
				q.Set(tm, env.Time(at))
			case 2:
				remove(tm)
				q.Stop(tm)
			case 3:
				slices.SortFunc(list, func(a, b entry) int {
					return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.order, b.order))
				})
				var want *Timer
				if len(list) > 0 && list[0].at <= at {
					want, list = list[0].timer, list[1:]
				}
				if got := q.PopDue(env.Time(at)); got != want {
					t.Fatalf("at %d: got %+v, want %+v", at, got, want)
				}
			}
			next := Never
			for _, e := range list {
				next = min(next, env.Time(e.at))
			}
			if q.Len() != len(list) || q.Next() != next {
				t.Fatalf("%d timers, the next at %d; want %d, %d", q.Len(), q.Next(), len(list), next)
			}
		}
	})
}
