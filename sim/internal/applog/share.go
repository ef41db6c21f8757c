package applog

import (
	"cmp"
	"maps"
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
)

// Fate is how a share group has finished records. It is 0 for a commit of offsets.
type Fate int

// The fates. For Exhausted, the event's Request is the last delivery.
const (
	Accepted Fate = iota + 1
	Rejected
	Exhausted
)

// String returns a participle, such as "accepted".
func (f Fate) String() string {
	return [...]string{"committed", "accepted", "rejected", "exhausted"}[f]
}

// FateOf returns 0 for an acknowledgement that finishes no record.
func FateOf(a *api.Acknowledgement) Fate {
	switch a.Type {
	case api.Acknowledgement_ACCEPT:
		return Accepted
	case api.Acknowledgement_REJECT:
		return Rejected
	}
	return 0
}

// share is a share group in one partition.
type share struct {
	*partition
	of *Group
	// opener is the first instance that has asked for records. It is nil once the oracle has shown the start.
	opener  *Instance
	flights map[api.Offset]*flight
	// applied is the last entry of the partition that Sync has seen.
	applied api.Index
}

// flight is a record that was delivered, and is not finished.
type flight struct {
	record   *Record
	delivery *Event
	count    int32
	// requests has the CommitSent events since the delivery, except the refused ones.
	requests []*Event
}

// share returns nil if there is no such partition.
func (r *Recorder) share(in *Instance, group string, topic *api.TopicRef, index int32) *share {
	p, g := r.partition(topic, index), r.group(group)
	if p == nil {
		return nil
	}
	if p.shares[g] == nil {
		g.Share, g.Committed[p.Partition] = true, -1
		p.shares[g] = &share{partition: p, of: g, opener: in, flights: map[api.Offset]*flight{}}
		r.shares = append(r.shares, p.shares[g])
	}
	return p.shares[g]
}

func (r *Recorder) acquire(in *Instance, q *api.AcquireRequest) func(*api.Response) {
	var sources []*share
	for _, from := range q.Sources {
		sources = append(sources, r.share(in, q.Group, from.Topic, from.Partition))
	}
	return func(a *api.Response) {
		got := a.GetFetch().GetAcquisition()
		if len(got.GetRanges()) == 0 || sources[got.Source] == nil {
			return
		}
		s := sources[got.Source]
		var records []*Record
		r.visitOffsets(s.partition, a.GetFetch().Batches, func(offset api.Offset) {
			if rest := From(r.log.Stored[s.Partition], offset); rangeOf(got.Ranges, offset) != nil && len(rest) > 0 && rest[0].Offset == offset {
				records = append(records, rest[0])
			}
		})
		if len(records) == 0 {
			return
		}
		e := r.deliver(Event{By: in, Group: s.of, Partition: s.Partition, Offset: records[0].Offset, Records: records})
		for _, record := range records {
			s.flights[record.Offset] = &flight{record: record, delivery: e, count: rangeOf(got.Ranges, record.Offset).Deliveries}
		}
	}
}

// rangeOf returns the one of some ascending ranges that has an offset, or nil.
func rangeOf(ranges []*api.ShareRange, offset api.Offset) *api.ShareRange {
	if i := sort.Search(len(ranges), func(i int) bool { return ranges[i].Last >= int64(offset) }); i < len(ranges) && ranges[i].First <= int64(offset) {
		return ranges[i]
	}
	return nil
}

func (r *Recorder) acknowledge(in *Instance, q *api.AcknowledgeRequest) func(*api.Response) {
	s := r.share(in, q.Group, q.Topic, q.Partition)
	if s == nil {
		return nil
	}
	var flights []*flight
	sent := map[Fate]*Event{}
	for _, a := range q.Acknowledgements {
		for _, record := range From(r.log.Stored[s.Partition], api.Offset(a.First)) {
			f, fate := s.flights[record.Offset], FateOf(a)
			if fate == 0 || record.Offset > api.Offset(a.Last) {
				break
			}
			if f == nil {
				continue
			}
			if sent[fate] == nil {
				sent[fate] = r.add(Event{Kind: CommitSent, By: in, Group: s.of, Partition: s.Partition, Fate: fate})
			}
			sent[fate].include(record)
			f.requests, flights = append(f.requests, sent[fate]), append(flights, f)
		}
	}
	return func(a *api.Response) {
		for _, f := range flights {
			if a.Error != nil && a.Error.Code.Definite() {
				f.requests = slices.DeleteFunc(f.requests, func(e *Event) bool { return e == sent[e.Fate] })
			}
		}
	}
}

func (e *Event) include(r *Record) { e.Records, e.Offset = append(e.Records, r), r.Offset+1 }

// syncShare asks the oracle which records are finished. Answers do not tell that: they may be lost, a late
// acknowledgement succeeds without effect, and a lock expires without any request.
func (r *Recorder) syncShare(s *share) {
	last := r.run.Oracle.LastCommitted(s.group)
	if last == s.applied || r.closed {
		return
	}
	state := r.run.Oracle.DescribeShare(s.group, s.of.Name)
	if s.applied = last; state == nil {
		return
	}
	config := r.run.Oracle.Meta().GroupConfig(s.of.Name)
	if s.opener != nil && state.Start > 0 && config.Start != api.OffsetSpec_EARLIEST {
		r.add(Event{Kind: SoughtEnd, By: s.opener, Group: s.of, Partition: s.Partition, Offset: api.Offset(state.Start)})
	}
	s.opener, s.of.Committed[s.Partition] = nil, api.Offset(state.Start)
	effects := map[*Event]*Event{}
	for _, offset := range slices.Sorted(maps.Keys(s.flights)) {
		f := s.flights[offset]
		if open := rangeOf(state.Ranges, offset); open != nil || int64(offset) >= state.Next {
			f.count = max(f.count, open.GetDeliveries())
			continue
		}
		delete(s.flights, offset)
		cause := f.cause(config.DeliveryLimit)
		if cause == nil {
			continue
		}
		if effects[cause] == nil {
			effects[cause] = r.add(Event{Kind: Committed, By: cause.By, Group: s.of, Partition: s.Partition, Fate: cmp.Or(cause.Fate, Exhausted), Request: cause})
		}
		effects[cause].include(f.record)
		f.record.Ends = append(f.record.Ends, effects[cause])
	}
}

// cause returns the request or the last delivery that has finished a record, or nil after a deletion or a reset.
func (f *flight) cause(limit int) *Event {
	switch {
	case len(f.requests) > 0:
		return f.requests[max(slices.IndexFunc(f.requests, func(e *Event) bool { return e.By == f.delivery.By }), 0)]
	case int(f.count) >= limit:
		return f.delivery
	}
	return nil
}
