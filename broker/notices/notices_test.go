package notices

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
)

// A leader's node goes silent and returns 20 times. The rate limit suppresses most of the notices,
// but Notices.Led must still report correctly each time whether the group has a live leader.
func TestLeaderThatComesAndGoes(t *testing.T) {
	told := 0
	n := Notices{Tick: 100 * env.Millisecond, Name: func(api.GroupID) string { return "t/0" }, Tell: func(e trace.Event) {
		if e.Name == "node lost" || e.Name == "node back" {
			told++
		}
	}}
	const times, leader = 20, 2
	group := Replica{Group: 1, Told: &Group{}, Led: true, Leader: leader}
	heard, now := uint64(1), uint64(1)
	look := func() bool {
		n.Look(now, []Node{{ID: leader, Heard: heard, Expected: true}}, slices.Values([]Replica{group}))
		return n.Led(group)
	}
	look()
	for range times {
		now += lostTicks + 1
		if look() {
			t.Fatalf("at tick %d a leader that was heard at %d is there", now, heard)
		}
		now++
		heard = now
		now++
		if !look() {
			t.Fatalf("at tick %d a leader that was heard at %d is lost", now, heard)
		}
	}
	if told == 0 || told > times {
		t.Errorf("%d notices of a node that went %d times", told, times)
	}
}
