package oracle

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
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
	for range 100 {
		l.RoundBegun(1)
	}
	if g.clean.rounds != 4 {
		t.Errorf("two keys get %d rounds, want 4", g.clean.rounds)
	}
}
