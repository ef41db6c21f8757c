package applog

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// reader is an instance in one partition.
type reader struct {
	// group is the one that has last assigned it the partition, or nil.
	group *Group
	// reached is the highest offset up to which it has read. end is the latest offset that it was told.
	reached, end api.Offset
}

func (p *partition) reader(in *Instance) *reader {
	if p.readers[in] == nil {
		p.readers[in] = &reader{}
	}
	return p.readers[in]
}

func (r *Recorder) listOffsets(in *Instance, q *api.ListOffsetsRequest) func(*api.Response) {
	p := r.partition(q.Topic, q.Partition)
	if p == nil || q.Spec != api.OffsetSpec_LATEST {
		return nil
	}
	return func(a *api.Response) { p.reader(in).end = api.Offset(a.GetListOffsets().GetOffset()) }
}

// seek notes the position of an instance. Clients also ask for the latest offset to measure their lag, so
// only a jump to it counts.
func (r *Recorder) seek(in *Instance, p *partition, to api.Offset) {
	if p == nil {
		return
	}
	at := p.reader(in)
	if to == at.end && to > at.reached && (at.group == nil || at.group.Committed[p.Partition] != to) {
		r.add(Event{Kind: SoughtEnd, By: in, Group: at.group, Partition: p.Partition, Offset: to})
	}
	at.reached = max(at.reached, to)
}

func (r *Recorder) fetch(in *Instance, q *api.FetchRequest) func(*api.Response) {
	p, from, uncommitted := r.partition(q.Topic, q.Partition), api.Offset(q.Offset), q.Isolation == api.Isolation_READ_UNCOMMITTED
	if p == nil {
		return nil
	}
	r.seek(in, p, from)
	return func(a *api.Response) {
		if in.End != nil {
			return
		}
		at := p.reader(in)
		var records []*Record
		r.visitOffsets(p, a.GetFetch().GetBatches(), func(offset api.Offset) {
			at.reached = max(at.reached, offset+1)
			rest := From(r.log.Stored[p.Partition], offset)
			if offset >= from && len(rest) > 0 && rest[0].Offset == offset && (uncommitted || !rest[0].Aborted()) {
				records = append(records, rest[0])
			}
		})
		if at.reached = max(at.reached, api.Offset(a.GetFetch().GetNextOffset())); len(records) == 0 {
			return
		}
		r.deliver(Event{By: in, Group: at.group, Partition: p.Partition, Offset: from, Records: records})
	}
}

func (r *Recorder) deliver(delivery Event) *Event {
	delivery.Kind = Delivered
	e := r.add(delivery)
	for _, record := range e.Records {
		record.Deliveries = append(record.Deliveries, e)
	}
	r.spend(len(e.Records), 0)
	return e
}

// visitOffsets calls visit for each record in the answer to a fetch. The checker reports a malformed answer.
func (r *Recorder) visitOffsets(p *partition, batches []byte, visit func(api.Offset)) {
	r.readTail(p)
	for len(batches) > 0 {
		data, rest, err := batch.Next(batches)
		if batches = rest; err != nil {
			return
		}
		if batch.IsSparse(data) {
			_ = batch.Visit(data, r.run.Oracle.Codecs, func(offset api.Offset, _ batch.Record) { visit(offset) })
			continue
		}
		base, _ := batch.Position(data)
		if base >= p.tail {
			r.locate(p, base, data)
		}
		for offset := base; offset < batch.End(data); offset++ {
			visit(offset)
		}
	}
}
