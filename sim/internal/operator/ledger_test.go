package operator

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
)

// A change replaces the fact 1 by 2. Its answer decides which states a later read may see.
func TestLedger(t *testing.T) {
	timedOut := api.Errorf(api.Code_TIMED_OUT, "")
	for name, c := range map[string]struct {
		answer                          core.Result
		over, wrong, seesOld, seesFresh bool
	}{
		"done":            {answer: core.Result{Attempts: 1}, over: true, seesFresh: true},
		"done by a retry": {answer: core.Result{Attempts: 2}, seesFresh: true},
		"recorded":        {answer: core.Result{Attempts: 2, Response: &api.Response{Recorded: true}}, over: true, seesFresh: true},
		"in doubt":        {answer: core.Result{Err: timedOut}, seesOld: true, seesFresh: true},
		"not sent":        {answer: core.Result{Err: timedOut, Definite: true}, over: true, seesOld: true},
		"refused in vain": {answer: core.Result{Err: api.Errorf(api.Code_UNKNOWN_USER, ""), Definite: true}, over: true, wrong: true, seesOld: true},
	} {
		var failed, over bool
		l := newLedger[int](func(string) { failed = true })
		l.states[0] = []int{1}
		l.apply(nil, change[int]{
			remove: all[int], add: []int{2}, send: func(_ *core.Client, done func(core.Result)) { done(c.answer) },
		}, func(o bool) { over = o })
		wrong := failed
		sees := func(facts ...int) bool {
			failed = false
			l.judge("a read", l.settled, facts, all)
			return !failed
		}
		if over != c.over || wrong != c.wrong || sees(1) != c.seesOld || sees(2) != c.seesFresh || sees() || sees(1, 2) || sees(2, 2) {
			t.Errorf("%s: over %t, wrong %t, states %v from %d on", name, over, wrong, l.states, l.settled)
		}
	}
}
