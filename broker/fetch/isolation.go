package fetch

import (
	"cmp"
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

func checkIsolation(i api.Isolation) *api.Error {
	if i < api.Isolation_COMMITTED_RECORDS || i > api.Isolation_READ_UNCOMMITTED {
		return api.Errorf(api.Code_INVALID_REQUEST, "read with isolation %d: ask for COMMITTED_RECORDS (0), READ_COMMITTED (1) or READ_UNCOMMITTED (2)", i)
	}
	return nil
}

// latest returns the offset after the last batch that a reader can get now.
func (p *Partition) latest(i api.Isolation) api.Offset {
	switch i {
	case api.Isolation_COMMITTED_RECORDS:
		return p.State().CommittedEnd()
	case api.Isolation_READ_COMMITTED:
		return p.State().Stable()
	}
	return p.State().End()
}

// watermarks returns the high watermark of an answer, and the stable offset if that is lower.
func (p *Partition) watermarks(i api.Isolation) (high int64, stable *int64) {
	state := p.State()
	if i == api.Isolation_COMMITTED_RECORDS || state.Stable() == state.End() {
		return int64(state.Stable()), nil
	}
	return int64(state.End()), new(int64(state.Stable()))
}

// skip moves an offset past what is known to have nothing for a reader.
func (p *Partition) skip(i api.Isolation, offset api.Offset) api.Offset {
	if i == api.Isolation_COMMITTED_RECORDS {
		offset = p.State().Skip(p.gaps.Skip(offset))
	}
	offset, _ = p.State().Locate(offset)
	return offset
}

// chunk is what a reader may see of consecutive offsets.
type chunk struct {
	// frames have a batch as their data, not a command. There are none in a gap.
	frames []segment.Frame
	// next is the offset after the chunk.
	next api.Offset
	// aborted are the aborted transactions that overlap the chunk, by first offset.
	aborted []partition.Aborted
	// loan has the data of the frames, which is valid only during the callback unless it is kept.
	loan *segment.Loan
}

// readDirty is readChunk for the batches as they were produced or restored.
func (p *Partition) readDirty(work files.Work, i api.Isolation, from api.Offset, maxBytes int, done func(chunk, error)) {
	store := p.Store()
	read := func(known outcomes, err error) {
		if err != nil {
			done(chunk{}, err)
			return
		}
		store.Borrow(work, from, maxBytes, func(frames []segment.Frame, loan *segment.Loan, err error) {
			out := chunk{frames: batchesOf(frames, from), loan: loan}
			if err == nil {
				out.isolate(i, known)
			}
			done(out, err)
		})
	}
	if i == api.Isolation_READ_UNCOMMITTED {
		read(outcomes{until: p.State().End()}, nil)
		return
	}
	p.findOutcomes(from, read)
}

// batchesOf turns frames with commands into frames with one batch each. It leaves out the batches
// below an offset.
func batchesOf(frames []segment.Frame, from api.Offset) []segment.Frame {
	// Produced batches stay in place. A range may have several, so from the first range on they need new memory.
	batches, inPlace := frames[:0], true
	for _, fr := range frames {
		if data, ok := partition.Batch(fr.Data); ok {
			fr.Data = data
			batches = append(batches, fr)
			continue
		}
		r, ok := partition.RangeOf(fr.Data)
		if !ok {
			panic("fetch: a record frame without a batch")
		}
		if inPlace {
			batches, inPlace = slices.Clip(batches), false
		}
		first := len(batches)
		batches = appendBatches(batches, r.Batches, from)
		for i := first; i < len(batches); i++ {
			batches[i].Term = fr.Term
		}
	}
	return batches
}

// isolate removes the frames that a reader must not see. known is from before the disk read, so a
// transaction that has ended meanwhile counts as open.
func (c *chunk) isolate(i api.Isolation, known outcomes) {
	undecided := func(fr segment.Frame) bool { return fr.Base >= known.until && batch.TransactorOf(fr.Data) != 0 }
	if n := slices.IndexFunc(c.frames, undecided); n >= 0 {
		c.frames = c.frames[:n]
	}
	c.next = endOf(c.frames[len(c.frames)-1])
	c.aborted = overlapping(known.aborted, c.frames[0].Base, c.next)
	if i == api.Isolation_COMMITTED_RECORDS {
		c.keepCommitted()
	}
}

// overlapping selects from a list that is sorted by marker. The result is sorted by first offset.
func overlapping(list []partition.Aborted, from, to api.Offset) []partition.Aborted {
	var out []partition.Aborted
	for _, a := range list[sort.Search(len(list), func(i int) bool { return list[i].Marker >= from }):] {
		if a.First < to {
			out = append(out, a)
		}
	}
	slices.SortFunc(out, func(a, b partition.Aborted) int { return cmp.Compare(a.First, b.First) })
	return out
}

// keepCommitted removes markers and aborted batches.
func (c *chunk) keepCommitted() {
	abortedUntil := make(map[api.ProducerID]api.Offset)
	kept := c.frames[:0]
	for _, fr := range c.frames {
		for ; len(c.aborted) > 0 && c.aborted[0].First <= fr.Base; c.aborted = c.aborted[1:] {
			abortedUntil[c.aborted[0].Producer] = c.aborted[0].Marker
		}
		if data := fr.Data; !batch.IsControl(data) && fr.Base >= abortedUntil[batch.TransactorOf(data)] {
			kept = append(kept, fr)
		}
	}
	c.frames = kept
}

// abortedBelow lists for an answer the chunk's aborted transactions that began below an offset.
func (c *chunk) abortedBelow(end api.Offset) (list []*api.AbortedTransaction) {
	for _, a := range c.aborted {
		if a.First < end {
			list = append(list, &api.AbortedTransaction{ProducerId: int64(a.Producer), FirstOffset: int64(a.First)})
		}
	}
	return list
}

func endOf(fr segment.Frame) api.Offset { return fr.Base + api.Offset(fr.Count) }
