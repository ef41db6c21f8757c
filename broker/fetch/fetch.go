// Package fetch answers the requests of consumers on a replica of a partition: fetches, offsets of
// the log's ends, and searches by time.
//
// All answers are linearizable, except that of Reader.Await. Only entries that raft has committed
// are returned, and of transactions only what the request's api.Isolation allows.
// Before the leader answers that there are none, a quorum confirms that it still leads. A follower
// has every answer confirmed.
//
// This package is not a stable API.
package fetch

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// Log is the log of a partition that this node serves, or served a moment ago.
type Log interface {
	// Confirm makes sure that State includes everything that was committed before the call. Then it
	// calls the function done, with an error if that failed.
	Confirm(done func(*api.Error))
	// Serves reports whether State includes everything that was committed before this node became
	// the leader.
	Serves() bool
	// Follows reports whether the replica is a follower that hears its leader.
	Follows() bool
	Term() api.Term
	State() *partition.State
	Store() *segment.Store
	// Lost returns nil if this node still uses the given store for the partition. Otherwise it
	// returns NOT_LEADER with the address of the leader.
	Lost(*segment.Store) *api.Error
}

// Partition answers the requests for records of one partition.
type Partition struct {
	Log
	reader *Reader
	// waiting are the fetches that wait for records.
	waiting []*fetch
	// offsetRequests are the confirmed requests for offsets that have no answer yet.
	offsetRequests []*offsetRequest
	watchList
	// appended counts the bytes of commands with records that were applied since the node started.
	appended int64
	// grown is set if that count has increased since Look last checked the waiting fetches.
	grown bool
	// gaps are those that fetches have read through. A fetch that is repeated after a timeout goes
	// on where the first one has got to.
	gaps partition.Gaps
	// startTerm is the last term that was read for the log start, which monitors ask for all the time.
	startTerm termAt
}

// Appended tells the partition that a command with records was applied.
func (p *Partition) Appended(bytes int) {
	p.grown = true
	p.appended += int64(bytes)
}

// AppendedBytes returns a counter that grows by at least the size of the records that become readable.
func (p *Partition) AppendedBytes() int64 { return p.appended }

// Released tells the partition that records which an open transaction held back can be read now.
// They may be enough for any fetch.
func (p *Partition) Released() { p.Appended(p.reader.Limits.FetchBytes) }

// Look tells the watches of changes, and answers the waiting fetches whose minBytes have arrived.
func (p *Partition) Look() {
	state := p.State()
	p.wakeWatches(p, extent{state.LogStart(), state.Stable(), state.End()})
	if !p.grown {
		return
	}
	p.grown = false
	for _, f := range slices.Clone(p.waiting) {
		f.answerIfReady()
	}
}

// Waiting returns how many fetches wait for records.
func (p *Partition) Waiting() int { return len(p.waiting) + p.waitingWatches() }

// End answers all waiting requests with an error, because the node no longer serves the partition.
func (p *Partition) End(reason func() *api.Error) {
	p.endWatches()
	p.reader.times.drop(p)
	p.reader.outcomes = slices.DeleteFunc(p.reader.outcomes, func(o segmentOutcomes) bool { return o.partition == p })
	waiting := p.waiting
	p.waiting = nil
	// The requests that wait for the disk end as well, because a disk that hangs may be the reason.
	for _, f := range append(waiting, p.reader.fetchesOf(p)...) {
		f.refuse(reason())
	}
	for _, o := range slices.Clone(p.offsetRequests) {
		o.finish(&api.Response{Error: reason()})
	}
}

// Drop drops the fetches of a client that is gone.
func (p *Partition) Drop(client env.Endpoint) {
	p.dropWatches(client)
	p.waiting = slices.DeleteFunc(p.waiting, func(f *fetch) bool {
		gone := f.client == client
		f.done = f.done || gone
		return gone
	})
}

// fetch is one request for records.
type fetch struct {
	partition *Partition
	client    env.Endpoint
	request   *api.FetchRequest
	answer    Answer

	// offset is the one that was asked for, or the end of a gap that includes that one.
	asked, offset          api.Offset
	isolation              api.Isolation
	minBytes, maxBytes     int
	withTerms, followsNext bool
	withBounds             bool
	// readBytes is how much to read at a time. It grows after a read that had nothing for the reader.
	readBytes int
	// enough is a threshold for the byte count Partition.appended. Below it, minBytes cannot be
	// available, so the waiting fetch does not read the log again.
	enough int64
	// waits: the fetch is in the partition's list of waiting fetches.
	waits bool
	// late: the fetch may wait no longer, and is answered with whatever records are available.
	late bool
	// reading: the fetch reads records, or waits for its turn to read. Meanwhile it ignores new
	// records.
	reading bool
	// done: the fetch's answer is decided, or its client is gone.
	done bool
}

