package oracle

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// checkNewOffsets checks that a recovered partition gives no record an offset that one of its former logs has used.
// A reader that has passed this offset would skip the record. A restore brings records back to their own offsets.
func (l *logs) checkNewOffsets(g *group, f *segment.Frame, e effect) {
	if _, produced := partition.Batch(f.Data); !produced || e.count == 0 || e.marker || g.machine.partition() == nil {
		return
	}
	if used := l.usedBefore(g, f.Term); f.Base < used {
		l.fail(NotFenced, About(Consumers).In(g.id).At(f.Index),
			"entry %d of group %d appends records at offset %d, but the offsets below %d were given out before its recovery",
			f.Index, g.id, f.Base, used)
	}
}

// usedBefore returns the highest end of the logs that recoveries have replaced by a log, before a term.
func (l *logs) usedBefore(g *group, term api.Term) (end api.Offset) {
	if term > l.recoveredIn {
		end = l.formerEnds[g.id]
	}
	for i, b := range l.branches[g.id] {
		if b.log != g || !b.leaps || term <= b.Term {
			continue
		}
		for _, former := range l.branches[g.id][:i] {
			end = max(end, former.log.end())
		}
	}
	return end
}

// end returns the end of a partition's log. It is 0 for other groups, and for nil.
func (g *group) end() api.Offset {
	if g == nil || g.machine.partition() == nil {
		return 0
	}
	return g.machine.partition().End()
}

// noteLeap is called with each command that takes offsets. A restore brings a leap as a long gap and its remainder.
func (g *group) noteLeap(command []byte) {
	if g.machine.partition() == nil || g.machine.Level() < api.SafetyLevel {
		return
	}
	r, ok := partition.RangeOf(command)
	if !ok || !batch.IsControl(r.Batches) {
		return
	}
	continues := len(g.leaps) > 0 && g.leaps[len(g.leaps)-1].To == r.From
	restored := g.machine.partition().RestoredEnd(r.Source) == r.To
	if !restored || continues || r.To-r.From >= segment.LeapOffsets {
		g.leaps = slices.Clone(g.leaps).Add(partition.Gap{From: r.From, To: r.To})
	}
}

// HasLostRecords reports whether a recovery in the running cluster has replaced a log by one that lacks its last batch.
func (o *Oracle) HasLostRecords(id api.GroupID) bool {
	g := o.groups[id]
	return slices.ContainsFunc(o.branches[id], func(b *branch) bool {
		if b.log == nil || len(b.log.records) == 0 {
			return false
		}
		last := b.log.records[len(b.log.records)-1].index
		return last > g.last() || g.term(last) != b.log.term(last)
	})
}

// Leaps returns the offsets that a partition has leapt over. The caller must not change them.
func (o *Oracle) Leaps(id api.GroupID) partition.Gaps {
	if g := o.groups[id]; g != nil {
		return g.leaps
	}
	return nil
}

// FirstNewOffset returns where the records of a partition go on, whose recovery has just ended. If the partition would
// reuse offsets, it returns the first one that is unused.
func (o *Oracle) FirstNewOffset(id api.GroupID) (offset api.Offset) {
	for _, b := range o.branches[id] {
		offset = max(offset, b.log.end())
	}
	if p := o.group(id).machine.partition(); p != nil {
		offset = max(offset, p.Reach())
	}
	return offset
}

// NextRecord returns the first offset from a given one on that has a record, or else the end of the partition.
func (o *Oracle) NextRecord(id api.GroupID, from api.Offset) api.Offset {
	g := o.group(id)
	for _, b := range g.batchesFrom(from) {
		if !batch.IsControl(b.batch) {
			return max(from, b.base)
		}
	}
	return max(from, g.end())
}
