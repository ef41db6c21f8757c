//go:build unix

package backup

import (
	"context"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// silentShares is a cluster whose leaders do not answer their coordinator.
type silentShares struct{ *fixture }

func (s silentShares) ShareOffsets(ctx context.Context, group string, _ ...*api.GroupPartition) ([]*api.GroupOffset, error) {
	offsets, err := s.fixture.ShareOffsets(ctx, group)
	for _, o := range offsets {
		o.Offset, o.Unavailable = -1, true
	}
	return offsets, err
}

func TestUnreadShareSkipsNoRecords(t *testing.T) {
	f := newFixture(t)
	f.produce("a b c")
	first, err := f.run()
	f.must(err)
	p := &api.GroupPartition{Topic: "t", TopicId: uint64(first.Topics[0].ID)}
	resetAndRun := func(cluster Cluster, start int64, want api.Offset) Result {
		t.Helper()
		f.must(f.ResetShares(t.Context(), "g", []*api.GroupOffset{{Partition: p, Offset: start}}))
		r, err := Run(t.Context(), cluster, f.folder, f.options)
		if f.must(err); len(r.Groups) != 1 || !r.Groups[0].Share || r.Groups[0].Offsets[0].Offset != want {
			t.Fatalf("the groups are %v, want the start %d", r.Groups, want)
		}
		return r
	}
	f.wantShortfall(resetAndRun(silentShares{f}, 1, 0), "no leader")
	resetAndRun(f, 2, 2)
	f.wantShortfall(resetAndRun(silentShares{f}, 3, 2), "no leader")
}
