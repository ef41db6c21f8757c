package core

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// assignment holds the partitions that a consumer owns.
type assignment struct {
	*consumerBase
	// partitions are sorted by topic id and number.
	partitions []*ownedPartition
	// next is the index in partitions at which the next poll starts.
	next int
}

// get finds a partition. It returns nil if the consumer does not own the partition.
func (a *assignment) get(p TopicPartition) *ownedPartition {
	at, found := a.find(p)
	if !found {
		return nil
	}
	return a.partitions[at]
}

// find returns the index of a partition, or the index at which to insert it.
func (a *assignment) find(p TopicPartition) (at int, found bool) {
	return slices.BinarySearchFunc(a.partitions, p, func(o *ownedPartition, p TopicPartition) int { return CompareTopicPartitions(o.key, p) })
}

// update applies an answer of the coordinator: the partitions that the consumer may keep, and the
// revoked ones, which it must release by the given time. It returns the revoked partitions that the
// consumer does not own.
func (a *assignment) update(keep, revoke []TopicPartition, by env.Time) (notOwned []TopicPartition) {
	a.dropLost(keep, revoke)
	for _, p := range revoke {
		if o := a.get(p); o == nil {
			notOwned = append(notOwned, p)
		} else if !o.revoked {
			o.revoke(by)
		}
	}
	if a.closing {
		return notOwned
	}
	for _, p := range keep {
		o := a.get(p)
		switch {
		case o == nil && p.Topic != "":
			at, _ := a.find(p)
			a.partitions = slices.Insert(a.partitions, at, &ownedPartition{consumerBase: a.consumerBase, key: p, committed: -1})
		case o != nil && o.revoked && !o.releasing:
			o.revoked = false
		}
	}
	return notOwned
}

// dropLost drops the partitions that the coordinator lists in neither keep nor revoke, because they
// no longer belong to this member.
func (a *assignment) dropLost(keep, revoke []TopicPartition) {
	a.notifyLost(a.remove(func(o *ownedPartition) bool {
		return !containsPartition(keep, o.key) && !containsPartition(revoke, o.key)
	}))
}

// dropAll drops all partitions, because the membership has ended.
func (a *assignment) dropAll() {
	a.notifyLost(a.remove(func(*ownedPartition) bool { return true }))
}

// remove removes partitions and their fetched records. It returns the partitions for which Assigned
// was called, because the application must learn that they are lost.
func (a *assignment) remove(which func(*ownedPartition) bool) []TopicPartition {
	var list []TopicPartition
	a.partitions = slices.DeleteFunc(a.partitions, func(o *ownedPartition) bool {
		if !which(o) {
			return false
		}
		o.removed = true
		o.dropRecords()
		if o.announced {
			list = append(list, o.key)
		}
		return true
	})
	return list
}

func (a *assignment) notifyLost(list []TopicPartition) {
	if len(list) > 0 && a.events.Lost != nil {
		a.client.callInNextFlush(func() { a.events.Lost(list) })
	}
}

// setEpochs stamps each newly assigned partition with the member epoch in the coordinator's answer.
// The stamp does not change while the member owns the partition, because fencing only needs an
// epoch above those of all former owners. setEpochs also marks the partitions that were added after
// the consumer group began.
func (a *assignment) setEpochs(answer *api.MembershipResponse) {
	if a.closing {
		return
	}
	for _, g := range answer.Keeps {
		o := a.get(TopicPartition{ID: api.TopicID(g.GetTopicId()), Partition: api.Partition(g.GetPartition())})
		if o == nil {
			continue
		}
		o.addedLater = o.addedLater || g.GetAdded()
		if o.epoch == 0 && answer.Epoch >= api.FencingEpochs {
			o.epoch = answer.Epoch
		}
	}
}

// rewind makes a partition start again at the group's committed offset. The partition gets a new
// ownedPartition, so that the answers to its earlier requests are ignored.
func (a *assignment) rewind(p *ownedPartition) {
	if p.releasing {
		p.delivered = p.processed // the consumer closes, and hands out nothing more
		return
	}
	a.client.config.traceMark("consumer rewinds after a transaction")
	at, _ := a.find(p.key)
	a.partitions[at] = &ownedPartition{
		consumerBase: a.consumerBase, key: p.key, epoch: p.epoch, addedLater: p.addedLater,
		revoked: p.revoked, releaseBy: p.releaseBy, announced: true, committed: p.committed,
	}
	p.removed = true
	p.dropRecords()
}

// revokeAll makes the consumer release all partitions before a given time.
func (a *assignment) revokeAll(by env.Time) {
	for _, o := range a.partitions {
		if !o.revoked {
			o.revoke(by)
		}
	}
}

// releaseBy is the earliest time by which a partition has to be released.
func (a *assignment) releaseBy() env.Time {
	by := never
	for _, o := range a.partitions {
		if o.revoked {
			by = min(by, o.releaseBy)
		}
	}
	return by
}

// markProcessed marks all records that the application received as processed, except those of an open
// transaction.
func (a *assignment) markProcessed() {
	for _, o := range a.partitions {
		if !o.held {
			o.processed = o.delivered
		}
	}
}

// pump sends the next request of each partition.
func (a *assignment) pump(now env.Time) {
	maxBytes := a.fetchBytes()
	for _, o := range a.partitions {
		o.pump(now, maxBytes)
	}
}

// fetchBytes limits a fetch from one partition. All fetches share half of the buffer. The other
// half is for records that wait to be handed out.
func (a *assignment) fetchBytes() int {
	share := a.options.BufferedBytes / 2 / max(1, len(a.partitions))
	return min(int(a.options.FetchBytes), max(a.client.config.Limits.MinFetchBytes, share))
}

// take returns up to limit records for a poll, spread evenly over the partitions that have any. Each
// call starts with another partition.
//
// The batches that the poll decompresses, and those that earlier polls have left open, may take half
// as much again as the buffer. Beyond that, partitions wait for their turn.
func (a *assignment) take(limit int) []ConsumedRecord {
	result := pollResult{spareBytes: max(1, a.options.BufferedBytes/2)}
	ready, buffered, maxParts := 0, 0, a.client.config.Limits.PollParts
	for _, o := range a.partitions {
		if o.hasRecords() {
			ready++
			buffered += int(min(max(0, o.fetchFrom-o.delivered), api.Offset(maxParts)))
			result.spareBytes -= o.fetched.current.Decompressed()
		}
	}
	if ready == 0 {
		return nil
	}
	limit = min(limit, maxParts)
	result.records = make([]ConsumedRecord, 0, min(limit, buffered))
	quota := 1 + (limit-1)/ready
	for at, idle := a.next, 0; len(result.records) < limit && idle < len(a.partitions); at++ {
		at %= len(a.partitions)
		if o := a.partitions[at]; o.canGive(&result) {
			o.give(&result, min(quota, limit-len(result.records)))
			a.next, idle = at+1, 0
		} else {
			idle++
		}
	}
	return result.records
}
