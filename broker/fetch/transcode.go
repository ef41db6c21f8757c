package fetch

import (
	"errors"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/jobs"
	"github.com/reprise-mq/reprise/broker/internal/pages"
	"github.com/reprise-mq/reprise/broker/segment"
)

// transcodeLater lets a worker finish an answer. The job has another owner than the client's writes, so that
// these do not wait for it.
func (r *Reader) transcodeLater(client env.Endpoint, a *assembly, done func()) {
	owner := "answers to " + jobs.Owner(client)
	if !r.Jobs.HasRoom(owner, r.Limits.UncheckedBytes) {
		a.response = &api.Response{Error: api.Errorf(api.Code_OVERLOADED, "node %d has %d bytes of batches to convert; retry after a pause", r.Node, r.Jobs.Bytes())}
		done()
		return
	}
	limit, held := bound(int(a.request.GetMaxBytes()), r.Limits.FetchBytes), 0
	for _, data := range a.loads {
		held += cap(data)
	}
	large := slices.ContainsFunc(a.frames, func(f segment.Frame) bool { return batch.MayExceed(f.Data, r.Limits.CheckBytes) })
	r.Jobs.Add(owner, jobs.Job{Bytes: max(a.bytes, held), Large: large, Done: done, Work: func(worker *batch.Checker) {
		a.transcode(worker.Codecs, limit)
		worker.Charge(batch.LargestBytes) // it may have decompressed that much, even for a small answer
	}})
}

// transcode gives the answer a form that its client can read. Batches whose codec
// the fetch has not announced lose their compression; compressing them again would cost the node
// several times as much. Sparse batches are split, and append times are written into the records, unless
// the client reads them. The answer keeps its first batch, and as many others as still fit.
func (a *assembly) transcode(codecs batch.Codecs, limit int) {
	answer, out := a.response.GetFetch(), pages.Make(a.bytes)[:0]
	for data, rest := cutBatch(a.join(nil)); data != nil; data, rest = cutBatch(rest) {
		var err error
		if out, err = a.appendReadable(out, data, codecs, limit); err != nil && len(out) == 0 {
			a.response = &api.Response{Error: unreadable(a.request, err)}
			return
		} else if err != nil {
			answer.NextOffset = 0 // it is beyond the batches that are left out
			break
		}
	}
	if answer.Batches = out; fills(len(out), out) {
		a.memory = out
	}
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
func (a *assembly) appendReadable(out, data []byte, codecs batch.Codecs, limit int) ([]byte, error) {
	q, room := a.request, largestFor(a.request)
	if len(out) > 0 {
		room = limit - len(out)
	}
	switch {
	case len(data) > room:
		return out, batch.ErrTooLarge
	case reads(q, data):
		return append(out, data...), nil
	case batch.IsSparse(data):
		dense, err := batch.AppendDense(out, data, codecs, api.Offset(q.GetOffset()), limit)
		if len(dense) > largestFor(q) {
			return out, batch.ErrTooLarge
		}
		return dense, err
	case batch.HasAppendTime(data) && !q.GetReadsAppendTime():
		return batch.AppendUnmarked(out, data, codecs, room-batch.Overhead)
	}
	return batch.AppendPlain(out, data, codecs, room-batch.Overhead)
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
