package fetch

import (
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/internal/jobs"
	"github.com/reprise-mq/reprise/broker/segment"
)

// CheckSpec returns an error for an unknown kind of offset or isolation.
func CheckSpec(q *api.ListOffsetsRequest) *api.Error {
	switch q.GetSpec() {
	case api.OffsetSpec_LATEST, api.OffsetSpec_EARLIEST, api.OffsetSpec_AT_TIME, api.OffsetSpec_HIGHEST_TIME, api.OffsetSpec_END_OF_TERM:
		return checkIsolation(q.GetIsolation())
	}
	return api.Errorf(api.Code_INVALID_REQUEST, "list offsets of spec %d: ask for LATEST (0), EARLIEST (1), AT_TIME (2), HIGHEST_TIME (100) or END_OF_TERM (260)", q.GetSpec())
}

// offsetRequest is a request for an offset, which may have to read the disk.
type offsetRequest struct {
	partition *Partition
	// answer is nil once it has been called.
	answer func(*api.Response)
}

// finish answers the request, unless Partition.End has done so while the disk was being read.
func (o *offsetRequest) finish(r *api.Response) {
	answer := o.answer
	if answer == nil {
		return
	}
	o.answer = nil
	p := o.partition
	p.offsetRequests = slices.DeleteFunc(p.offsetRequests, func(other *offsetRequest) bool { return other == o })
	answer(r)
}

// ListOffsets answers with the start of the log, its end, the end of a term, or the first offset from
// a given time on. It answers after a quorum has confirmed that this node still leads.
func (p *Partition) ListOffsets(q *api.ListOffsetsRequest, answer func(*api.Response)) {
	o := &offsetRequest{partition: p, answer: answer}
	answer = o.finish
	if q.GetWithTerm() {
		answer = p.withTerms(q.GetSpec(), answer)
	}
	p.Confirm(func(e *api.Error) {
		if e != nil {
			answer(&api.Response{Error: e})
			return
		}
		p.offsetRequests = append(p.offsetRequests, o)
		offset := p.latest(q.GetIsolation())
		switch q.GetSpec() {
		case api.OffsetSpec_AT_TIME:
			p.seek(&seek{isolation: q.GetIsolation(), time: api.Milliseconds(q.GetTime()), answer: answer})
			return
		case api.OffsetSpec_HIGHEST_TIME:
			p.seekHighest(q.GetIsolation(), answer)
			return
		case api.OffsetSpec_END_OF_TERM:
			p.findEndOfTerm(api.Term(q.GetTerm()), answer)
			return
		case api.OffsetSpec_EARLIEST:
			offset = p.State().LogStart()
		}
		out := &api.ListOffsetsResponse{Offset: int64(offset)}
		if q.GetWithBounds() {
			out.Bounds = p.State().Bounds()
		}
		answer(api.NewResponse(out))
	})
}

// searches owns the jobs of all searches by time.
const searches jobs.Owner = "searches"

// seek searches a partition for the first record whose time stamp is at or after a given time. The
// partition's state knows the latest time stamp of each span of the log, so only one span is read,
// less what the node's timeIndex rules out. The search begins after a quorum has confirmed the
// leader, so its result is not outdated.
type seek struct {
	partition *Partition
	answer    func(*api.Response)
	isolation api.Isolation
	time      api.Milliseconds
	// end is the reader's end of the log when the search began. The search stops there. Otherwise it might
	// never end in a log that grows all the time.
	end api.Offset
	// stable is the last stable offset when the search began.
	stable api.Offset
	// descends: the search begins with the highest timestamp. If no record is found, it is repeated for
	// the next lower one.
	descends bool
	// nextLower is the highest timestamp below time that the search has seen.
	nextLower api.Milliseconds
}

// seekHighest finds the first record with the highest timestamp. As in Kafka, that may be a marker or
// an aborted record, and a committed read finds nothing if an open transaction holds it back.
//
// The state may name the timestamp of a removed record, in a span or piece that the log start or a
// pass has cut. There are at most three of those, so the search descends only a few times.
func (p *Partition) seekHighest(i api.Isolation, answer func(*api.Response)) {
	s := &seek{isolation: api.Isolation_READ_UNCOMMITTED, descends: true}
	s.answer = func(r *api.Response) {
		if out, stable := r.GetListOffsets(), int64(s.stable); out != nil && i != api.Isolation_READ_UNCOMMITTED && out.Offset >= stable {
			out.Offset, out.Found, out.Time = max(stable, out.LogStart), false, 0
		}
		answer(r)
	}
	p.seek(s)
}

func (p *Partition) seek(s *seek) {
	r := p.reader
	if r.seeks >= r.Limits.Seeks {
		s.answer(&api.Response{Error: api.Errorf(api.Code_OVERLOADED, "node %d looks for %d time stamps already; retry after a pause", r.Node, r.seeks)})
		return
	}
	r.seeks++
	s.partition = p
	s.begin()
}

// begin searches the log as it is now. The search begins again if records are deleted while it reads
// them. A deleted record may have matched, so "no match before s.end" could be a wrong answer.
func (s *seek) begin() {
	state := s.partition.State()
	s.end, s.stable = s.partition.latest(s.isolation), state.Stable()
	if s.descends {
		s.time, s.nextLower = state.HighestTime(math.MaxInt64), 0
	}
	s.searchFrom(0)
}

