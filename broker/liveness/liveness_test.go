package liveness

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
)

// side is one of two nodes. The field relies is set while an idle group on this node would rely on
// the session.
type side struct {
	*Sessions
	id     api.NodeID
	other  *side
	relies bool
}

func (s *side) start(nonce uint64) {
	s.Sessions, s.relies = New(nonce, func(api.NodeID) { s.relies = false }), false
	s.Switch(true)
}

func (s *side) send() { s.other.Heard(s.id, s.NumberFor(s.other.id)) }

func newPair() (a, b *side) {
	a, b = &side{id: 1}, &side{id: 2}
	a.other, b.other = b, a
	a.start(1 << 32)
	b.start(2 << 32)
	return a, b
}

func agree(a, b *side) {
	a.send()
	b.send()
	a.relies, b.relies = a.Rely(b.id), b.Rely(a.id)
}

// run lets ticks pass on both sides. It delivers a side's beats only if heard(side) is true.
func run(ticks int, a, b *side, heard func(*side) bool) {
	for range ticks {
		for _, s := range []*side{a, b} {
			s.Tick(func(api.NodeID) {
				if heard(s) {
					s.send()
				}
			})
		}
	}
}

// Whatever ends a session on one side, the other side learns of it, and the two can begin anew.
func TestBothSidesLearnOfTheEnd(t *testing.T) {
	always := func(*side) bool { return true }
	rapid.Check(t, func(t *rapid.T) {
		a, b := newPair()
		for life := range uint64(10) {
			agree(a, b)
			run(rapid.IntRange(0, RelyTicks-2*SilentTicks-2).Draw(t, "healthy ticks"), a, b, always)
			if !a.relies || !b.relies {
				t.Fatalf("a healthy session has ended: %v, %v", a.relies, b.relies)
			}
			s := []*side{a, b}[rapid.IntRange(0, 1).Draw(t, "side")]
			switch rapid.SampledFrom([]string{"restart", "lost link", "off and on", "silence"}).Draw(t, "cause") {
			case "restart":
				s.start((3 + life) << 32)
			case "lost link":
				s.Lost(s.other.id)
			case "off and on":
				s.Switch(false)
				s.Switch(true)
			case "silence":
				run(SilentTicks, a, b, func(sender *side) bool { return sender == s })
			}
			s.send()
			if a.relies || b.relies {
				t.Fatalf("a side still relies on the session: %v, %v", a.relies, b.relies)
			}
		}
	})
}

func TestSessionsWithoutGroupsCostNothing(t *testing.T) {
	a, b := newPair()
	agree(a, b)
	run(RelyTicks, a, b, func(*side) bool { return true })
	run(2*RelyTicks, a, b, func(*side) bool { t.Fatal("a beat on which no group relies"); return true })
	if len(a.peers) > 0 || a.Rely(b.id) {
		t.Fatalf("%d silent nodes are remembered", len(a.peers))
	}
}

func TestNoSessionWithANodeThatKeepsNone(t *testing.T) {
	a, b := newPair()
	b.Switch(false)
	if agree(a, b); a.relies || b.relies {
		t.Fatalf("a side relies on a session: %v, %v", a.relies, b.relies)
	}
}
