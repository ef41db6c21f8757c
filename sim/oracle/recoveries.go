package oracle

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// EndedEarly: the recovery of a partition has ended before a shard had done its part, or with a transaction
// left open.
const EndedEarly Name = "recovery-ended-early"

func (l *logs) shardGroups() (groups []api.GroupID) {
	for _, p := range l.Meta().Shards() {
		groups = append(groups, p.Group)
	}
	return groups
}

// Truncated implements effects.Witness.
func (w witness) Truncated(id api.GroupID) {
	if all := w.branches[id]; all != nil {
		b := all[len(all)-1]
		b.unsettled = slices.DeleteFunc(b.unsettled, func(shard api.GroupID) bool { return shard == w.shard.id })
	}
}

// checkEndedRecoveries is called after each entry of the meta group.
func (l *logs) checkEndedRecoveries() {
	for _, id := range slices.Sorted(maps.Keys(l.branches)) {
		b := l.branches[id][len(l.branches[id])-1]
		if p := l.Meta().PartitionOf(id); b.Pending && (p == nil || !p.Recovery.Pending) {
			b.Pending, b.endedAt = false, l.world.Now()
			if p != nil {
				l.checkResolved(id, b)
			}
		}
	}
}

// IsInRecovery reports whether the recovery of a partition has begun and not ended.
func (o *Oracle) IsInRecovery(id api.GroupID) bool {
	all := o.branches[id]
	return all != nil && all[len(all)-1].Pending
}

// RecoveredSince reports whether the recovery of any partition was under way at a time, or has been since.
func (o *Oracle) RecoveredSince(at env.Time) bool {
	return slices.ContainsFunc(slices.Sorted(maps.Keys(o.branches)), func(id api.GroupID) bool { return o.recoveredSince(id, at) })
}

// ShardRecoveredSince is RecoveredSince for the shard that stores a consumer group or a share group.
func (o *Oracle) ShardRecoveredSince(group string, at env.Time) bool {
	shards := o.Meta().Shards()
	return len(shards) > 0 && o.recoveredSince(shards[api.GroupShard(group, len(shards))].Group, at)
}

func (o *Oracle) recoveredSince(id api.GroupID, at env.Time) bool {
	all := o.branches[id]
	return o.IsInRecovery(id) || all != nil && all[len(all)-1].endedAt >= at
}

// HighestStart is LogStart, unless a log that a recovery has replaced starts later. Its replicas may have been
// only cut off, and then readers have learnt that start from them.
func (o *Oracle) HighestStart(id api.GroupID) api.Offset {
	highest := o.LogStart(id)
	for _, b := range o.branches[id] {
		if b.log != nil {
			start, _ := b.log.machine.bounds(o.ShardCommands)
			highest = max(highest, start)
		}
	}
	return highest
}

// LeastBounds returns the start and the end that every replica which serves a partition must have reached. These are
// LogStart and LogEnd, except during a recovery, in which replicas that are only cut off serve the replaced log.
func (o *Oracle) LeastBounds(id api.GroupID) (start, end api.Offset) {
	start, end = o.LogStart(id), o.LogEnd(id)
	for _, b := range o.branches[id] {
		if b.log != nil && o.IsInRecovery(id) {
			from, to := b.log.machine.bounds(o.ShardCommands)
			start, end = min(start, from), min(end, to)
		}
	}
	return start, end
}

// IsBeyondAReplacedLog reports whether a partition had a second log at a time, which ends before an offset.
// Replicas that are only cut off serve that log while the recovery waits for their leases.
func (o *Oracle) IsBeyondAReplacedLog(id api.GroupID, offset api.Offset, at env.Time) bool {
	return o.recoveredSince(id, at) && slices.ContainsFunc(o.branches[id], func(b *branch) bool {
		return b.log != nil && b.log != o.groups[id] && b.log.end() < offset
	})
}

// IsBeyondARecoveredLog reports whether a recovery explains that an offset was above the end of the log that a request
// has met since a time. The offset was lost and is not given out again, or it is beyond a replaced log.
func (o *Oracle) IsBeyondARecoveredLog(id api.GroupID, offset api.Offset, at env.Time) bool {
	isLost := offset > o.groups[id].end() || o.Leaps(id).Within(offset-1, offset) > 0
	return o.branches[id] != nil && isLost || o.IsBeyondAReplacedLog(id, offset, at)
}

// checkResolved judges a recovery that has just ended.
func (l *logs) checkResolved(id api.GroupID, b *branch) {
	about := About(Consumers).In(id)
	for _, shard := range slices.Clone(b.unsettled) {
		l.Claim(func() bool { return !slices.Contains(b.unsettled, shard) }, about.In(shard).Violation(EndedEarly, l.world.Now(),
			"the recovery of group %d has ended, but the shard in group %d has not aborted its transactions with it", id, shard))
	}
	if b.log == nil {
		return // a faulty disk has hidden the takeover
	}
	for _, t := range b.log.openTransactions() {
		l.Claim(func() bool { return l.hasMarker(id, t) }, about.Violation(EndedEarly, l.world.Now(),
			"the recovery of group %d has ended, but %v is still open there", id, t))
	}
}

// openTransactions returns those that have records in a partition, or staged offsets in a shard, and no marker.
func (g *group) openTransactions() (open []transactionID) {
	note := func(id api.ProducerID, _ api.Epoch, number uint64) {
		open = append(open, transactionID{id, api.TransactionNumber(number)})
	}
	if p := g.machine.partition(); p != nil {
		p.Ledger().VisitOpen(note)
	} else if shard := g.machine.groups(); shard != nil {
		for _, m := range shard.Unsettled() {
			note(api.ProducerID(m.ProducerId), 0, m.Number)
		}
	}
	return open
}