// searchFrom continues the search by time stamp at the given offset. All earlier records are ruled
// out already.
func (s *seek) searchFrom(searchFrom api.Offset) {
	state := s.partition.State()
	at, found := state.Seek(searchFrom, s.time)
	at = s.partition.skip(s.isolation, at)
	if !found || at >= s.end {
		s.notFound()
		return
	}
	if next, latest := s.partition.reader.times.skip(timeView{s.partition, s.isolation}, at, s.time); next > at {
		s.nextLower = max(s.nextLower, latest)
		s.searchFrom(next)
		return
	}
	store := s.partition.Store()
	read := func(c chunk, err error) { s.read(at, store, c, err) }
	s.partition.readChunk(files.Work{Class: files.Reads}, s.isolation, at, s.partition.reader.Limits.SeekBytes, read)
}

func (s *seek) notFound() {
	state := s.partition.State()
	if s.descends && s.time > 0 {
		s.time, s.nextLower = max(s.nextLower, state.HighestTime(s.time-1)), 0
		s.searchFrom(0)
		return
	}
	s.finish(&api.ListOffsetsResponse{Offset: int64(s.end), LogStart: int64(state.LogStart())}, nil)
}

func (s *seek) read(at api.Offset, store *segment.Store, c chunk, err error) {
	if lost := s.partition.Lost(store); err != nil && lost != nil {
		s.finish(nil, lost)
		return
	}
	switch {
	case at < s.partition.State().LogStart():
		s.begin()
	case err != nil:
		s.finish(nil, s.partition.damaged(at))
	default:
		s.searchBatches(at, c)
	}
}

// searchBatches looks in a chunk for the first record at or after the given offset whose time stamp
// is at least s.time. If there is none, the search continues after it.
func (s *seek) searchBatches(at api.Offset, c chunk) {
	frames, passed := c.frames, timeRange{from: at, to: c.next, latest: math.MinInt64}
	for i := range frames {
		data := frames[i].Data
		switch info, err := batch.ParseStored(data); {
		case err != nil:
			s.unreadable(frames[i].Base, err)
			return
		case info.MaxTimestamp < s.time:
			s.nextLower = max(s.nextLower, info.MaxTimestamp)
			passed.latest = max(passed.latest, info.MaxTimestamp)
		case frames[i].Base+batch.End(data)-info.BaseOffset > at:
			c.loan.Keep()
			s.searchRecords(at, data, frames[i].Base-info.BaseOffset)
			return
		}
	}
	if p := s.partition; p.Serves() {
		p.reader.times.add(timeView{p, s.isolation}, passed, p.reader.Limits.TimeRanges)
	}
	s.searchFrom(c.next)
}

// searchRecords lets a worker search one batch. shift turns its offsets into those of the log.
func (s *seek) searchRecords(at api.Offset, data []byte, shift api.Offset) {
	var found *api.ListOffsetsResponse
	var err error
	p, store := s.partition, s.partition.Store()
	if waiting := p.reader.Jobs.BytesOf(searches); waiting > batch.LargestBytes {
		s.finish(nil, api.Errorf(api.Code_OVERLOADED, "node %d has %d bytes of batches to search; retry after a pause", p.reader.Node, waiting))
		return
	}
	work := func(worker *batch.Checker) {
		err = batch.Visit(data, worker.Codecs, func(offset api.Offset, r batch.Record) {
			worker.Charge(1 + len(r.Key) + len(r.Value))
			if offset += shift; found == nil && offset >= at && r.Timestamp >= s.time {
				found = &api.ListOffsetsResponse{Offset: int64(offset), Found: true, Time: int64(r.Timestamp)}
			} else if offset >= at && r.Timestamp < s.time {
				s.nextLower = max(s.nextLower, r.Timestamp)
			}
		})
	}
	p.reader.Jobs.Add(searches, jobs.Job{Bytes: len(data), Large: batch.MayExceed(data, p.reader.Limits.CheckBytes), Work: work, Done: func() {
		switch start, lost := p.State().LogStart(), p.Lost(store); {
		case lost != nil:
			s.finish(nil, lost)
		case err != nil:
			s.unreadable(at, err)
		case at < start:
			s.begin()
		case found == nil:
			s.searchFrom(batch.End(data) + shift)
		default:
			found.LogStart = int64(start)
			s.finish(found, nil)
		}
	}})
}

// unreadable ends the search at a batch whose frame is undamaged. A leader has checked the batch, so
// that leader ran another release, with a compression that this node does not know.
func (s *seek) unreadable(at api.Offset, err error) {
	s.finish(nil, api.Errorf(api.Code_UNSUPPORTED_COMPRESSION, "the batch at offset %d cannot be read: %v", at, err))
}

// finish answers with an offset or an error.
func (s *seek) finish(found *api.ListOffsetsResponse, e *api.Error) {
	s.partition.reader.seeks--
	if e != nil {
		s.answer(&api.Response{Error: e})
		return
	}
	s.answer(api.NewResponse(found))
}
