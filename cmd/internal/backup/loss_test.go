//go:build unix

package backup

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// produceAged writes ten batches of one record, whose timestamps have an age.
func (f *fixture) produceAged(topic string, age time.Duration) {
	for range 10 {
		r := client.Record{Value: make([]byte, 1000), Timestamp: api.Milliseconds(time.Now().Add(-age).UnixMilli())}
		_, err := f.ProduceMode(f.t.Context(), client.Idempotent, topic, 0, r)
		f.must(err)
	}
}

func (f *fixture) mustRun() Result {
	f.t.Helper()
	r, err := f.run()
	f.must(err)
	return r
}

func TestOnlyUnexplainedDeletionsAreKept(t *testing.T) {
	const hour = "3600000"
	for name, c := range map[string]struct {
		configs map[string]string
		age     time.Duration
		below   int64
		kept    string
	}{
		"one record":                     {nil, 0, 1, "1:t"},
		"all records":                    {nil, 0, 10, "1:t"},
		"younger than the retention":     {map[string]string{"retention.ms": hour}, 50 * time.Minute, 2, "1:t"},
		"older than the retention":       {map[string]string{"retention.ms": hour}, 61 * time.Minute, 10, ""},
		"timestamps of a replay":         {map[string]string{"retention.ms": hour}, 24 * time.Hour, 2, "1:t"},
		"a policy without retention":     {map[string]string{"retention.ms": hour, "cleanup.policy": "compact"}, 61 * time.Minute, 2, "1:t"},
		"down to the size limit":         {map[string]string{"retention.bytes": "3000"}, 0, 7, ""},
		"below the size limit":           {map[string]string{"retention.bytes": "8000"}, 0, 4, "1:t"},
		"the size limit and a long time": {map[string]string{"retention.bytes": "3000", "retention.ms": hour}, 0, 7, ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.options.KeepDeleted, f.configs = time.Hour, c.configs
			f.produceAged("t", c.age)
			f.mustRun()
			f.must(f.deleteBelow(c.below))
			f.mustRun()
			f.mustRun()
			f.wantKept(c.kept)
		})
	}
}

func TestRecordsAreYoungerThanTheRunThatLackedThem(t *testing.T) {
	f := newFixture(t)
	f.options.KeepDeleted, f.configs = time.Hour, map[string]string{"retention.ms": "3600000"}
	f.mustRun()
	f.produceAged("t", 61*time.Minute)
	f.mustRun()
	f.must(f.deleteBelow(2))
	f.mustRun()
	f.wantKept("2:t")
}

func TestRetentionThatWasChangedBack(t *testing.T) {
	f := newFixture(t)
	f.options.KeepDeleted = time.Hour
	f.produce("a=1")
	p := client.TopicPartition{Topic: "t", ID: f.mustRun().Topics[0].ID}
	f.must(f.AlterTopic(t.Context(), "t", client.TopicChange{Set: map[string]string{"retention.ms": "1"}}))
	for start := int64(0); start == 0; time.Sleep(20 * time.Millisecond) {
		b, err := f.Bounds(t.Context(), p)
		f.must(err)
		start = b.Start
	}
	f.must(f.AlterTopic(t.Context(), "t", client.TopicChange{Unset: []string{"retention.ms"}}))
	f.wantRun(0, "t[1,1)")
	f.wantNote("retention does not explain")
	f.wantKept("1:t")
}

func TestCompactionThatWasChangedBack(t *testing.T) {
	f := newFixture(t)
	f.options.KeepDeleted = time.Hour
	f.produce("a=1", "b=1")
	f.mustRun()
	f.produce("a", "c=1")
	f.must(f.compact("0", "1:b=1 3:c=1"))
	f.wantRun(2, "t[0,4) 1:b=1 3:c=1")
	f.wantKept("1:t")
}

func TestWhatStreamsHasProcessedIsNotKept(t *testing.T) {
	f := newFixture(t)
	const topic = "app-counts-repartition"
	f.options.KeepDeleted = time.Hour
	f.must(f.CreateTopic(t.Context(), topic, client.TopicOptions{Partitions: 1}))
	f.produceAged(topic, 0)
	p := &api.GroupPartition{Topic: topic, TopicId: uint64(f.mustRun().Topic(topic).ID)}
	f.must(f.ImportOffsets(t.Context(), "app", []*api.GroupOffset{{Partition: p, Offset: 6}}))
	for _, step := range []struct {
		below int64
		kept  string
	}{{6, ""}, {7, "2:" + topic}} {
		_, err := f.DeleteRecords(t.Context(), topic, 0, step.below)
		f.must(err)
		f.mustRun()
		f.wantKept(step.kept)
	}
}

// Each run finds one more record deleted. Every record stays in some copy, but not every run adds a copy.
func TestSteadyDeletionsShareCopies(t *testing.T) {
	f := newFixture(t)
	f.options.KeepDeleted = 24 * time.Hour
	const runs = 20
	f.produceAged("t", 0)
	var last Result
	for n := range int64(runs) {
		f.produce(fmt.Sprint("a=", n))
		f.must(f.deleteBelow(n))
		last = f.mustRun()
	}
	for offset := range api.Offset(runs) {
		holds := func(t backupdir.Topic) bool { return t.Partitions[0].Start <= offset && offset < t.Partitions[0].End }
		if !slices.ContainsFunc(last.AllTopics(), holds) {
			t.Errorf("no copy has offset %d", offset)
		}
	}
	f.wantKept("19:t 8:t 7:t 6:t 5:t 4:t 3:t 2:t 1:t")
	if last.Earlier[1].Renewed.IsZero() {
		t.Error("the shared copy would expire before its time")
	}
	f.options.KeepDeleted = 0
	f.mustRun()
	f.wantKept("")
}
