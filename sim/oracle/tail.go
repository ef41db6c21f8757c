package oracle

import (
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// Tail is Batches from an offset on. The transaction of a plain batch is the zero value.
func (l *logs) Tail(id api.GroupID, from api.Offset, f func(base api.Offset, batch []byte, t Transaction)) {
	g := l.groups[id]
	if g == nil || g.machine.partition() == nil {
		return
	}
	first := sort.Search(len(g.records), func(i int) bool { return g.records[i].base >= from })
	for _, b := range g.records[first:] {
		if !batch.IsControl(b.batch) {
			f(b.base, b.batch, b.transaction)
		}
	}
}

// Decision returns how the coordinator has ended a transaction, if it has.
func (l *logs) Decision(t Transaction) (commit, decided bool) {
	d, decided := l.decisions[t]
	return d.commit, decided
}
