package core

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// ownedPartition is a partition of a consumer. It exists until the consumer releases or loses the
// partition. If the partition is assigned again, it gets a new ownedPartition, so that late answers
// for the old one are ignored.
type ownedPartition struct {
	*consumerBase
	key TopicPartition
	// epoch fences former owners of the partition; see ConsumedRecord.
	epoch uint64
	// addedLater: the partition was added to the topic after the group began.
	addedLater bool

	// removed: the consumer no longer owns the partition.
	removed bool
	// revoked: the consumer hands out no more records of the partition, and has to release it
	// before releaseBy.
	revoked   bool
	releaseBy env.Time
	// releasing: the revoker has begun to release the partition.
	releasing bool
	// held: an open transaction has read the partition, so it is not released yet.
	held bool

	start startState
	// announced is set once the Assigned callback has been called for the partition.
	announced bool
	// outOfRange is set if the next offset to read is below the log start or beyond the log end.
	outOfRange bool
	// inFlight: a fetch, or a request for the position, has no answer yet.
	inFlight bool
	retryAt  env.Time
	failures int

	// The offsets keep the order processed <= delivered <= fetchFrom.
	// processed: the application has finished with the records below this offset.
	// delivered: the application has received the records below this offset.
	// fetchFrom: the next fetch begins at this offset.
	processed, delivered, fetchFrom api.Offset
	// committed is the offset that the coordinator has stored, -1 if there is none.
	committed api.Offset
	// fetched has the records from delivered up to fetchFrom.
	fetched fetchBuffer

	// isBounded: only records below end are read.
	isBounded bool
	end       api.Offset
}

// startState says what is known about the offset at which the group starts in a partition.
type startState uint8

const (
	// startUnknown: the committed offset is not known yet.
	startUnknown startState = iota
	// startReset: the reset policy has to choose the start, because there is no committed offset,
	// or the position is out of range.
	startReset
	// startChosen: the reset policy has chosen the start, which is in fetchFrom. It is committed
	// before the first record is read, so that a restart of the group does not change it.
	startChosen
	// startCommitted: the start offset is settled, so records can be fetched.
	startCommitted
)

// position is an offset to commit for an owned partition.
type position struct {
	partition *ownedPartition
	offset    api.Offset
	metadata  string
}

// uncommitted lists the offsets to commit: in each partition, the offset up to which records are
// processed. A partition is left out if the committed offset is already as high, or if it was lost.
func uncommitted(partitions []*ownedPartition) []position {
	var list []position
	for _, p := range partitions {
		if p.start != startUnknown && p.announced && !p.removed && p.processed > p.committed {
			list = append(list, position{partition: p, offset: p.processed})
		}
	}
	return list
}

// seek sets the offset of the next record to fetch and deliver. If the application is still
// processing records, the offset to commit (p.processed) moves only at the next poll, so that no
// commit skips those records.
func (p *ownedPartition) seek(to api.Offset) {
	if p.processed == p.delivered {
		p.processed = to
	}
	p.fetchFrom, p.delivered, p.start = to, to, startCommitted
}

// revoke stops the delivery of a partition's records. The partition has to be released before the
// given time.
func (p *ownedPartition) revoke(by env.Time) {
	p.revoked, p.releaseBy = true, by
	p.dropRecords()
}

// dropRecords discards the fetched records that the application has not received yet.
func (p *ownedPartition) dropRecords() {
	p.fetched = fetchBuffer{}
	p.fetchFrom = p.delivered
	if p.start == startChosen {
		p.start = startReset // fetchFrom held the start offset, so it must be chosen again
	}
}

// isFinished reports whether the consumer has an offset to stop at (p.end), and has delivered all
// records below it.
func (p *ownedPartition) isFinished() bool { return p.isBounded && p.delivered >= p.end }

func (p *ownedPartition) hasRecords() bool { return !p.revoked && !p.fetched.isEmpty() }

// canGive reports whether the partition has records for which a poll has memory left.
func (p *ownedPartition) canGive(to *pollResult) bool {
	return p.hasRecords() && to.parts < p.client.config.Limits.PollParts && (p.fetched.current.More() || to.spareBytes > 0)
}

