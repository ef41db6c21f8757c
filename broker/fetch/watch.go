package fetch

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// Finder returns a partition that this node serves, or nil.
type Finder func(topic *api.TopicRef, partition int32) Watched

// Watched is a Partition, or Commits.
type Watched interface {
	describe(*api.AwaitRecordsRequest_Position, api.Isolation) *api.AwaitRecordsResponse_Log
	addWatch(w *watch, limit int)
}

// watchList has the watches of one partition.
type watchList struct{ watches []*watch }

// watch is a request that waits for records in any of several partitions.
type watch struct {
	client    env.Endpoint
	isolation api.Isolation
	// partitions have this watch in their lists.
	partitions []*watchList
	// answer is nil once the watch has ended.
	answer func()
}

// Await answers as soon as one of the request's positions is not the end of its log, or when the
// time is up. It reports no errors of partitions, because the fetch that follows finds them.
func (r *Reader) Await(client env.Endpoint, q *api.AwaitRecordsRequest, find Finder, answer func(*api.Response)) {
	if e := checkIsolation(q.GetIsolation()); e != nil {
		answer(&api.Response{Error: e})
		return
	}
	wait := min(env.Time(q.GetMaxWaitMs())*env.Millisecond, r.Limits.FetchWait)
	w := &watch{client: client, isolation: q.GetIsolation(), answer: func() {
		out := &api.AwaitRecordsResponse{}
		for _, at := range q.GetPositions() {
			out.Logs = append(out.Logs, describe(find(at.GetTopic(), at.GetPartition()), at, q.GetIsolation()))
		}
		answer(api.NewResponse(out))
	}}
	for _, at := range q.GetPositions() {
		p := find(at.GetTopic(), at.GetPartition())
		if wait <= 0 || !describe(p, at, w.isolation).GetAtEnd() {
			w.end()
			return
		}
		p.addWatch(w, r.Limits.WaitingFetches)
	}
	r.After(wait, w.end)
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
	if !p.Serves() && !p.Follows() || api.Offset(at.GetOffset()) > p.State().End() {
		return unknownLog()
	}
	sameTerm := at.LeaderTerm == nil || api.Term(at.GetLeaderTerm()) == p.Term()
	out := &api.AwaitRecordsResponse_Log{AtEnd: api.Offset(at.GetOffset()) >= p.latest(i) && sameTerm, LogStart: int64(p.State().LogStart())}
	out.HighWatermark, out.StableOffset = p.watermarks(i)
	return out
}

func (w *watch) end() {
	if answer := w.answer; answer != nil {
		w.cancel()
		answer()
	}
}

func (w *watch) cancel() {
	for _, p := range w.partitions {
		p.watches = slices.DeleteFunc(p.watches, func(other *watch) bool { return other == w })
	}
	w.partitions, w.answer = nil, nil
}

// wakeWatches ends the watches for which the log has grown since the last call. Records that an open
// transaction holds back concern only READ_UNCOMMITTED.
func (p *Partition) wakeWatches() {
	if stable := p.State().Stable(); stable != p.stable {
		p.stable = stable
		p.endWatches()
	}
	for _, w := range slices.Clone(p.watches) {
		if w.isolation == api.Isolation_READ_UNCOMMITTED {
			w.end()
		}
	}
}

func (p *watchList) addWatch(w *watch, limit int) {
	// Beyond the limit, the client hears of this partition's records only when the time is up.
	if len(p.watches) < limit {
		p.watches, w.partitions = append(p.watches, w), append(w.partitions, p)
	}
}

func (p *watchList) endWatches() {
	watches := p.watches
	p.watches = nil
	for _, w := range watches {
		w.end()
	}
}

func (p *watchList) dropWatches(client env.Endpoint) {
	for _, w := range slices.Clone(p.watches) {
		if w.client == client {
			w.cancel()
		}
	}
}
