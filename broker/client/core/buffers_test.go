package core_test

import (
	"bytes"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
)

// The network of this test keeps requests without copying them, and looks at a batch only when it
// answers. So a buffer that is used again too early shows as a record of another batch.
func TestMemoryOfAcknowledgedBatchesIsUsedAgain(t *testing.T) {
	const calls, valueBytes = 40, 600 << 10 // each call fills a batch
	n := newInstant(t)
	answered, buffers := 0, map[*byte]bool{}
	n.produced = func(q *api.ProduceRequest) {
		records, err := batch.Records(q.Batch, batch.NewCodecs())
		if err != nil || len(records) != 1 || bytes.Count(records[0].Value, []byte{byte(answered)}) != valueBytes {
			t.Fatalf("batch %d has changed: %d records, %v", answered, len(records), err)
		}
		answered++
		buffers[&q.Batch[0]] = true
	}
	for i := range calls {
		value := bytes.Repeat([]byte{byte(i)}, valueBytes)
		n.client.Produce("t", 0, []batch.Record{{Value: value}}, core.ProduceOptions{}, func(core.Result) {})
	}
	n.settle()
	if answered != calls || len(buffers) > calls/4 {
		t.Errorf("%d of %d batches were answered, from %d buffers", answered, calls, len(buffers))
	}
}
