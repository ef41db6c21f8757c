package oracle

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// A pass that keeps starting over must run out of time.
func TestEndlessRoundsAreNoProgress(t *testing.T) {
	g := &group{}
	for i, key := range []string{"a", "b", "a"} {
		r := cleanRecord{offset: api.Offset(i), status: committed}
		r.Key = []byte(key)
		g.clean.add(r)
	}
	g.clean.allowRounds(0, 3)
	l := &logs{groups: map[api.GroupID]*group{1: g}}
	for round := range env.Time(100) {
		l.RoundBegun(1, (round+1)*env.Second)
	}
	if got := l.TimeForRounds(0); got != 4*env.Second {
		t.Errorf("two keys get %d rounds, want 4", got/env.Second)
	}
}
