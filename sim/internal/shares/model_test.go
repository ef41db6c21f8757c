package shares

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

func step(member string, a action, offset api.Offset) partition.ShareChange {
	c := partition.ShareChange{Kind: partition.ShareUpdate, Group: "g", Member: member}
	c.Steps = slices.Grow(c.Steps, 1)[:1] // their type is internal to the broker
	c.Steps[0].From, c.Steps[0].To = offset, offset+1
	for range a {
		c.Steps[0].Action++
	}
	return c
}

func deliverUpTo(end api.Offset) partition.ShareChange {
	c := step("b", deliver, 2)
	c.Steps[0].To = end
	return c
}

// Each case begins with a log of five offsets, of which 1 is a marker, and 3 and 4 are one batch. Member a has got
// offset 0, and has sent an accept and a renewal. Only the second delivery to b is ever sent.
func TestModel(t *testing.T) {
	type changes = []partition.ShareChange
	begin, revoke := partition.ShareChange{Kind: partition.ShareReset, Group: "g"}, partition.ShareChange{Kind: partition.ShareRevoke}
	for _, c := range []struct {
		changes
		want string
	}{
		{changes{step("a", accept, 0), step("", skip, 1)}, "start 2, next 2, lag 3, 0 in flight"},
		{changes{revoke, step("b", deliver, 0), step("", expire, 0)}, "start 1, next 1, lag 4"},
		{changes{revoke, step("b", deliver, 0), revoke}, `[0..0, delivery 1, holder ""]`},
		{changes{step("b", deliver, 0)}, "a holds it"},
		{changes{step("b", accept, 0)}, "a holds it"},
		{changes{revoke, step("a", accept, 0)}, "nobody holds it"},
		{changes{step("a", reject, 0)}, "no member has sent that"},
		{changes{step("a", accept, 0), step("b", deliver, 0)}, "are settled"},
		{changes{step("", skip, 2)}, "the log has a record there"},
		{changes{step("", skip, 1), step("b", deliver, 2), step("b", deliver, 3)}, "the limit is 2"},
		{changes{step("", skip, 1), deliverUpTo(4)}, "offset 3 is delivered with 2"},
		{changes{step("a", accept, 0), step("", skip, 1), deliverUpTo(5)}, "3 in flight"},
		{changes{step("a", renew, 0), step("a", renew, 0)}, "no member has sent that"},
		{changes{step("", undo, 0)}, "a has got it"},
		{changes{revoke, step("c", deliver, 0), step("", undo, 0)}, `[0..0, delivery 1, holder ""]`},
		{changes{revoke, step("c", deliver, 0), step("", release, 0)}, "never sent"},
		{changes{begin}, "a second time"},
		{changes{{Kind: partition.ShareDelete, Group: "g", Epoch: 1}}, "no operator has asked"},
	} {
		m := newModel("g", plan.ShareConfigs{Deliveries: 2, InFlight: 2, Start: plan.FromEarliest})
		m.log = log{end: 5, deliverable: func(at api.Offset) bool { return at != 1 }, beginsBatch: func(at api.Offset) bool { return at != 4 }}
		for _, d := range []deed{{"a", 0, accept, 0}, {"a", 0, renew, 0}, {"b", 0, deliver, 2}} {
			m.tally(d).sent++
		}
		m.tally(deed{"a", 0, deliver, 1}).untold--
		// The state has no share, so after valid changes the error shows the model's.
		if err := m.follow(append(changes{begin, step("a", deliver, 0)}, c.changes...), nil, nil); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("got %v, want %q in it", err, c.want)
		}
	}
}

func TestResetTakesEffectOnce(t *testing.T) {
	m := newModel("g", plan.ShareConfigs{})
	m.ordered[None]++
	for epoch := range uint64(2) {
		if err := m.change(&partition.ShareChange{Kind: partition.ShareDelete, Group: "g", Epoch: epoch + 1}); (err == nil) != (epoch == 0) {
			t.Errorf("deletion %d: %v", epoch+1, err)
		}
	}
}

func TestAddedPartitionBeginsAtItsStart(t *testing.T) {
	g := &Group{InForce: plan.ShareConfigs{Start: plan.FromLatest}, shares: map[testbed.TopicPartition]*Share{}, widths: map[string]int{"t": 1}}
	for number := range api.Partition(2) {
		s := g.In(testbed.TopicPartition{Topic: "t", Number: number})
		s.log.end = 3
		if err := s.begin(3); (err == nil) != (number == 0) {
			t.Errorf("partition %d begins at its end: %v", number, err)
		}
	}
}

func TestOnlyANewShareBeginsAtZeroUnasked(t *testing.T) {
	m, other := newModel("g", plan.ShareConfigs{}), newModel("g", plan.ShareConfigs{})
	reset := partition.ShareChange{Kind: partition.ShareReset, Group: "g", Epoch: 1}
	if err := m.change(&reset); err != nil {
		t.Fatal(err)
	}
	if reset.Epoch++; m.change(&reset) == nil {
		t.Error("an existing share is reset")
	}
	if reset.Position.Next++; other.change(&reset) == nil {
		t.Error("a new share skips a record")
	}
}
