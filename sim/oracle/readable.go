package oracle

import (
	"cmp"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// Stamped is the place of a record in its log and in time.
type Stamped struct {
	Offset api.Offset
	Time   api.Milliseconds
	Term   api.Term
}

// Readable yields the records that a reader of committed records has to get, the newest first. It leaves out
// those that are deleted or compacted away, and those of aborted and open transactions.
func (o *Oracle) Readable(id api.GroupID, codecs batch.Codecs) iter.Seq[Stamped] {
	return func(yield func(Stamped) bool) {
		g, start, committed := o.groups[id], o.LogStart(id), make(map[int64]bool)
		if g == nil || g.machine.partition() == nil {
			return
		}
		for i := len(g.records) - 1; i >= 0 && g.records[i].end() > start; i-- {
			const atProducer, commitKey = 43, "\x00\x00\x00\x01"
			b, records := g.records[i], []Stamped(nil)
			producer := int64(binary.BigEndian.Uint64(b.batch[atProducer:]))
			first, _ := batch.Position(b.batch)
			// The checker reports a batch that cannot be read.
			_ = batch.Visit(b.batch, codecs, func(at api.Offset, r batch.Record) {
				if batch.IsControl(b.batch) {
					committed[producer] = string(r.Key) == commitKey
				} else if b.transaction == (transactionID{}) || committed[producer] {
					records = append(records, Stamped{b.base + at - first, r.Timestamp, g.term(b.index)})
				}
			})
			for _, r := range slices.Backward(records) {
				if r.Offset >= start && !o.Cleaned(id, r.Offset) && !yield(r) {
					return
				}
			}
		}
	}
}

// MayBeWrittenIn reports whether an offset of a partition was written in a term, or is not known yet. During a
// recovery the replaced logs count too, because replicas that are only cut off still serve them.
func (o *Oracle) MayBeWrittenIn(id api.GroupID, offset api.Offset, term api.Term) bool {
	if written := o.groups[id].termAt(offset); written == 0 || written == term {
		return true
	}
	return o.IsInRecovery(id) && slices.ContainsFunc(o.branches[id], func(b *branch) bool { return b.log.termAt(offset) == term })
}

// termAt returns the term in which an offset of a partition was written, or 0 if it is not known yet. g may be nil.
func (g *group) termAt(offset api.Offset) api.Term {
	if g == nil || g.machine.partition() == nil {
		return 0
	}
	i, _ := slices.BinarySearchFunc(g.records, offset+1, func(b located, end api.Offset) int { return cmp.Compare(b.end(), end) })
	if i == len(g.records) {
		return 0
	}
	return g.term(g.records[i].index)
}

// TermOfEntry returns the term of a committed entry that the oracle has seen.
func (l *logs) TermOfEntry(id api.GroupID, index api.Index) api.Term { return l.groups[id].term(index) }
