package partition

import (
	"cmp"
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
)

// Ledger says which records count at one point of the log. It has the open transactions, and the
// recently aborted ones.
//
// A roll command archives the aborted transactions: they are in the state frame that follows it,
// and in no later state. So each is in the first state frame after its marker, and no state grows
// with the log.
type Ledger struct {
	// open is sorted by first offset, and has at most one transaction of each producer.
	open []*transaction
	// aborted is sorted by marker. Its elements never change, because readers share them.
	aborted []Aborted
	// archivedEnd is the offset after the last archived marker.
	archivedEnd api.Offset
	// rolled: the last command was a roll.
	rolled bool
	// committedEnd is the offset after the last plain or committed record, even if an open
	// transaction holds that record back.
	committedEnd api.Offset
	gaps         Gaps
}

// Aborted is an aborted transaction: the producer's batches from offset First to its marker.
type Aborted struct {
	Producer      api.ProducerID
	First, Marker api.Offset
}

// transaction is an open transaction with at least one batch.
type transaction struct {
	producer api.ProducerID
	epoch    api.Epoch
	number   uint64
	first    api.Offset
	// committedEnd is the offset after the last plain or committed record below first.
	committedEnd api.Offset
	// ends are the ends of some of its batches, ascending: of the last one, and of the last one
	// before each younger open transaction. A commit needs them for those transactions' committedEnd.
	ends []api.Offset
}

func (t *transaction) end() api.Offset { return t.ends[len(t.ends)-1] }

// endBefore returns the end of t's last batch before a younger open transaction.
func (t *transaction) endBefore(younger *transaction) api.Offset {
	return t.ends[sort.Search(len(t.ends), func(i int) bool { return t.ends[i] > younger.first })-1]
}

// Aborted returns the aborted transactions that are not archived, sorted by marker. The list stays
// valid when the ledger changes. Do not change it.
func (l *Ledger) Aborted() []Aborted { return slices.Clip(l.aborted) }

// Clone returns a ledger whose methods keep giving the present answers.
func (l *Ledger) Clone() *Ledger {
	return &Ledger{open: slices.Clone(l.open), aborted: l.aborted, archivedEnd: l.archivedEnd}
}

// ArchivedEnd is the offset from which Aborted is complete.
func (l *Ledger) ArchivedEnd() api.Offset { return l.archivedEnd }

// OpenBelow returns the first offsets of the open transactions that began below an offset.
func (l *Ledger) OpenBelow(offset api.Offset) (firsts []api.Offset) {
	n, _ := l.search(offset)
	for _, t := range l.open[:n] {
		firsts = append(firsts, t.first)
	}
	return firsts
}

// VisitOpen calls visit for each open transaction, the oldest first.
func (l *Ledger) VisitOpen(visit func(producer api.ProducerID, epoch api.Epoch, number uint64)) {
	for _, t := range l.open {
		visit(t.producer, t.epoch, t.number)
	}
}

// HasEnded reports whether the transaction that began at an offset is no longer open.
func (l *Ledger) HasEnded(first api.Offset) bool {
	_, open := l.search(first)
	return !open
}

func (l *Ledger) search(first api.Offset) (int, bool) {
	return sort.Find(len(l.open), func(i int) int { return cmp.Compare(first, l.open[i].first) })
}

// openOf returns a producer's open transaction, or nil.
func (l *Ledger) openOf(id api.ProducerID) *transaction {
	for _, t := range l.open {
		if t.producer == id {
			return t
		}
	}
	return nil
}

// frontier returns the first offset of the oldest open transaction, or else logEnd, and the offset
// after the last plain or committed record below it. Both may be below the log start.
func (l *Ledger) frontier(logEnd api.Offset) (committedEnd, stable api.Offset) {
	if len(l.open) > 0 {
		return l.open[0].committedEnd, l.open[0].first
	}
	return l.committedEnd, logEnd
}

// extend notes the end of a transaction's next batch.
func (l *Ledger) extend(t *transaction, end api.Offset) {
	if len(t.ends) > 2*len(l.open) {
		i, _ := l.search(t.first)
		var needed []api.Offset
		for _, younger := range l.open[i+1:] {
			needed = append(needed, t.endBefore(younger))
		}
		t.ends = slices.Compact(needed)
	}
	t.ends = append(t.ends, end)
}

// finish ends a transaction with the marker at the end of the log.
func (l *Ledger) finish(t *transaction, marker api.Offset, commit bool) {
	i, _ := l.search(t.first)
	l.open = slices.Delete(l.open, i, i+1)
	if commit {
		l.committedEnd = max(l.committedEnd, t.end())
		for _, younger := range l.open[i:] {
			younger.committedEnd = max(younger.committedEnd, t.endBefore(younger))
		}
		return
	}
	l.aborted = append(l.aborted, Aborted{Producer: t.producer, First: t.first, Marker: marker})
	if gap := l.gapBefore(i, marker+1); gap.To-gap.From >= minGap {
		l.gaps = l.gaps.Add(gap)
	}
}

// gapBefore returns the gap that ends where open[i] begins, or at logEnd if there is no open[i].
func (l *Ledger) gapBefore(i int, logEnd api.Offset) Gap {
	next := &transaction{first: logEnd, committedEnd: l.committedEnd}
	if i < len(l.open) {
		next = l.open[i]
	}
	gap := Gap{next.committedEnd, next.first}
	for _, older := range l.open[:i] {
		gap.From = max(gap.From, older.endBefore(next))
	}
	return gap
}

// archive drops the aborted transactions if the previous command was a roll.
func (l *Ledger) archive() {
	if n := len(l.aborted); l.rolled && n > 0 {
		l.archivedEnd, l.aborted = l.aborted[n-1].Marker+1, nil
	}
	l.rolled = false
}

// forget drops the aborted transactions that lie wholly below an offset.
func (l *Ledger) forget(below api.Offset) {
	for len(l.aborted) > 0 && l.aborted[0].Marker < below {
		l.aborted = l.aborted[1:]
	}
}

// trim drops what is below a new log start. It keeps a gap that reaches the log start, because a
// reader that waits in it has missed nothing.
func (l *Ledger) trim(start, end api.Offset) {
	l.forget(start)
	l.gaps = l.gaps.reaching(start)
	if committedEnd, stable := l.frontier(end); committedEnd < start && start <= stable {
		l.gaps = l.gaps.Add(Gap{committedEnd, stable})
	}
}
