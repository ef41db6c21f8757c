//go:build unix

package backup

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// queue is a cluster with six records, and a backup from before its share group.
type queue struct {
	*fixture
	group string
	at    client.TopicPartition
	// silent: leaders do not answer the coordinator. exportError is their answer to the run, if it is set.
	silent      bool
	exportError error
}

func newQueue(t *testing.T) *queue {
	f := newFixture(t)
	f.produce("a b c d e f")
	first, err := f.run()
	f.must(err)
	return &queue{fixture: f, group: f.nameAt("g", 1), at: client.TopicPartition{Topic: "t", ID: first.Topics[0].ID}}
}

func (q *queue) ShareOffsets(ctx context.Context, group string, _ ...*api.GroupPartition) ([]*api.GroupOffset, error) {
	offsets, err := q.fixture.ShareOffsets(ctx, group)
	for _, o := range offsets {
		if q.silent {
			o.Offset, o.Lag, o.Unavailable = -1, -1, true
		}
	}
	return offsets, err
}

func (q *queue) ExportShare(ctx context.Context, p client.TopicPartition, group string) (*api.ShareInfo, error) {
	if q.exportError != nil {
		return nil, q.exportError
	}
	return q.fixture.ExportShare(ctx, p, group)
}

// finishAllBut finishes the records below next, except for one that was delivered twice.
func (q *queue) finishAllBut(slow, next int64) {
	p := &api.GroupPartition{Topic: "t", TopicId: uint64(q.at.ID)}
	q.must(q.ResetShares(q.t.Context(), q.group, []*api.GroupOffset{{Partition: p}}))
	q.must(q.ImportShare(q.t.Context(), q.at, &api.ShareInfo{Group: q.group, Next: next, Ranges: []*api.ShareRange{{First: slow, Last: slow, Deliveries: 2}}}))
}

func progressIn(m *backupdir.Manifest) (text string) {
	for _, g := range m.Groups {
		for _, o := range g.Offsets {
			text += fmt.Sprint(o.Offset, o.Unfinished, o.Next)
		}
	}
	return text
}

func (q *queue) wantSaved(want string, complete bool) Result {
	q.t.Helper()
	r, err := Run(q.t.Context(), q, q.folder, q.options)
	if q.must(err); progressIn(r.Manifest) != want || complete != (r.Incomplete == nil) {
		q.t.Fatalf("the backup has %q and lacks %v, want %q", progressIn(r.Manifest), r.Incomplete, want)
	}
	return r
}

func TestEachRunSavesTheProgressOfShares(t *testing.T) {
	q := newQueue(t)
	q.finishAllBut(1, 4)
	q.wantSaved("1 [{1 2 2}] 4", true)
	q.finishAllBut(7, 9)
	q.wantSaved("6 [] 0", true)
	q.finishAllBut(2, 9)
	q.silent = true // as during a long election
	q.wantSaved("2 [{2 3 2}] 6", true)

	q.options.KeepDeleted = time.Hour
	q.must(q.recreate())
	kept := &q.wantSaved("", true).Earlier[0].Manifest
	if left := limitRanges(kept, 1); left != 0 || progressIn(kept) != "2 [{2 3 2}] 6" || kept.Incomplete != nil {
		t.Errorf("the deleted topic has %+v, and %d more ranges fit", kept, left)
	}
	if limitRanges(kept, 0); progressIn(kept) != "2 [] 0" || len(kept.Incomplete) != 1 {
		t.Errorf("without space for ranges, the run has %+v", kept)
	}
}

func TestUnreadShareSkipsNoRecords(t *testing.T) {
	q, down := newQueue(t), &client.Error{Code: api.Code_NOT_LEADER}
	q.finishAllBut(1, 4)
	q.silent, q.exportError = true, down
	q.wantSaved("0 [] 0", false)
	q.exportError = nil
	q.wantSaved("1 [{1 2 2}] 4", true)
	q.finishAllBut(3, 5)
	q.exportError = down
	q.wantSaved("1 [{1 2 2}] 4", false)

	q.silent, q.exportError = false, &client.Error{Code: api.Code_CLUSTER_AUTHORIZATION_FAILED}
	q.wantShortfall(q.wantSaved("3 [] 0", false), "without a token")
}

func TestShareSkipsNoRecordsWhileACoordinatorIsDown(t *testing.T) {
	q := newQueue(t)
	q.finishAllBut(1, 4)
	defer q.begin(q.nameAt("unknown", 0), "z")(nil)
	q.shardError = outage()
	q.wantShortfall(q.wantSaved("0 [] 0", false), "all groups")
	q.shardError = nil
	q.wantSaved("1 [{1 2 2}] 4", true)
	q.shardError = outage()
	q.wantSaved("1 [{1 2 2}] 4", false)
	q.recoveryTerm = 7
	q.wantSaved("0 [] 0", false)
}

func TestNameIsSavedForOneKindOfGroup(t *testing.T) {
	m := &backupdir.Manifest{Topics: []backupdir.Topic{{Name: "t", Partitions: make([]backupdir.Partition, 1)}}}
	offsets := []*position{{saved: backupdir.Offset{Topic: "t"}}}
	if got := clampGroups([]*group{{"g", false, offsets}, {"g", true, offsets}}, m); len(got) != 1 || got[0].Share {
		t.Errorf("the groups are %v", got)
	}
}
