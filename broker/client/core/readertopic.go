package core

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// lookUpTopic regularly looks for added partitions. The request is linearizable, because a node's
// own metadata may be stale and lack partitions.
func (r *Reader) lookUpTopic(now env.Time) {
	if r.inFlight || now < r.lookUpAt {
		return
	}
	r.inFlight, r.lookedUpAt = true, now
	request := &api.MetadataRequest{Topics: []*api.TopicRef{{Name: r.request.Topic}}, Linearizable: true}
	r.client.Metadata(request, 0, func(answer Result) {
		r.inFlight = false
		if answer.Err != nil {
			r.lookUpFailed(answer.Err)
		} else {
			r.lookUpAt = r.now() + r.client.config.Limits.TopicAge
			r.applyTopic(answer.Response.GetMetadata().Topics[0])
		}
		r.pump()
	})
}

// lookUpFailed queues the error of a metadata request for the next poll, and schedules an early
// retry. If the topic does not exist, the Reader drops its partitions.
func (r *Reader) lookUpFailed(err *api.Error) {
	r.lookUpAt = r.now() + troubledMaxAge
	if err.Code == api.Code_UNKNOWN_TOPIC_OR_PARTITION {
		r.assignment.dropAll()
	}
	r.report(ReadResult{Err: err})
}

// applyTopic makes the Reader read the partitions that a look-up of the topic has found.
func (r *Reader) applyTopic(info *api.TopicInfo) {
	id, isFirst := api.TopicID(info.Id), r.topic == 0
	if !isFirst && id != r.topic {
		r.report(ReadResult{Successor: id, Err: api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION,
			"the topic %q was deleted and made again; it is read from its start", r.request.Topic)})
	}
	r.topic = id
	var read, added []TopicPartition
	for number := range api.Partition(len(info.Partitions)) {
		key := TopicPartition{r.request.Topic, id, number}
		if r.request.Partitions != nil && !slices.Contains(r.request.Partitions, number) {
			continue
		}
		read = append(read, key)
		if !isFirst && r.assignment.get(key) == nil {
			added = append(added, key)
		}
	}
	if len(read) < len(r.request.Partitions) {
		r.report(ReadResult{Err: api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION,
			"the topic %q has %d partitions, from 0 on, and not all of those to read", r.request.Topic, len(info.Partitions))})
	}
	r.assignment.update(read, nil, 0)
	for _, key := range added {
		r.assignment.get(key).addedLater = true
	}
}

// findStart finds the offset at which to begin in a partition. With UntilEnd it also finds the
// offset at which to stop.
func (r *Reader) findStart(p *ownedPartition) {
	start := r.request.Start
	if p.addedLater {
		start = Start{} // all its records are newer than the reader
	}
	if !r.request.UntilEnd && start.From != StartLatest && start.From != StartLast {
		r.seekStart(p, start, 0)
		return
	}
	p.listOffset(api.OffsetSpec_LATEST, func(end api.Offset) {
		if r.request.UntilEnd {
			p.isBounded, p.end = true, end
		}
		r.seekStart(p, start, end)
	})
}

// seekStart begins to read a partition at the given start. end is the end of the log; only
// StartLatest and StartLast use it.
func (r *Reader) seekStart(p *ownedPartition, start Start, end api.Offset) {
	switch start.From {
	case StartEarliest:
		p.listOffset(api.OffsetSpec_EARLIEST, p.seek)
	case StartLatest:
		p.seek(end)
	case StartOffset:
		p.seek(api.Offset(start.Value))
	case StartTime:
		p.askOffset(api.OffsetSpec_AT_TIME, api.Milliseconds(start.Value), p.seek)
	case StartLast:
		p.listOffset(api.OffsetSpec_EARLIEST, func(first api.Offset) { p.seek(max(first, end-api.Offset(start.Value))) })
	}
}

// reportDisplaced reports that the Reader's position in a partition was out of range, and where the
// Reader continues.
func (r *Reader) reportDisplaced(p DisplacedPartition) {
	err := api.Errorf(api.Code_OFFSET_OUT_OF_RANGE, "%s/%d: offsets %d to %d were deleted before they were read; it goes on at offset %d",
		p.Topic, p.Partition, p.From, p.To-1, p.To)
	if p.From > p.To {
		err = api.Errorf(api.Code_OFFSET_OUT_OF_RANGE, "%s/%d has no offset %d yet; it goes on at its end, offset %d", p.Topic, p.Partition, p.From, p.To)
	}
	r.report(ReadResult{Err: err})
	r.pump()
}

// noteFailure is called when the client has given up a request to a partition. The topic may have
// been deleted, so the Reader looks it up soon.
func (r *Reader) noteFailure(p TopicPartition, err *api.Error) {
	r.lookUpAt = min(r.lookUpAt, r.lookedUpAt+troubledMaxAge)
	if err.Code != api.Code_UNKNOWN_TOPIC_OR_PARTITION {
		r.report(ReadResult{Err: api.Errorf(err.Code, "%s/%d: %s", p.Topic, p.Partition, err.Message)})
	}
}

// report queues an error for the next poll. An outage concerns all partitions, so equal errors are
// queued only once. OFFSET_OUT_OF_RANGE errors are all kept, because each names the offsets of one
// partition.
func (r *Reader) report(trouble ReadResult) {
	isKnown := func(t ReadResult) bool {
		return t.Err.Code == trouble.Err.Code && t.Successor == trouble.Successor && t.Err.Code != api.Code_OFFSET_OUT_OF_RANGE
	}
	if !slices.ContainsFunc(r.troubles, isKnown) {
		r.troubles = append(r.troubles, trouble)
	}
}
