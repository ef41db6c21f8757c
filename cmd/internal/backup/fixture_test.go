//go:build unix

package backup

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// fixture is a real node with the topic t. As a Cluster it returns one batch for each fetch, and lets a
// test act in between.
type fixture struct {
	*client.Client
	t       *testing.T
	folder  string
	options Options
	// notes are those of the last run.
	notes string
	// before has what to do, once, before a fetch from an offset.
	before map[api.Offset]func() error
	// duringRead is called once, as if the node were reading its disk for a fetch.
	duringRead func()
	// afterBounds is called after each look at the bounds.
	afterBounds func()
	// listError and pauseError are the coordinators' answers, if they are set. shardError is that of shard 0.
	listError, pauseError, shardError error
	// configs are reported for each topic, although the node does not apply them.
	configs map[string]string
	// recoveryTerm is reported for the first partition of each topic.
	recoveryTerm uint64
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	node := embed.Run(t, embed.Config{Nodes: 1, Topics: map[string]int32{"t": 1}})
	cl, err := client.New(client.Config{Bootstrap: node.Bootstrap(), Timeout: time.Minute, SparseBatches: true})
	f := &fixture{Client: cl, t: t, folder: t.TempDir(), before: map[api.Offset]func() error{}, afterBounds: func() {}}
	f.must(err)
	t.Cleanup(func() { f.must(cl.Close(context.Background())) })
	f.options.Note = func(text string) { f.notes += text + "\n" }
	return f
}

func (f *fixture) Bounds(ctx context.Context, p client.TopicPartition) (*api.LogBounds, error) {
	defer f.afterBounds()
	return f.Client.Bounds(ctx, p)
}

func (f *fixture) Metadata(ctx context.Context, topics ...string) (*api.MetadataResponse, error) {
	m, err := f.Client.Metadata(ctx, topics...)
	for _, t := range m.GetTopics() {
		t.Partitions[0].RecoveryTerm = f.recoveryTerm
		for name, value := range f.configs {
			t.Configs = append(t.Configs, &api.TopicConfig{Name: name, Value: value})
		}
	}
	return m, err
}

func (f *fixture) ListShardTransactions(ctx context.Context, shard int32) ([]*api.TransactionInfo, error) {
	if f.listError != nil {
		return nil, f.listError
	}
	if shard == 0 && f.shardError != nil {
		return nil, f.shardError
	}
	return f.Client.ListShardTransactions(ctx, shard)
}

func (f *fixture) PauseCommits(ctx context.Context, shard int32, limit time.Duration) (func(context.Context) error, error) {
	if shard == 0 && f.shardError != nil {
		return nil, f.shardError
	}
	if f.pauseError != nil {
		return nil, f.pauseError
	}
	return f.Client.PauseCommits(ctx, shard, limit)
}

