package embed_test

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

var longRecords = flag.Int("records", 1_000_000, "how many records of 10 bytes BenchmarkLongLog appends")

// BenchmarkLongLog measures on one node what must not slow down as a partition grows: the start, a
// fetch at an old offset, a search by time, and the deletion of old records.
func BenchmarkLongLog(b *testing.B) {
	c := embed.Run(b, embed.Config{Nodes: 1, Topics: map[string]int32{"t": 1}, Node: func(_ int, cfg *broker.Config) {
		usual := broker.DefaultConfig()
		cfg.SegmentBytes, cfg.CheckpointBytes = usual.SegmentBytes, usual.CheckpointBytes
		cfg.JournalFileBytes, cfg.JournalFiles = usual.JournalFileBytes, usual.JournalFiles
	}})
	app, err := client.New(client.Config{Bootstrap: c.Bootstrap()})
	must(b, err)
	defer app.Close(b.Context())
	records, begun := int64(*longRecords), time.Now()
	fill(b, app, records)
	filling := time.Since(begun)
	// at spreads the operations over the log. The golden ratio makes each one far from the last.
	at := func(i int, whole int64) int64 { return whole * (int64(i) * 618_034 % 1_000_000) / 1_000_000 }
	measure := func(name string, operation func(i int) error) {
		b.Run(fmt.Sprint(name, "/records=", records), func(b *testing.B) {
			for i := 1; b.Loop(); i++ {
				must(b, operation(i))
			}
		})
	}
	fetch := func(i int) error {
		_, err := app.Fetch(b.Context(), "t", 0, at(i, records), client.FetchOptions{MaxBytes: 1})
		return err
	}
	measure("start", func(int) error {
		c.Node(1).Kill()
		return c.Node(1).Start()
	})
	must(b, fetch(0)) // waits for a leader
	measure("fetch", fetch)
	measure("search", func(i int) error {
		_, err := app.OffsetSince(b.Context(), "t", 0, begun.Add(time.Millisecond*time.Duration(at(i, filling.Milliseconds()))))
		return err
	})
	measure("delete", func(i int) error {
		_, err := app.DeleteRecords(b.Context(), "t", 0, min(int64(i)*records/100, records))
		return err
	})
}

func fill(b *testing.B, app *client.Client, records int64) {
	value := []byte("0123456789")
	var last *client.Produced
	for range records {
		last = app.ProduceAsync(b.Context(), client.Idempotent, "t", 0, client.Record{Value: value})
	}
	if offset, err := last.Wait(b.Context()); err != nil || offset != records-1 {
		b.Fatalf("the last of %d records has the offset %d; error %v", records, offset, err)
	}
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
