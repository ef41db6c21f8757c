package restore

import (
	"context"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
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
	check(t, x.ImportOffsets(ctx, api.RestoreGroup(api.TopicID(p.TopicId)), atEnd))
	restoreTo(start)

	check(t, x.DeleteGroup(ctx, "g"))
	check(t, x.ImportOffsets(ctx, "g", atEnd))
	x.refuses(b, quiet(), "is a consumer group")
}

// slowRecords returns the progress in partition 0 of a topic: all offsets below next are finished, except some.
func slowRecords(topic string, next api.Offset, slow ...api.Offset) backupdir.Offset {
	o := backupdir.Offset{Topic: topic, Offset: slow[0], Next: next}
	for _, at := range slow {
		o.Unfinished = append(o.Unfinished, backupdir.Range{First: at, End: at + 1, Deliveries: 2})
	}
	return o
}

func wantShare(ctx context.Context, t failer, cl *client.Client, group string, want backupdir.Offset) {
	t.Helper()
	got, err := cl.ExportShare(ctx, client.TopicPartition{Topic: want.Topic}, group)
	if check(t, err); !want.WithShare(got).SameProgress(want) {
		t.Fatalf("the share is %v, want %+v", got, want)
	}
}

func TestRestoreAddsToTheProgressOfAShare(t *testing.T) {
	x, ctx, m, saved := newTarget(t), t.Context(), twoTopics(), slowRecords("a", 7, 1, 3, 5)
	m.Groups = []backupdir.Group{{Name: "g", Share: true, Offsets: []backupdir.Offset{saved, slowRecords("b", 4, 2)}}}
	b, o := save(t, t.TempDir(), m, sourceLog{end: 9}), quiet()
	o.Topics = []string{"a"}
	x.restores(b, o)
	wantShare(ctx, t, x.Client, "g", saved)
	starts, err := x.ShareOffsets(ctx, "g")
	if check(t, err); len(starts) != 1 {
		t.Fatalf("the group has used %v", starts)
	}
	for _, c := range []struct{ have, want backupdir.Offset }{
		{backupdir.Offset{Offset: 1}, saved}, // a run has ended between its two steps
		{backupdir.Offset{Offset: 2}, slowRecords("a", 7, 3, 5)},
		{slowRecords("a", 9, 0, 3, 8), slowRecords("a", 9, 3, 8)},
		{slowRecords("a", 6, 2), backupdir.Offset{Topic: "a", Offset: 7}},
	} {
		starts[0].Offset = int64(c.have.Offset)
		if check(t, x.ResetShares(ctx, "g", starts)); c.have.Unfinished != nil {
			check(t, x.ImportShare(ctx, client.TopicPartition{Topic: "a"}, c.have.Share("g")))
		}
		if first, second := x.restores(b, o), x.restores(b, o); first.Groups != 1 || second.Groups != 0 {
			t.Errorf("with %+v, two runs set %d and %d groups", c.have, first.Groups, second.Groups)
		}
		wantShare(ctx, t, x.Client, "g", c.want)
	}
}
