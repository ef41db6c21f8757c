package oracle

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/partition"
)

// openTransaction is a transaction with a batch in a partition, and no marker yet.
type openTransaction struct {
	transactionID
	first api.Offset
}

// recentBatches is how far back checkLedger looks for records that readers would skip.
const recentBatches = 64

// checkLedger works out from a partition's batches what readers of committed records may see, and holds
// the state against that. base is where the log ended before its newest entry.
func (g *group) checkLedger(base api.Offset, e effect) error {
	p := g.machine.partition()
	switch at := slices.IndexFunc(g.open, func(t openTransaction) bool { return t.transactionID == e.transaction }); {
	case e.marker && e.count > 0 != (at >= 0):
		return fmt.Errorf("the marker of %v takes %d offsets, and the open ones are %v", e.transaction, e.count, g.open)
	case e.marker && at >= 0:
		if !e.commit {
			g.aborted = append(g.aborted, partition.Aborted{Producer: e.transaction.producer, First: g.open[at].first, Marker: base})
		}
		g.open = slices.Delete(g.open, at, at+1)
	case e.count > 0 && at < 0 && e.transaction != transactionID{}:
		g.open = append(g.open, openTransaction{e.transaction, base})
	}
	for len(g.aborted) > 0 && g.aborted[0].Marker < max(p.CleanPoint(), p.Ledger().ArchivedEnd()) {
		g.aborted = g.aborted[1:]
	}
	if have := p.Ledger().Aborted(); !slices.Equal(have, g.aborted) {
		return fmt.Errorf("the aborted transactions are %+v, but by the markers they are %+v", have, g.aborted)
	}
	return g.checkVisible(p, e.marker || e.count == 0)
}

// checkVisible checks the stable offset, the end of the committed records below it, and on demand the gaps.
func (g *group) checkVisible(p *partition.State, gaps bool) error {
	stable, end, batches := g.stable(p.LogStart()), g.committedEnd(p.LogStart()), g.batchesFrom(p.LogStart())
	if p.Stable() != stable || p.CommittedEnd() != end {
		return fmt.Errorf("the stable offset is %d and committed records end at %d, but by the log that is %d and %d", p.Stable(), p.CommittedEnd(), stable, end)
	}
	for i := max(len(batches)-recentBatches, 0); gaps && i < len(batches); i++ {
		last := batches[i].end() - 1
		if status := g.statusOf(batches[i]); (status == committed || status == undecided) && p.Skip(last) != last {
			return fmt.Errorf("readers skip the record at offset %d, although it is %s", last, status)
		}
	}
	return nil
}