// Check returns an error for a request with negative numbers or an unknown isolation.
func Check(q *api.FetchRequest) *api.Error {
	if q.GetOffset() < 0 || q.GetMaxBytes() < 0 || q.GetMinBytes() < 0 || q.GetMaxWaitMs() < 0 {
		return api.Errorf(api.Code_INVALID_REQUEST,
			"fetch of %s/%d at offset %d with max bytes %d, min bytes %d, max wait %d ms: none may be negative",
			q.GetTopic().GetName(), q.GetPartition(), q.GetOffset(), q.GetMaxBytes(), q.GetMinBytes(), q.GetMaxWaitMs())
	}
	return checkIsolation(q.GetIsolation())
}

// Fetch answers with committed records. If there are none, it waits for new ones as long as the
// request allows, and then answers without records.
func (p *Partition) Fetch(client env.Endpoint, q *api.FetchRequest, answer Answer) {
	f := &fetch{
		partition: p, client: client, request: q, answer: answer, offset: api.Offset(q.GetOffset()),
		maxBytes: bound(int(q.GetMaxBytes()), p.reader.Limits.FetchBytes),
		minBytes: max(int(q.GetMinBytes()), 1),
	}
	f.isolation, f.withTerms, f.followsNext = q.GetIsolation(), q.GetWithTerms(), q.GetFollowsNext()
	f.asked, f.readBytes, f.withBounds = f.offset, f.maxBytes, q.GetWithBounds()
	f.skipGap()
	f.minBytes = min(f.minBytes, f.maxBytes)
	wait := min(env.Time(q.GetMaxWaitMs())*env.Millisecond, p.reader.Limits.FetchWait)
	if p.Serves() && f.offset < p.latest(f.isolation) && f.minBytes == 1 {
		if p.State().Compacted() {
			// A deposed leader could serve a value whose tombstone its successor has dropped.
			p.Confirm(func(e *api.Error) { f.confirmed(e, 0) })
			return
		}
		f.late = true
		f.answerIfReady()
		return
	}
	p.Confirm(func(e *api.Error) { f.confirmed(e, wait) })
}

func bound(asked, limit int) int {
	if asked == 0 {
		return limit
	}
	return min(asked, limit)
}

// confirmed continues the fetch after a quorum was asked to confirm the leader. It answers the
// fetch, or lets it wait for new records. If the quorum did not confirm the leader, e says why.
func (f *fetch) confirmed(e *api.Error, wait env.Time) {
	p := f.partition
	if e != nil {
		f.refuse(e)
		return
	}
	if f.offset > p.State().Reach() {
		f.refuse(p.outOfRange(f.offset))
		return
	}
	if wait == 0 || len(p.waiting) >= p.reader.Limits.WaitingFetches {
		f.late = true
		f.answerIfReady()
		return
	}
	f.waits = true
	p.waiting = append(p.waiting, f)
	f.answerIfReady()
	p.reader.After(wait, func() {
		f.late = true
		f.answerIfReady()
	})
}

// answerIfReady answers if there are enough records now, or the wait is over.
func (f *fetch) answerIfReady() {
	p := f.partition
	if f.done || f.reading {
		return
	}
	f.skipGap()
	switch {
	case f.offset < p.State().LogStart():
		f.refuse(p.outOfRange(f.offset))
	case !f.late && p.appended < f.enough:
	case f.offset < p.latest(f.isolation):
		f.reading = true
		p.reader.admit(f)
	case f.late || f.followsNext && f.offset > f.asked:
		f.succeed(&api.FetchResponse{}, f.asked)
	}
}

// skipGap moves the fetch past a gap. A reader that does not follow next_offset waits just after
// its last record. It may do so below the log start, if nothing but a gap was deleted.
func (f *fetch) skipGap() {
	if p := f.partition; !f.followsNext || f.offset >= p.State().LogStart() {
		f.offset = p.skip(f.isolation, f.offset)
	}
}