func (f *fixture) FetchBatches(ctx context.Context, p client.TopicPartition, from api.Offset, _ int32) (client.Batches, error) {
	if act := f.before[from]; act != nil {
		delete(f.before, from)
		if err := act(); err != nil {
			return client.Batches{}, err
		}
	}
	got, err := f.Client.FetchBatches(ctx, p, from, 1)
	if act := f.duringRead; act != nil && err == nil {
		f.duringRead = nil
		act()
		// A node skips the gap after the batches, and takes the bounds, when its disk has answered.
		after, err := f.Client.FetchBatches(ctx, p, got.Next, 1)
		f.must(err)
		got.Next, _ = batch.Position(after.Data)
		got.Bounds = after.Bounds
	}
	return got, err
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// records parses "a=1 b=2 a", where the last is a tombstone.
func records(text string) (list []client.Record) {
	for word := range strings.FieldsSeq(text) {
		key, value, ok := strings.Cut(word, "=")
		r := client.Record{Key: []byte(key)}
		if ok {
			r.Value = []byte(value)
		}
		list = append(list, r)
	}
	return list
}

func (f *fixture) produce(batches ...string) {
	for _, text := range batches {
		_, err := f.ProduceMode(f.t.Context(), client.Idempotent, "t", 0, records(text)...)
		f.must(err)
	}
}

func (f *fixture) deleteBelow(offset int64) error {
	_, err := f.DeleteRecords(f.t.Context(), "t", 0, offset)
	return err
}

func (f *fixture) recreate() error {
	f.must(f.DeleteTopic(f.t.Context(), "t"))
	return f.CreateTopic(f.t.Context(), "t", client.TopicOptions{Partitions: 1})
}

func format(offset api.Offset, r batch.Record) string {
	return strings.TrimSuffix(fmt.Sprintf(" %d:%s=%s", offset, r.Key, r.Value), "=")
}

// compact turns compaction on until the topic has the wanted records, and then hides that it was on.
func (f *fixture) compact(deleteRetention, want string) error {
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	configs := map[string]string{"cleanup.policy": "compact", "max.compaction.lag.ms": "1", "delete.retention.ms": deleteRetention}
	f.must(f.AlterTopic(ctx, "t", client.TopicChange{Set: configs}))
	for got := ""; got != " "+want; time.Sleep(20 * time.Millisecond) {
		got = ""
		for r, err := range f.Read(ctx, "t", client.ReadOptions{UntilEnd: true}) {
			f.must(err)
			got += format(r.Offset, r.Record.Record)
		}
	}
	return f.AlterTopic(ctx, "t", client.TopicChange{Unset: []string{"cleanup.policy", "delete.retention.ms"}})
}

func (f *fixture) run() (Result, error) {
	f.notes = ""
	return Run(f.t.Context(), f, f.folder, f.options)
}

// wantRun runs a backup, which must fetch so many records and leave the wanted ones.
func (f *fixture) wantRun(fetched int64, want string) Result {
	f.t.Helper()
	r, err := f.run()
	f.must(err)
	if r.Records != fetched {
		f.t.Errorf("the run has fetched %d records, want %d", r.Records, fetched)
	}
	f.wantHeld(want)
	return r
}

func (f *fixture) wantFailure(part string) {
	f.t.Helper()
	if _, err := f.run(); err == nil || !strings.Contains(err.Error(), part) {
		f.t.Fatalf("got %v, want an error with %q", err, part)
	}
}

func (f *fixture) wantShortfall(r Result, part string) {
	f.t.Helper()
	if len(r.Incomplete) != 1 || !strings.Contains(r.Incomplete[0].Reason, part) {
		f.t.Fatalf("the backup lacks %v, want %q", r.Incomplete, part)
	}
}

// wantKept verifies the earlier runs, and compares them, written as "run:topic".
func (f *fixture) wantKept(want string) {
	f.t.Helper()
	b, err := backupdir.Open(f.folder)
	f.must(err)
	defer b.Close()
	f.must(b.Verify(f.t.Context(), b.AllTopics()))
	var got []string
	for _, e := range b.Earlier {
		for _, t := range e.Topics {
			got = append(got, fmt.Sprintf("%d:%s", e.Run, t.Name))
		}
	}
	if strings.Join(got, " ") != want {
		f.t.Fatalf("the folder keeps %v, want %s", got, want)
	}
}

// begin writes records in a transaction. end commits it, or aborts it if it gets an error.
func (f *fixture) begin(id, text string) (end func(error)) {
	ctx := f.t.Context()
	transactor, err := f.Transactor(ctx, id)
	f.must(err)
	done, outcome := make(chan error), make(chan error)
	go func() {
		done <- transactor.Transact(ctx, func(tx *client.Tx) error {
			_, err := tx.ProduceTo("t", 0, records(text)...).Wait(ctx)
			done <- err
			return <-outcome
		})
	}()
	f.must(<-done)
	return func(want error) {
		outcome <- want
		if err := <-done; want == nil {
			f.must(err)
		}
	}
}

// wantHeld compares each partition of the backup, written as "topic[start,end) offset:key=value".
func (f *fixture) wantHeld(want string) {
	f.t.Helper()
	b, err := backupdir.Open(f.folder)
	f.must(err)
	defer b.Close()
	got := ""
	visit := func(data []byte) error {
		return batch.Visit(data, batch.NewCodecs(), func(at api.Offset, r batch.Record) { got += format(at, r) })
	}
	for _, s := range sourcesOf(b.Manifest) {
		got += fmt.Sprintf(" %s[%d,%d)", s.Topic, s.held.Start, s.held.End)
		f.must(b.Read(s.held, 0, visit))
	}
	if strings.TrimSpace(got) != want {
		f.t.Fatalf("the backup has%s, want %s", got, want)
	}
}

func (f *fixture) wantNote(part string) {
	f.t.Helper()
	if !strings.Contains(f.notes, part) {
		f.t.Errorf("the notes %q lack %q", f.notes, part)
	}
}