// give moves up to n records from the buffer to a poll, and marks them as delivered to the
// application.
func (p *ownedPartition) give(to *pollResult, n int) {
	for want := len(to.records) + n; len(to.records) < want && p.canGive(to); {
		if err := p.giveNext(to); err != nil {
			p.dropRecords()
			p.delayAfterError(unreadableBatch(p.delivered))
		}
	}
	p.passGap()
}

// passGap moves the position over the offsets without records that follow the delivered ones.
func (p *ownedPartition) passGap() {
	if !p.fetched.isEmpty() || p.fetchFrom <= p.delivered {
		return
	}
	if p.processed == p.delivered {
		p.processed = p.fetchFrom
	}
	p.delivered = p.fetchFrom
}

// giveNext gives the next record of the buffer to a poll, unless the record is not wanted.
func (p *ownedPartition) giveNext(to *pollResult) error {
	if !p.fetched.current.More() {
		if err := p.fetched.openNext(p.client.config.Codecs); err != nil {
			return err
		}
		to.spareBytes -= p.fetched.current.Decompressed()
	}
	var r Record
	if err := p.fetched.decode(&r); err != nil {
		return err
	}
	switch {
	case r.Offset < p.delivered:
		// The first batch may begin below the position. Offsets must ascend even if an answer is damaged.
	case p.isBounded && r.Offset >= p.end:
		p.delivered = r.Offset // the end lies in a gap
	default:
		to.records = append(to.records, ConsumedRecord{p.key, r, p.epoch})
		to.parts += 1 + len(r.Headers)
		p.delivered = r.Offset + 1
	}
	if p.isFinished() {
		p.dropRecords()
	}
	return nil
}

// pump sends the partition's next request: for its start offset, or for up to maxBytes of records.
// It fetches nothing while more than maxBytes are buffered.
func (p *ownedPartition) pump(now env.Time, maxBytes int) {
	if p.inFlight || p.removed || p.revoked || now < p.retryAt || p.isBounded && p.fetchFrom >= p.end {
		return
	}
	switch {
	case p.start == startReset && p.fetched.isEmpty():
		p.chooseStart()
	case p.start == startCommitted && p.fetched.bytes <= maxBytes:
		p.fetch(now, maxBytes)
	}
}

// request runs an operation for the partition: the first function starts it, and the second gets
// its result. The result is ignored if the consumer has lost the partition meanwhile.
func (p *ownedPartition) request(start func(done func(Result)), then func(Result)) {
	p.inFlight = true
	start(func(r Result) {
		p.inFlight = false
		p.checkLease(p.now())
		if !p.removed {
			then(r)
		}
		p.resume()
	})
}

// backOff delays the next request.
func (p *ownedPartition) backOff() {
	p.failures++
	p.retryAt = p.retryTime(p.failures)
}

// delayAfterError delays the next request because of an error.
func (p *ownedPartition) delayAfterError(err *api.Error) {
	p.backOff()
	p.partitionFailed(p.key, err)
}

// otherIncarnation is the error for an answer about a topic with the same name but another id.
var otherIncarnation = api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION, "the topic was deleted and made again")

// isOtherIncarnation reports whether an answer is about another topic of the same name, because the
// topic was deleted and created again. The group's position means nothing in the new topic. The
// coordinator will take the old topic's partition away.
func (p *ownedPartition) isOtherIncarnation(r Result) bool {
	return r.Topic != 0 && r.Topic != p.key.ID
}

// chooseStart finds the offset to start from, by the reset policy. See ResetPolicy for the two
// cases in which the group starts at the log start instead.
func (p *ownedPartition) chooseStart() {
	spec := api.OffsetSpec_EARLIEST
	switch isNew := !p.outOfRange && p.addedLater; {
	case p.options.Reset == ResetFail && !isNew:
		p.reportError(api.Errorf(api.Code_OFFSET_OUT_OF_RANGE, "group %q has no offset, or none that is still there, in %q partition %d, and its policy is to fail; reset its offsets", p.options.Group, p.key.Topic, p.key.Partition))
		p.backOff()
		return
	case p.options.Reset == ResetLatest && !isNew && !p.outOfRange:
		spec = api.OffsetSpec_LATEST
	}
	p.listOffset(spec, func(at api.Offset) {
		switch {
		case !p.outOfRange:
			p.fetchFrom, p.start = at, startChosen
		case at <= p.delivered && p.options.Reset == ResetLatest:
			// The position is beyond the end of the log, so the client continues at the end.
			p.listOffset(api.OffsetSpec_LATEST, p.displace)
		default:
			p.displace(at)
		}
	})
}

