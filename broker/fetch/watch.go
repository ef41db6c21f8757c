package fetch

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
)

// Finder returns a partition that this node serves, or nil.
type Finder func(topic *api.TopicRef, partition int32) Watched

// Watched is a Partition, or Commits.
type Watched interface {
	describe(*api.AwaitRecordsRequest_Position, api.Isolation) *api.AwaitRecordsResponse_Log
	add(p *position, limit int)
}

// Timers runs timers that can be stopped. Most waits end early, and their timers would wake the node in vain.
type Timers interface {
	Start(t *timers.Timer, wait env.Time)
	Stop(t *timers.Timer)
}

// watch waits for records in any of several partitions. It lasts for one request, or for a session.
type watch struct {
	reader    *Reader
	client    env.Endpoint
	isolation api.Isolation
	find      Finder
	// kept has the positions of a session, by key. It is nil in a watch for one request.
	kept map[uint64]*position
	// news has the positions that the next answer describes. Each of the others is at the end of its log,
	// and in its partition's list.
	news []*position
	// answer is nil unless a request waits.
	answer func(*api.Response)
	timer  timers.Timer
}

// Await answers as soon as a position of the request or its session is not the end of its log, or when
// the time is up. It reports no errors of partitions, because the fetch that follows finds them.
func (r *Reader) Await(client env.Endpoint, q *api.AwaitRecordsRequest, find Finder, answer func(*api.Response)) {
	w, e := r.watchFor(client, q, find)
	if e != nil {
		answer(&api.Response{Error: e})
		return
	}
	w.update(q)
	w.answer = answer
	wait := min(env.Time(q.GetMaxWaitMs())*env.Millisecond, r.Limits.FetchWait)
	if w.enlist(wait <= 0) {
		w.end()
		return
	}
	r.Timers.Start(&w.timer, wait)
}

func (r *Reader) watchFor(client env.Endpoint, q *api.AwaitRecordsRequest, find Finder) (*watch, *api.Error) {
	if e := checkIsolation(q.GetIsolation()); e != nil {
		return nil, e
	}
	session, use := r.sessions[client], q.GetSession()
	if session != nil && use != api.AwaitRecordsRequest_NONE {
		session.end() // only one request of a session waits
	}
	switch {
	case use == api.AwaitRecordsRequest_REPLACE:
		r.endSession(client)
	case use == api.AwaitRecordsRequest_UPDATE && session != nil:
		return session, nil
	case use != api.AwaitRecordsRequest_NONE:
		return nil, api.Errorf(api.Code_INVALID_REQUEST, "the link has no session for %v; send all positions with REPLACE", use)
	}
	w := &watch{reader: r, client: client, isolation: q.GetIsolation(), find: find}
	w.timer.Do = w.end
	if n := len(q.GetPositions()); n > 0 && use == api.AwaitRecordsRequest_REPLACE {
		if r.sessions == nil {
			r.sessions = make(map[env.Endpoint]*watch)
		}
		r.sessions[client], w.kept = w, make(map[uint64]*position, n)
	}
	return w, nil
}

func (r *Reader) endSession(client env.Endpoint) {
	if w := r.sessions[client]; w != nil {
		w.close()
		delete(r.sessions, client)
	}
}

// update puts the positions of a request at the front of the news, in their order.
func (w *watch) update(q *api.AwaitRecordsRequest) {
	for _, key := range q.GetForgotten() {
		w.forget(key)
	}
	news := make([]*position, 0, len(q.GetPositions())+len(w.news))
	for _, at := range q.GetPositions() {
		p := &position{watch: w, at: at, noted: true}
		if news = append(news, p); w.kept != nil {
			w.forget(at.GetKey())
			w.kept[at.GetKey()] = p
		}
	}
	w.news = slices.DeleteFunc(append(news, w.news...), func(p *position) bool { return p.at == nil })
}

func (w *watch) forget(key uint64) {
	if p := w.kept[key]; p != nil {
		p.unlist()
		p.at = nil
		delete(w.kept, key)
	}
}

// enlist adds the news to the lists of their partitions. It reports whether the answer is due, which it
// may be from the start.
func (w *watch) enlist(due bool) bool {
	for _, p := range w.news {
		if due && w.kept == nil {
			break
		}
		p.unlist()
		if log := w.find(p.at.GetTopic(), p.at.GetPartition()); describe(log, p.at, w.isolation).AtEnd {
			log.add(p, w.reader.Limits.WaitingFetches)
		} else {
			due = true
		}
	}
	return due
}

func (w *watch) waits() bool { return w.answer != nil }

// end answers the request that waits, if there is one.
func (w *watch) end() {
	answer := w.answer
	if answer == nil {
		return
	}
	logs := make([]*api.AwaitRecordsResponse_Log, len(w.news))
	for i, p := range w.news {
		logs[i] = describe(w.find(p.at.GetTopic(), p.at.GetPartition()), p.at, w.isolation)
		logs[i].Key, p.noted = p.at.GetKey(), !logs[i].AtEnd || p.list == nil
	}
	if w.stopWaiting(); w.kept == nil {
		w.close()
	}
	w.news = slices.DeleteFunc(w.news, func(p *position) bool { return !p.noted })
	answer(api.NewResponse(&api.AwaitRecordsResponse{Logs: logs}))
}

func (w *watch) stopWaiting() {
	w.answer = nil
	w.reader.Timers.Stop(&w.timer)
}

// close takes all positions out of their lists. A request that waits gets no answer.
func (w *watch) close() {
	w.stopWaiting()
	for _, p := range w.news {
		p.unlist()
	}
	for _, key := range slices.Sorted(maps.Keys(w.kept)) {
		w.kept[key].unlist()
	}
	w.news, w.kept = nil, nil
}

// describe compares a position with the log of p, which may be nil. A new leader says nothing before
// it has applied the entries of earlier terms, because its end of the log may be stale until then.
func describe(p Watched, at *api.AwaitRecordsRequest_Position, i api.Isolation) *api.AwaitRecordsResponse_Log {
	if p == nil {
		return unknownLog()
	}
	return p.describe(at, i)
}

func unknownLog() *api.AwaitRecordsResponse_Log {
	return &api.AwaitRecordsResponse_Log{HighWatermark: -1, LogStart: -1}
}

func (p *Partition) describe(at *api.AwaitRecordsRequest_Position, i api.Isolation) *api.AwaitRecordsResponse_Log {
	if !p.Serves() && !p.Follows() || api.Offset(at.GetOffset()) > p.State().Reach() {
		return unknownLog()
	}
	sameTerm := at.LeaderTerm == nil || api.Term(at.GetLeaderTerm()) == p.Term()
	out := &api.AwaitRecordsResponse_Log{AtEnd: api.Offset(at.GetOffset()) >= p.latest(i) && sameTerm, LogStart: int64(p.State().LogStart())}
	out.HighWatermark, out.StableOffset = p.watermarks(i)
	return out
}
