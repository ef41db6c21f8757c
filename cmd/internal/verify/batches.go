package verify

import (
	"context"
	"errors"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/histories"
)

const (
	// composedPartitions limits the partitions of a topic whose records a workload composes. A partition must get
	// enough records to be cleaned and searched.
	composedPartitions = 3
	// A composed batch has at most batchRecords records, and more than one only within batchBytes.
	batchRecords, batchBytes = 8, 16 << 10
)

// composer adds a record to a produce. See newRecord.
type composer func(*partition, *histories.Call) *kgo.Record

// createTopicOf creates the topic of a workload. If the cluster refuses the configs, it leaves the workload out,
// and returns neither a topic nor an error.
func (r *Run) createTopicOf(ctx context.Context, w Workload, role string, configs map[string]string) (*topic, error) {
	t, err := r.createTopicWith(ctx, role, min(r.config.Partitions, composedPartitions), configs)
	if errors.Is(err, errNoTopic) {
		r.leaveOut(w, err)
		return nil, nil
	}
	return t, err
}

// startBatches writes batches of several records at a rate of records. It does not use a producer, because that
// decides for itself where a batch ends.
func (r *Run) startBatches(t *topic, rate float64) {
	most := max(1, min(batchRecords, batchBytes/r.config.RecordBytes))
	mean := float64(1+most) / 2
	every := interval(rate / mean / float64(len(t.partitions)))
	for _, p := range t.partitions {
		r.workers.Go(func() {
			r.repeat(every, func() bool {
				r.codecs.learn(r.produceBatch(p, 1+rand.N(most)))
				return true
			})
		})
	}
}

// produceBatch compresses some batches, because a broker has to open those to clean or to search them.
func (r *Run) produceBatch(p *partition, size int) error {
	call := p.call(histories.Produce)
	records := make([]*kgo.Record, size)
	for i := range records {
		records[i] = r.nextRecord(p, &call)
	}
	data, err := encodeBatch(records, batch.NoProducer)
	if err == nil && rand.N(2) == 0 && !r.codecs.refused.Load() {
		snappy := batch.NewSnappy()
		packing := batch.Packing{Compression: snappy.ID()}
		data, _, err = batch.Recompress(data, batch.NewCodecs(snappy), packing, len(data))
	}
	if err != nil {
		return err
	}
	return r.sendBatch(p, p.leader.Load(), call, data)
}

// nextRecord is newRecord for any topic, also one whose records a workload composes.
func (r *Run) nextRecord(p *partition, call *histories.Call) *kgo.Record {
	if p.compose != nil {
		return p.compose(p, call)
	}
	return r.newRecord(p, call)
}
