package kafkaclient

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The attributes of a batch that belong to transactions.
const (
	transactionalBit = 1 << 4
	controlBit       = 1 << 5
)

// abortFilter picks the committed batches from one answer to a fetch.
type abortFilter struct {
	// ahead are the aborted transactions that have not begun yet, by first offset.
	ahead []kmsg.FetchResponseTopicPartitionAbortedTransaction
	// aborting are the producers whose batches are dropped until their next abort marker.
	aborting []int64
}

// admits takes the next batch, and reports whether the application gets its records.
func (f *abortFilter) admits(b *kmsg.RecordBatch) bool {
	for len(f.ahead) > 0 && f.ahead[0].FirstOffset <= b.FirstOffset+int64(b.LastOffsetDelta) {
		f.aborting, f.ahead = append(f.aborting, f.ahead[0].ProducerID), f.ahead[1:]
	}
	if b.Attributes&controlBit == 0 {
		return b.Attributes&transactionalBit == 0 || !slices.Contains(f.aborting, b.ProducerID)
	}
	var marker kmsg.Record
	if marker.ReadFrom(b.Records) == nil && string(marker.Key) == abortKey {
		f.aborting = slices.DeleteFunc(f.aborting, func(id int64) bool { return id == b.ProducerID })
	}
	return false
}

// abortKey is the key of an abort marker: version 0 and type 0.
const abortKey = "\x00\x00\x00\x00"
