package core

import "github.com/reprise-mq/reprise/broker/limits"

// batchBuffers keeps the memory of up to Limits.Inflight acknowledged batches for the next ones.
// Otherwise a stream would make as much garbage as it sends.
type batchBuffers struct {
	limits *limits.Client
	free   [][]byte
}

// put keeps the memory of a batch that nobody uses any more.
func (b *batchBuffers) put(data []byte) {
	if len(b.free) < b.limits.Inflight && b.limits.MinRecycledBytes <= cap(data) && cap(data) <= b.limits.MaxRecycledBytes {
		b.free = append(b.free, data)
	}
}

// take returns memory for a batch of about the given size, or nil. It drops a buffer that is much
// too large, because the client's budget counts only the bytes of the records.
func (b *batchBuffers) take(bytes int) []byte {
	last := len(b.free) - 1
	if last < 0 {
		return nil
	}
	data := b.free[last]
	b.free[last], b.free = nil, b.free[:last]
	if cap(data) > 2*bytes {
		return nil
	}
	return data
}
