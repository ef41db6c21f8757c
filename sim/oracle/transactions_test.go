package oracle

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/sim/disk"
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

// A faulty disk hides entry 2 from the oracle when a backup's pause begins. A commit marker in that entry may be
// older than the pause, so it does not count. One in entry 3 does.
func TestCommitDuringAPause(t *testing.T) {
	o := New(stoppedWorld{})
	g := o.group(1)
	g.machine.reference = partitionReference{partition.New(0, 0)}
	o.hosts.order = []*host{{disk: &disk.Disk{}, unseen: map[api.GroupID]api.Index{g.id: 2}}}
	commits := o.WatchCommits()
	for want, index := range []api.Index{2, 3} {
		g.records = append(g.records, located{index: index, batch: batch.EncodeMarker(batch.Marker{Producer: 7, Commit: true}, 0)})
		if got := commits(); got != want {
			t.Errorf("with a marker in entry %d, the pause has %d commits, want %d", index, got, want)
		}
	}
}
