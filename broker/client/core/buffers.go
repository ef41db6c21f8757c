package core

// Bounds on the capacity of a kept buffer. Smaller ones are cheap to allocate, and larger ones are
// rare.
const (
	minKeptBytes = 32 << 10
	maxKeptBytes = 2 * grownBatchBytes
)

// batchBuffers keeps the memory of up to maxInflight acknowledged batches for the next ones.
// Otherwise a stream would make as much garbage as it sends.
type batchBuffers struct{ free [][]byte }

// put keeps the memory of a batch that nobody uses any more.
func (b *batchBuffers) put(data []byte) {
	if len(b.free) < maxInflight && minKeptBytes <= cap(data) && cap(data) <= maxKeptBytes {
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
