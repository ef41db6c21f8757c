package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// The client of the previous release reads what franz-go wrote with its defaults, although that is
// stored in snappy, which it does not know.
func TestPreviousClientReadsFranzGo(t *testing.T) {
	t.Parallel()
	need(t, previous)
	c := newCluster(t, today, processtest.Setup{})
	c.run(today, "topic", "create", "t")
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...), kgo.ConsumeTopics("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), processtest.Patience)
	defer cancel()
	var records []*kgo.Record
	for i := range 10 {
		records = append(records, &kgo.Record{
			Topic: "t", Key: fmt.Append(nil, i), Value: []byte(strings.Repeat("again ", 30)),
			Headers: []kgo.RecordHeader{{Key: "from", Value: []byte("kafka")}},
		})
	}
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	fetched := cl.PollFetches(ctx)
	if stored := fetched.Records(); len(stored) == 0 || stored[0].Attrs.CompressionType() != uint8(kgo.CodecSnappy) {
		t.Fatalf("franz-go reads no batch in snappy; its error is %v", fetched.Err())
	}
	want := ""
	for _, r := range records {
		want += fmt.Sprintf("%d %d %s from=kafka %s\n", r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value)
	}
	if got := c.run(previous, "consume", "--topic", "t", "--until-end", "--format", `%o %T %k %h %v\n`); got != want {
		t.Errorf("the %s release reads\n%swant\n%s", previous, got, want)
	}
}