// read reads whole batches from f.offset on, up to maxBytes or the end of the segment. It calls
// over() to release the memory that was reserved for the disk read.
//
// With fewer than minBytes, the fetch keeps waiting only if its wait is not over and the read has
// reached the end of the log. Before the end of the log, waiting would not enlarge the answer.
func (f *fetch) read(over func()) {
	p := f.partition
	store, end, appended := p.Store(), p.latest(f.isolation), p.appended
	if p.Lost(store) != nil || f.offset < p.State().LogStart() {
		over()
		f.failed(store) // the log has changed while the fetch waited for its turn
		return
	}
	work := files.Work{Class: files.Reads, Left: func() bool { return f.done }}
	p.readChunk(work, f.isolation, f.offset, f.readBytes, func(c chunk, err error) {
		over()
		f.reading = false
		if err != nil {
			f.failed(store)
			return
		}
		if len(c.frames) == 0 {
			p.gaps = p.gaps.Add(partition.Gap{From: f.asked, To: c.next})
			f.offset, f.readBytes = c.next, f.reservedBytes()
			f.answerIfReady()
			return
		}
		a := newAssembly(f.request, c.frames, f.maxBytes)
		if f.late || a.bytes >= f.minBytes || a.end() < end {
			f.succeedWith(&c, a)
			return
		}
		f.enough = appended + int64(f.minBytes-a.bytes)
		f.answerIfReady()
	})
}

// failed answers a fetch whose records could not be read.
func (f *fetch) failed(store *segment.Store) {
	p := f.partition
	switch lost := p.Lost(store); {
	case lost != nil:
		f.refuse(lost)
	case f.offset < p.State().LogStart():
		f.refuse(p.outOfRange(f.offset))
	default:
		f.refuse(p.damaged(f.offset))
	}
}

// succeedWith answers with the first batches of a chunk. All is decided now, so the time that a worker may
// need for the bytes is like a delay in the network.
func (f *fetch) succeedWith(c *chunk, a *assembly) {
	if f.done {
		return
	}
	f.end()
	f.offset = a.end()
	if len(a.frames) == len(c.frames) {
		f.offset = f.partition.skip(f.isolation, c.next)
	}
	a.response, a.loads = f.complete(&api.FetchResponse{Aborted: c.abortedBelow(a.end())}, a.end()), c.loan.Keep()
	f.partition.reader.assemble(f.client, a, f.answer)
}

func (f *fetch) succeed(out *api.FetchResponse, end api.Offset) { f.finish(f.complete(out, end)) }

// complete adds the log's state to an answer. By its batches alone, the reader would go on at the offset end.
func (f *fetch) complete(out *api.FetchResponse, end api.Offset) *api.Response {
	out.LogStart = int64(f.partition.State().LogStart())
	out.HighWatermark, out.StableOffset = f.partition.watermarks(f.isolation)
	if f.offset > end {
		out.NextOffset = int64(f.offset)
	}
	if f.withTerms {
		out.LeaderTerm = uint64(f.partition.Term())
	}
	if f.withBounds {
		out.Bounds = f.partition.State().Bounds()
	}
	return api.NewResponse(out)
}

func (f *fetch) refuse(e *api.Error) {
	r := &api.Response{}
	if f.withTerms && e.GetCode() == api.Code_OFFSET_OUT_OF_RANGE {
		// The term tells the reader whether a recovery may have truncated the log.
		r = api.NewResponse(&api.FetchResponse{LeaderTerm: uint64(f.partition.Term())})
	}
	r.Error = e
	f.finish(r)
}

// finish answers the fetch if it has no answer yet. For example, a fetch has its answer already if
// the node lost its leadership while the records were being read.
func (f *fetch) finish(response *api.Response) {
	if !f.done {
		f.end()
		f.answer(response, nil)
	}
}

func (f *fetch) end() {
	f.done = true
	if f.waits {
		p := f.partition
		p.waiting = slices.DeleteFunc(p.waiting, func(other *fetch) bool { return other == f })
	}
}

// damaged is the error for an offset that belongs to the log but cannot be read from the disk.
func (p *Partition) damaged(offset api.Offset) *api.Error {
	return api.Errorf(api.Code_LOG_DAMAGED, "node %d cannot read its log at offset %d; retry after a pause: the node repairs the log if another replica has this part",
		p.reader.Node, offset)
}

func (p *Partition) outOfRange(offset api.Offset) *api.Error {
	return api.Errorf(api.Code_OFFSET_OUT_OF_RANGE, "offset %d is outside the log, which has %d to %d; list offsets",
		offset, p.State().LogStart(), p.State().End())
}
