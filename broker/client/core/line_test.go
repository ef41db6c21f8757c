package core

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/env"
)

// A line may be generous by one moveSpan, and may forget what is maxMoves spans old.
func TestLineKnowsWhoHasMovedUp(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var l line
		var all []move
		now, overtaking := env.Second, rapid.Uint64Range(0, 50).Draw(t, "overtaking")
		for i := range rapid.Uint64Range(1, 2*maxMoves).Draw(t, "moves") {
			now += env.Time(rapid.Int64Range(0, int64(3*moveSpan)).Draw(t, "pause"))
			m := move{i + rapid.Uint64Range(0, overtaking).Draw(t, "request"), now}
			l.move(m.request, m.at)
			all = append(all, m)
		}

		for request := range uint64(len(all)) + overtaking + 1 {
			var want env.Time
			for _, m := range all {
				if m.request < request {
					want = m.at
				}
			}
			got := l.movedUpAt(request)
			forgotten := got == 0 && now-want >= (maxMoves-1)*moveSpan
			if !forgotten && (got < want || got >= want+moveSpan) || len(l.moves) > maxMoves {
				t.Fatalf("request %d moved up at %d, want %d; the line has %d moves", request, got, want, len(l.moves))
			}
		}
	})
}
