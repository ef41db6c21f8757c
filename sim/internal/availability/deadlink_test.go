package availability

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
)

// Two operations have waited a second. One ends, and a third begins.
func TestWhatCountsAsProgress(t *testing.T) {
	for _, c := range []struct {
		op          histories.Op
		code        api.Code
		other, next env.Time
	}{
		{histories.Fetch, api.Code_TIMED_OUT, 0, 0},
		{histories.Produce, api.Code_OK, env.Second, 0},
		{histories.EndTxn, api.Code_TIMED_OUT, env.Second, env.Second},
	} {
		j := linkJudge{applies: true, inVain: make(map[effort]env.Time)}
		for p := range histories.Process(2) {
			j.note("c1", &histories.Event{Kind: histories.Invoke, Op: c.op, Process: p})
			j.attempts[p].waited = env.Second
		}
		j.note("c1", &histories.Event{Kind: histories.Info, Op: c.op, Code: c.code})
		j.note("c1", &histories.Event{Kind: histories.Invoke, Op: c.op})
		if other, next := j.attempts[0].waited, j.attempts[1].waited; other != c.other || next != c.next {
			t.Errorf("after a %s with %s, the other has waited %d ns, and the next %d", c.op, c.code, other, next)
		}
	}
}