// listOffset asks for the start or end of the log, and passes the offset to the callback. An answer
// is ignored if the topic has been deleted and created again.
func (p *ownedPartition) listOffset(spec api.OffsetSpec, then func(api.Offset)) {
	p.askOffset(spec, 0, then)
}

// askOffset is listOffset with a time for OffsetSpec_AT_TIME. If the request fails, askOffset only
// delays the partition's next request.
func (p *ownedPartition) askOffset(spec api.OffsetSpec, time api.Milliseconds, then func(api.Offset)) {
	observe := func(Result) {}
	if p.listing != nil {
		observe = p.listing(p.key, spec, time)
	}
	ask := func(done func(Result)) {
		request := &api.ListOffsetsRequest{Spec: spec, Time: int64(time)}
		p.client.listOffsets(p.key.Topic, p.key.Partition, request, 0, func(r Result) {
			observe(r)
			done(r)
		})
	}
	p.request(ask, func(r Result) {
		switch {
		case p.revoked:
			p.backOff()
		case p.isOtherIncarnation(r):
			p.delayAfterError(otherIncarnation)
		case r.Err != nil:
			p.delayAfterError(r.Err)
		default:
			p.failures = 0
			then(max(0, api.Offset(r.Response.GetListOffsets().Offset)))
		}
	})
}

// displace moves the consumer to the given offset, because its current offset is out of range. It
// tells the application through the Displaced callback.
func (p *ownedPartition) displace(to api.Offset) {
	from := p.delivered
	p.outOfRange = false
	p.seek(to)
	if p.events.Displaced != nil {
		p.client.callInNextFlush(func() { p.events.Displaced(DisplacedPartition{p.key, from, to}) })
	}
}

// fetch requests the next records.
func (p *ownedPartition) fetch(now env.Time, maxBytes int) {
	from := p.fetchFrom
	options := FetchOptions{MaxBytes: int32(maxBytes), MaxWait: p.options.FetchWait, FollowsNext: true, Sparse: true, withBounds: p.isBounded}
	p.request(func(done func(Result)) {
		p.fetchBatches(p.key, from, options, done)
	}, func(r Result) {
		batches := r.Response.GetFetch().GetBatches()
		end, err := endOf(batches)
		next := max(end, api.Offset(r.Response.GetFetch().GetNextOffset()))
		switch {
		case p.revoked || from != p.fetchFrom:
			// The fetched records are no longer needed.
		case p.isOtherIncarnation(r):
			p.delayAfterError(otherIncarnation)
		case r.Err.GetCode() == api.Code_OFFSET_OUT_OF_RANGE:
			p.start, p.outOfRange = startReset, true
		case r.Err != nil:
			p.delayAfterError(r.Err)
		case err != nil:
			p.delayAfterError(unreadableBatch(from))
		case end > from:
			p.failures, p.fetchFrom = 0, next
			p.extendEnd(from, r.Response.GetFetch())
			p.fetched.add(batches)
		case next > from:
			p.failures, p.fetchFrom = 0, next
			p.extendEnd(from, r.Response.GetFetch())
			p.passGap()
		case p.now() < now+p.options.FetchWait/2:
			p.backOff() // avoid a busy loop if the leader returns empty answers early
		default:
			p.failures = 0
		}
	})
}

// extendEnd moves the end past the records that may have replaced some which an answer lacks. Their
// keys would otherwise be missing from the read.
func (p *ownedPartition) extendEnd(from api.Offset, answer *api.FetchResponse) {
	bounds := answer.GetBounds()
	if p.isBounded && denseUntil(from, answer.GetBatches()) < min(p.fetchFrom, p.end, api.Offset(bounds.GetClean())) {
		p.end = max(p.end, api.Offset(bounds.GetSuccessors()))
	}
}
