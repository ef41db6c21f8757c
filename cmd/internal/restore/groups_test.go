package restore

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

func TestShareThatBeganDuringARestoreGoesBack(t *testing.T) {
	x, ctx := newTarget(t), t.Context()
	b := save(t, t.TempDir(), backupdir.Manifest{
		Topics: []backupdir.Topic{{Name: "a", Copy: "1", Replicas: 1}},
		Groups: []backupdir.Group{{Name: "g", Share: true, Offsets: []backupdir.Offset{{Topic: "a"}}}},
	}, drawLog(t, prng.New(1), 5))
	start, end := int64(b.Topics[0].Partitions[0].Start), int64(b.Topics[0].Partitions[0].End)
	restoreTo := func(want int64) *api.GroupPartition {
		t.Helper()
		x.restores(b, quiet())
		got, err := x.ShareOffsets(ctx, "g")
		if check(t, err); len(got) != 1 || got[0].Offset != want {
			t.Fatalf("the shares are %v, want the start %d", got, want)
		}
		return got[0].Partition
	}
	atEnd := []*api.GroupOffset{{Partition: restoreTo(start), Offset: end}}
	check(t, x.ResetShares(ctx, "g", atEnd))
	p := restoreTo(end)
	check(t, x.ImportOffsets(ctx, backupdir.RestoreGroup(api.TopicID(p.TopicId)), atEnd))
	restoreTo(start)

	check(t, x.DeleteGroup(ctx, "g"))
	check(t, x.ImportOffsets(ctx, "g", atEnd))
	x.refuses(b, quiet(), "is a consumer group")
}
