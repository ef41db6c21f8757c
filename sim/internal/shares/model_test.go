package shares

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/sim/plan"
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

// Each case begins with a log of four offsets, of which 1 is a marker. Member a holds offset 0, and has sent an accept.
func TestModel(t *testing.T) {
	type changes = []partition.ShareChange
	begin, revoke := partition.ShareChange{Kind: partition.ShareReset, Group: "g"}, partition.ShareChange{Kind: partition.ShareRevoke}
	for _, c := range []struct {
		changes
		want string
	}{
		{changes{step("a", accept, 0), step("", skip, 1)}, "start 2, next 2, lag 2, 0 in flight"},
		{changes{revoke, step("b", deliver, 0), step("", expire, 0)}, "start 1, next 1, lag 3"},
		{changes{revoke, step("b", deliver, 0), revoke}, `[0..0, delivery 1, holder ""]`},
		{changes{step("b", deliver, 0)}, "a holds it"},
		{changes{step("b", accept, 0)}, "a holds it"},
		{changes{revoke, step("a", accept, 0)}, "nobody holds it"},
		{changes{step("a", reject, 0)}, "no member has sent that"},
		{changes{step("a", accept, 0), step("b", deliver, 0)}, "are settled"},
		{changes{step("", skip, 2)}, "the log has a record there"},
		{changes{step("", skip, 1), step("b", deliver, 2), step("b", deliver, 3)}, "the limit is 2"},
		{changes{begin}, "a second time"},
		{changes{{Kind: partition.ShareDelete, Group: "g", Epoch: 1}}, "no operator has asked"},
	} {
		m := newModel("g", plan.ShareConfigs{Deliveries: 2, InFlight: 2, Start: plan.FromEarliest})
		m.log = log{end: 4, deliverable: func(at api.Offset) bool { return at != 1 }}
		m.asked[deed{"a", 0, accept, 0}] = true
		// The state has no share, so after valid changes the error shows the model's.
		if err := m.follow(append(changes{begin, step("a", deliver, 0)}, c.changes...), nil); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("got %v, want %q in it", err, c.want)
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
