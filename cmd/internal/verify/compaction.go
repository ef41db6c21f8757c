package verify

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

const (
	tombstoneConfig = "delete.retention.ms"
	// Keys come from a window of liveKeys, which moves on by one after writesPerKey records. So most records are
	// replaced soon, and the last one of each key has to outlast all later cleanings.
	liveKeys, writesPerKey = 8, 6
	// One in tombstoneEvery records is a tombstone.
	tombstoneEvery = 6
)

// prepareCompaction creates a topic that is cleaned as often as the cluster can: by Kafka every 15 s.
func (r *Run) prepareCompaction(ctx context.Context) (err error) {
	if !r.runs(Compaction) {
		return nil
	}
	r.table, err = r.createTopicOf(ctx, Compaction, "table", map[string]string{
		"cleanup.policy":            "compact",
		"segment.ms":                "2000",
		"min.cleanable.dirty.ratio": "0.01",
		"min.compaction.lag.ms":     "0",
		"max.compaction.lag.ms":     "2000",
		tombstoneConfig:             r.tombstoneMillis(),
	})
	if r.table != nil {
		r.table.compose = r.keyedRecord
	}
	return err
}

// tombstoneMillis lets tombstones expire within a run only if all promises are demanded. Each of Kafka's replicas
// cleans on its own, so after a change of leader a reader may get a value, and then miss its expired tombstone.
func (r *Run) tombstoneMillis() string {
	millis := "86400000"
	if slices.Contains(r.config.Demands, Linearizable) {
		millis = "2000"
	}
	return cmp.Or(r.config.TopicConfigs[tombstoneConfig], millis)
}

func (r *Run) keyedRecord(p *partition, call *histories.Call) *kgo.Record {
	key := 1 + p.composed.Add(1)/writesPerKey + rand.Int64N(liveKeys)
	return r.newKeyedRecord(p, call, histories.Key(key), rand.N(tombstoneEvery) == 0)
}

func (r *Run) startCompaction(rate float64) {
	// Half of the time, because Kafka counts from the start of a cleaning, and readers see only its end.
	millis, _ := strconv.ParseUint(r.tombstoneMillis(), 10, 40) // 0 if it is no number, and years if it is too large
	kept := time.Duration(millis) * time.Millisecond / 2
	r.Note(histories.Note{Op: histories.Compaction, Topic: r.table.name, DeleteRetention: histories.Time(kept)})
	r.startBatches(r.table, rate)
	for _, p := range r.table.partitions {
		r.workers.Go(func() { r.reread(p, rate/float64(len(r.table.partitions))) })
	}
}

// reread reads a partition from its start again and again, because a reader at the end never sees a cleaning.
// It reads only a few records for each one that is written, or else the history would grow with the square of the time.
func (r *Run) reread(p *partition, writeRate float64) {
	const readsPerWrite = 4
	r.repeat(10*r.config.pollInterval(), func() bool {
		read := r.readOnce(p)
		select {
		case <-time.After(time.Duration(read) * interval(readsPerWrite*writeRate)):
		case <-r.load.Done():
		}
		return true
	})
}

// readOnce reads a partition up to the end in the first answer, or to an error. It returns the number of records.
func (r *Run) readOnce(p *partition) (read int) {
	// A broker that claims a huge end could otherwise keep the reader from ever pausing.
	const mostFetches = 1000
	next, end := api.Offset(0), histories.MaxOffset
	for i := 0; i < mostFetches && next < end && r.load.Err() == nil; i++ {
		from := next
		answer, err := r.fetch(p, p.leader.Load(), &next, false)
		if err != nil || next == from {
			break
		}
		read += len(answer.Records)
		end = min(end, answer.HighWatermark)
	}
	return read
}
