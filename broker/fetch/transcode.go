package fetch

import (
	"errors"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// Transcode returns the answer to a fetch in a form that its client can read. Batches whose codec
// the fetch has not announced lose their compression; compressing them again would cost the node
// several times as much. Sparse batches are split, and append times are written into the records, unless
// the client reads them. The answer keeps its first batch, and as many others as still fit.
func (r *Reader) Transcode(q *api.FetchRequest, response *api.Response) *api.Response {
	answer := response.GetFetch()
	if len(answer.GetBatches()) <= largestFor(q) && readsAll(q, answer.GetBatches()) {
		return response
	}
	limit := bound(int(q.GetMaxBytes()), r.Limits.FetchBytes)
	out := make([]byte, 0, len(answer.Batches))
	for data, rest := cutBatch(answer.Batches); data != nil; data, rest = cutBatch(rest) {
		var err error
		if out, err = r.appendReadable(out, q, data, limit); err != nil && len(out) == 0 {
			return &api.Response{Error: unreadable(q, err)}
		} else if err != nil {
			answer.NextOffset = 0 // it is beyond the batches that are left out
			break
		}
	}
	answer.Batches = out
	return response
}

// largestFor returns the size of the largest batch that a client can receive.
func largestFor(q *api.FetchRequest) int {
	if q.GetReadsLarge() {
		return batch.LargestBytes
	}
	return batch.MaxBytes
}

func unreadable(q *api.FetchRequest, err error) *api.Error {
	if errors.Is(err, batch.ErrTooLarge) {
		return api.Errorf(api.Code_BATCH_TOO_LARGE, "the batch at offset %d has more than the %d bytes that this client reads; upgrade the client", q.GetOffset(), largestFor(q))
	}
	return api.Errorf(api.Code_UNSUPPORTED_COMPRESSION, "the batch at offset %d cannot be read: %v", q.GetOffset(), err)
}

// appendReadable appends a batch in a form that the client reads, as far as out stays within the limit.
func (r *Reader) appendReadable(out []byte, q *api.FetchRequest, data []byte, limit int) ([]byte, error) {
	room := largestFor(q)
	if len(out) > 0 {
		room = limit - len(out)
	}
	switch {
	case len(data) > room:
		return out, batch.ErrTooLarge
	case reads(q, data):
		return append(out, data...), nil
	case batch.IsSparse(data):
		dense, err := batch.AppendDense(out, data, r.Codecs, api.Offset(q.GetOffset()), limit)
		if len(dense) > largestFor(q) {
			return out, batch.ErrTooLarge
		}
		return dense, err
	case batch.HasAppendTime(data) && !q.GetReadsAppendTime():
		return batch.AppendUnmarked(out, data, r.Codecs, room-batch.Overhead)
	}
	return batch.AppendPlain(out, data, r.Codecs, room-batch.Overhead)
}

func readsAll(q *api.FetchRequest, batches []byte) bool {
	for data, rest := cutBatch(batches); data != nil; data, rest = cutBatch(rest) {
		if !reads(q, data) {
			return false
		}
	}
	return true
}

// reads reports whether a client reads a batch. All clients know the codecs of the first release.
func reads(q *api.FetchRequest, data []byte) bool {
	if batch.IsSparse(data) && !q.GetReadsSparse() || batch.HasAppendTime(data) && !q.GetReadsAppendTime() {
		return false
	}
	if !q.GetReadsLarge() && batch.MayExceed(data, batch.MaxBytes) {
		return false // the client would take it for corrupt
	}
	c := batch.CompressionOf(data)
	return c.Level() == 0 || q.GetCodecs()&(1<<c) != 0
}

// cutBatch splits off the first batch of an answer. It returns nil at the end.
func cutBatch(batches []byte) (first, rest []byte) {
	if len(batches) > 0 {
		first, rest, _ = batch.Next(batches) // stored batches are whole
	}
	return first, rest
}
