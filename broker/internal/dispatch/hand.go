package dispatch

import (
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/internal/share"
)

// chunk has all records for a group from the offset from up to, but not including, to.
type chunk struct {
	from, to api.Offset
	// data lies in memory, unless that is nil; see fetch.Answer.
	data, memory []byte
	// batches leaves out the markers. The others have so many offsets.
	batches []located
	offsets int64
	// users counts the answers that have a part of data.
	users int
	// logEnd and appended are the readable end of the log and Readers.AppendedBytes, as of the start of the read.
	logEnd   api.Offset
	appended int64
}

// located has the offsets of a batch, and its place in the data.
type located struct {
	from, to   api.Offset
	begin, end int
}

func newChunk(from api.Offset, r *api.FetchResponse, memory []byte) *chunk {
	c := &chunk{from: from, to: max(from, api.Offset(r.NextOffset)), data: r.Batches, memory: memory}
	if memory == nil {
		c.data = slices.Clone(c.data)
	}
	for at := 0; at < len(c.data); {
		data, _, _ := batch.Next(c.data[at:]) // stored batches are whole
		b := located{to: batch.End(data), begin: at, end: at + len(data)}
		if b.from, _ = batch.Position(data); !batch.IsControl(data) {
			c.batches, c.offsets = append(c.batches, b), c.offsets+int64(b.to-b.from)
		}
		c.to, at = max(c.to, b.to), b.end
	}
	return c
}

// batchesFrom leaves out the batches that end before an offset.
func (c *chunk) batchesFrom(offset api.Offset) []located {
	return c.batches[sort.Search(len(c.batches), func(i int) bool { return c.batches[i].to > offset }):]
}

// memoryFor returns the memory that an answer may take with it, or nil. Budgets count only the batches.
func (c *chunk) memoryFor(batches []byte) []byte {
	if c.users > 1 || len(batches) < cap(c.memory)/3 {
		return nil
	}
	return c.memory
}

// maxExtra limits the records that a member gets only because they complete a batch. A batch may have
// millions, and each could become a run of its own.
const maxExtra = 1 << 14

// hand is the choice of records for one answer.
type hand struct {
	request  *api.AcquireRequest
	maxBytes int
	// limit is that of deliveries, and window the room for more records in flight.
	limit  int32
	window api.Offset

	// steps deliver the count offsets of ranges, and skip the empty ones around them.
	steps  []share.Step
	ranges []*api.ShareRange
	count  api.Offset
	// The batches are in the chunk's data from begin to end.
	begin, end int
}

// fill takes the chunk's available records in the order of their offsets, until the answer is full.
func (h *hand) fill(p *share.Position, c *chunk) {
	for _, r := range p.Runs {
		if r.From, r.To = max(r.From, c.from), min(r.To, c.to); r.Member == "" && r.From < r.To && !h.takeRun(r, c, r.To-r.From) {
			return
		}
	}
	if c.from <= p.Next && p.Next < c.to {
		h.takeRun(share.Run{From: p.Next, To: c.to}, c, h.window)
	}
}

// takeRun takes about so many records of a run at most, and reports whether it has reached the run's end.
func (h *hand) takeRun(r share.Run, c *chunk, most api.Offset) bool {
	wanted, extra := h.portion(r.Deliveries)
	wanted = min(wanted, h.count+most)
	for _, b := range c.batchesFrom(r.From) {
		if b.from >= r.To {
			break
		}
		h.steps = appendStep(h.steps, share.Step{From: r.From, To: b.from, Action: share.Skip})
		if h.count >= wanted || h.count > 0 && b.end > h.end && b.end-h.begin > h.maxBytes {
			return false
		}
		from, end := max(r.From, b.from), min(r.To, b.to)
		r.From = from + min(end-from, wanted-h.count+extra)
		if h.take(share.Run{From: from, To: r.From, Deliveries: min(r.Deliveries+1, share.MaxDeliveries)}, b); r.From < end {
			return false
		}
	}
	h.steps = appendStep(h.steps, share.Step{From: r.From, To: r.To, Action: share.Skip})
	return true
}

// portion returns the size of an answer with records that have had so many deliveries, and by how much a batch
// may exceed it. As in Kafka, the size halves with each delivery from half the limit on, and the last delivery
// has one record. So a record that crashes its consumers takes no others with it.
func (h *hand) portion(deliveries int32) (wanted, extra api.Offset) {
	wanted = api.Offset(h.request.MaxRecords)
	switch halvings := h.halvings(deliveries); {
	case h.count > 0 && halvings != h.halvings(h.ranges[0].Deliveries-1):
		return 0, 0
	case halvings > 0 && deliveries >= h.limit-1:
		return 1, 0
	case halvings > 0 || h.request.Exact:
		return max(wanted>>halvings, 1), 0
	}
	return wanted, maxExtra
}

func (h *hand) halvings(deliveries int32) int32 { return max(deliveries+1-max(2, (h.limit+1)/2), 0) }

func (h *hand) take(r share.Run, b located) {
	if h.count == 0 {
		h.begin = b.begin
	}
	h.end, h.count = b.end, h.count+r.To-r.From
	h.steps = appendStep(h.steps, share.Step{From: r.From, To: r.To, Action: share.Deliver})
	if n := len(h.ranges); n > 0 && h.ranges[n-1].Last+1 == int64(r.From) && h.ranges[n-1].Deliveries == r.Deliveries {
		h.ranges[n-1].Last = int64(r.To - 1)
		return
	}
	h.ranges = append(h.ranges, &api.ShareRange{First: int64(r.From), Last: int64(r.To - 1), Deliveries: r.Deliveries})
}

// appendStep appends a step unless it has no offsets, or extends the last one.
func appendStep(steps []share.Step, s share.Step) []share.Step {
	switch n := len(steps); {
	case s.From >= s.To:
	case n > 0 && steps[n-1].To == s.From && steps[n-1].Action == s.Action:
		steps[n-1].To = s.To
	default:
		steps = append(steps, s)
	}
	return steps
}
