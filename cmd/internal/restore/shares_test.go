//go:build unix

package restore

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/cmd/internal/backup"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// poll expects a member's next records, written as "offset:deliveries ". It accepts all but the slow one.
func poll(t *testing.T, member *kgo.Client, want string, slow kgo.AckStatus) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	got := ""
	for got == "" && ctx.Err() == nil {
		for _, r := range member.PollFetches(ctx).Records() {
			if got += fmt.Sprintf("%d:%d ", r.Offset, r.DeliveryCount()); r.Offset == 1 {
				r.Ack(slow)
			} else {
				r.Ack(kgo.AckAccept)
			}
		}
	}
	if check(t, member.FlushAcks(ctx)); got != want {
		t.Fatalf("the member gets %q, want %q", got, want)
	}
}

func TestOnlyUnfinishedRecordsComeAgain(t *testing.T) {
	ctx, folder := t.Context(), t.TempDir()
	start := func() target {
		return target{t: t, cluster: embed.Run(t, embed.Config{Nodes: 1, Topics: map[string]int32{"a": 1}})}.as("", "")
	}
	join := func(x target) *kgo.Client {
		member, err := kgo.NewClient(kgo.SeedBrokers(x.cluster.Bootstrap()...), kgo.ShareGroup("g"), kgo.ConsumeTopics("a"), kgo.FetchMaxWait(50*time.Millisecond))
		check(t, err)
		t.Cleanup(member.Close)
		return member
	}
	source, x := start(), start()
	check(t, source.AlterGroupConfigs(ctx, "g", client.GroupChange{Set: map[string]string{"share.auto.offset.reset": "earliest"}}))
	_, err := source.ProduceMode(ctx, client.Idempotent, "a", 0, make([]client.Record, 4)...)
	check(t, err)
	member := join(source)
	poll(t, member, "0:1 1:1 2:1 3:1 ", kgo.AckRelease)
	poll(t, member, "1:2 ", kgo.AckRenew)
	_, err = backup.Run(ctx, source.Client, folder, backup.Options{})
	check(t, err)
	b, err := backupdir.Open(folder)
	check(t, err)
	defer b.Close()

	o := quiet()
	o.Topics = []string{"a"}
	x.restores(b, o, "are not restored with --topic")
	poll(t, join(x), "1:2 ", kgo.AckRenew)
	if sum := x.restores(b, o); sum.Groups != 0 || sum.Incomplete != nil {
		t.Errorf("a repeated restore gives %+v", sum)
	}
	b.Groups[0].Offsets[0].Unfinished[0].Deliveries++
	x.refuses(b, o, "has members")
}
