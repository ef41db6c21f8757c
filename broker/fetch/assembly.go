package fetch

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/jobs"
	"github.com/reprise-mq/reprise/broker/internal/pages"
	"github.com/reprise-mq/reprise/broker/segment"
)

// Answer takes the answer to a fetch. If memory is nil, the batches are valid only during the call. Otherwise
// they lie in memory, which nobody else uses any more.
type Answer = func(response *api.Response, memory []byte)

// assembly is an answer that lacks only its batches. It does not refer to the node, so a worker can finish it.
type assembly struct {
	request  *api.FetchRequest
	response *api.Response
	// frames have one batch each, and so many bytes in all. They lie in loads, or else must not change.
	frames []segment.Frame
	bytes  int
	loads  [][]byte
	// memory is that of Answer.
	memory []byte
}

// newAssembly takes the first frame, and as many others as fit into limit bytes.
func newAssembly(q *api.FetchRequest, frames []segment.Frame, limit int) *assembly {
	count, bytes := 1, len(frames[0].Data)
	for ; count < len(frames) && bytes+len(frames[count].Data) <= limit; count++ {
		bytes += len(frames[count].Data)
	}
	return &assembly{request: q, frames: frames[:count], bytes: bytes}
}

// assemble gives an answer its batches. The loop copies them only if they are small.
func (r *Reader) assemble(client env.Endpoint, a *assembly, answer Answer) {
	done := func() {
		answer(a.response, a.memory)
		for _, data := range a.loads {
			r.Recycle(data)
		}
	}
	out := a.response.GetFetch()
	copyBatches := func(*batch.Checker) {
		a.memory = a.join(r.Allocate(a.bytes)[:0])
		out.Batches = a.memory
	}
	switch {
	case !a.isReadable():
		r.transcodeLater(client, a, done)
	case a.bytes < r.Limits.JobBytes:
		copyBatches(nil)
		done()
	case a.isInPlace():
		out.Batches, a.memory, a.loads = a.frames[0].Data, a.loads[0], nil
		a.stamp(out.Batches, &a.frames[0])
		done()
	default:
		r.taken += a.bytes
		r.Copies.Add(jobs.Owner(client), jobs.Job{Bytes: a.bytes, Work: copyBatches, Done: func() {
			r.taken -= a.bytes
			done()
		}})
	}
}

// end returns the offset after the last record.
func (a *assembly) end() api.Offset { return endOf(a.frames[len(a.frames)-1]) }

func (a *assembly) isReadable() bool {
	return a.bytes <= largestFor(a.request) && !slices.ContainsFunc(a.frames, func(fr segment.Frame) bool { return !reads(a.request, fr.Data) })
}

// isInPlace reports whether the answer is one batch that can leave from where the disk has put it. The batch
// must keep its CRC.
func (a *assembly) isInPlace() bool {
	return len(a.frames) == 1 && len(a.loads) == 1 && fills(a.bytes, a.loads[0]) &&
		(a.request.GetIsolation() != api.Isolation_COMMITTED_RECORDS || batch.TransactorOf(a.frames[0].Data) == 0)
}

// fills reports whether batches may take their memory with them. Budgets count only the batches.
func fills(bytes int, memory []byte) bool { return bytes >= cap(memory)/3 }

// join appends the batches to out.
func (a *assembly) join(out []byte) []byte {
	out = pages.Grow(out, a.bytes)
	for i := range a.frames {
		at := len(out)
		out = append(out, a.frames[i].Data...)
		a.stamp(out[at:], &a.frames[i])
	}
	return out
}

// stamp turns a stored batch, whose base offset is 0, into what the reader gets.
func (a *assembly) stamp(data []byte, frame *segment.Frame) {
	batch.SetBaseOffset(data, frame.Base)
	if a.request.GetWithTerms() {
		batch.SetLeaderEpoch(data, frame.Term)
	}
	if a.request.GetIsolation() == api.Isolation_COMMITTED_RECORDS {
		batch.ClearTransactional(data)
	}
}
