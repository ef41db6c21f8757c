package oracle

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/transaction"
)

type stoppedWorld struct{ World }

func (stoppedWorld) Now() env.Time { return 0 }

func TestMarkersFollowTheDecision(t *testing.T) {
	first, second := transactionID{7, 1}, transactionID{7, 2}
	decide := effect{decided: &transaction.Status{Marker: transaction.Producer{ID: 7}, Number: 1, Phase: transaction.PrepareCommit}}
	commit := effect{transaction: first, marker: true, commit: true}
	for _, c := range []struct {
		what    string
		entries []effect
		want    Name
	}{
		{"a repeated marker, a refused batch and the next transaction", []effect{decide, commit, commit, {transaction: first}, {transaction: second, count: 1}}, ""},
		{"a marker before the decision", []effect{commit, decide}, WrongMarker},
		{"the opposite marker", []effect{decide, {transaction: first, marker: true}}, WrongMarker},
		{"the marker of the next transaction", []effect{decide, {transaction: second, marker: true, commit: true}}, WrongMarker},
		{"a batch after the marker", []effect{decide, commit, {transaction: first, count: 1}}, WriteAfterMarker},
	} {
		o := New(stoppedWorld{})
		for i, e := range c.entries {
			o.checkTransactions(o.group(2), &segment.Frame{Index: api.Index(2 + i)}, e)
			o.Returned()
		}
		if v := o.Violation(); v == nil && c.want != "" || v != nil && v.Name != c.want {
			t.Errorf("%s: got %+v, want %q", c.what, v, c.want)
		}
	}
}
