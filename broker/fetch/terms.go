package fetch

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/segment"
)

// termAt is the term of the first batch with an offset from a given one on. Terms begin at 1.
type termAt struct {
	offset api.Offset
	term   api.Term
}

// withTerms wraps a function that answers ListOffsets, so that the answer has the leader's term and
// that of its offset.
func (p *Partition) withTerms(spec api.OffsetSpec, answer func(*api.Response)) func(*api.Response) {
	leader := p.Term()
	return func(r *api.Response) {
		out := r.GetListOffsets()
		if out == nil {
			answer(r)
			return
		}
		out.LeaderTerm = uint64(leader)
		finish := func(term api.Term) {
			out.OffsetTerm = uint64(term)
			answer(r)
		}
		switch offset := api.Offset(out.Offset); {
		case spec == api.OffsetSpec_END_OF_TERM:
			answer(r)
		case offset >= p.State().End():
			finish(leader)
		case p.startTerm.term > 0 && p.startTerm.offset == offset:
			finish(p.startTerm.term)
		default:
			p.readTerm(offset, finish)
		}
	}
}

// readTerm finds the term of an offset. It is 0 if the batch cannot be read, because the offset is of
// use without it.
func (p *Partition) readTerm(offset api.Offset, done func(api.Term)) {
	p.probe(offset, func(c chunk, _ *api.Error) {
		if len(c.frames) == 0 {
			done(0)
			return
		}
		if offset == p.State().LogStart() {
			p.startTerm = termAt{offset, c.frames[0].Term}
		}
		done(c.frames[0].Term)
	})
}

// termSearch finds the first batch of a later term than a given one. Terms never decrease along a
// log, and compaction keeps them, so the batches themselves are the index.
//
// Most readers ask just after an election. So the search gallops back from the end, and then bisects.
// It takes at most about 2 log n reads for an answer that is n offsets before the end.
type termSearch struct {
	partition *Partition
	term      api.Term
	answer    func(*api.Response)
	// No batch below low has a later term, and each batch from high on has one. found is the first of
	// those, or else end. It is above high if compaction has left a gap.
	low, high, found api.Offset
	// end is where the log ended when the search began.
	end api.Offset
}

func (p *Partition) findEndOfTerm(term api.Term, answer func(*api.Response)) {
	end := p.State().End()
	s := &termSearch{partition: p, term: term, answer: answer, high: end, found: end, end: end}
	if term >= p.Term() {
		s.low = end
	}
	s.step()
}

func (s *termSearch) step() {
	start := s.partition.State().LogStart()
	if s.low = max(s.low, start); s.low >= s.high {
		end := s.partition.State().EndOfTerm(s.term, s.found)
		s.answer(api.NewResponse(&api.ListOffsetsResponse{Offset: int64(max(end, start))}))
		return
	}
	at := s.high - 1 - min(s.end-s.high, (s.high-s.low)/2)
	s.partition.probe(at, func(c chunk, e *api.Error) {
		if e != nil {
			s.answer(&api.Response{Error: e})
			return
		}
		switch i := slices.IndexFunc(c.frames, func(fr segment.Frame) bool { return fr.Term > s.term }); {
		case i < 0:
			s.low = c.next
		case i == 0:
			s.high, s.found = min(at, c.frames[0].Base), c.frames[0].Base
		default:
			s.low, s.found = s.high, c.frames[i].Base
		}
		s.step()
	})
}

// probe reads the first batch from an offset on, and perhaps more. The chunk has none if the offset is
// deleted meanwhile, or if no batch follows. Probes take turns, because one request may ask about
// thousands of partitions.
func (p *Partition) probe(offset api.Offset, done func(chunk, *api.Error)) {
	r, store := p.reader, p.Store()
	if len(r.queuedProbes) >= r.Limits.QueuedFetches {
		done(chunk{}, api.Errorf(api.Code_OVERLOADED, "node %d looks for %d leader epochs already; retry after a pause", r.Node, len(r.queuedProbes)))
		return
	}
	r.queuedProbes = append(r.queuedProbes, func() {
		p.readFirst(store, offset, func(c chunk, e *api.Error) {
			r.probes--
			done(c, e)
			r.startProbes()
		})
	})
	r.startProbes()
}

func (r *Reader) startProbes() {
	for len(r.queuedProbes) > 0 && r.probes < r.Limits.Seeks {
		start := r.queuedProbes[0]
		r.queuedProbes[0] = nil
		r.queuedProbes, r.probes = r.queuedProbes[1:], r.probes+1
		start()
	}
}

func (p *Partition) readFirst(store *segment.Store, offset api.Offset, done func(chunk, *api.Error)) {
	if lost := p.Lost(store); lost != nil || offset < p.State().LogStart() || offset >= p.State().End() {
		done(chunk{next: offset}, lost)
		return
	}
	work := files.Work{Class: files.Lookups}
	p.readChunk(work, api.Isolation_READ_UNCOMMITTED, offset, 1, func(c chunk, err error) {
		switch {
		case p.Lost(store) != nil || offset < p.State().LogStart():
			done(chunk{next: offset}, p.Lost(store))
		case err != nil:
			done(chunk{}, p.damaged(offset))
		case len(c.frames) == 0:
			p.readFirst(store, c.next, done)
		default:
			done(c, nil)
		}
	})
}
