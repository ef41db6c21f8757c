package disaster

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/recovery"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// checkPreview holds the recovery's plan against the survivors' logs.
func (d *Disaster) checkPreview() {
	d.checkOutcomes()
	for _, p := range d.partitions() {
		switch told, log := d.previewOf(p.Group), d.remains.Logs[p.Group]; {
		case told == nil:
			d.fail(FalsePreview, p.Group, "the preview lacks %s", p)
		case log == nil && told.Log == nil:
		case log == nil:
			d.fail(FalsePreview, p.Group, "the preview keeps a log of %s, but no survivor has one", p)
		case told.Log == nil:
			d.fail(NotRecovered, p.Group, "the recovery gives %s up, although %s has its log", p, log.Host)
		case told.Log.Last != log.Last || told.Log.LastTerm != log.Term:
			d.fail(NotRecovered, p.Group, "the recovery keeps %s up to entry %d of term %d, but the most up-to-date log, on %s, ends with entry %d of term %d",
				p, told.Log.Last, told.Log.LastTerm, log.Host, log.Last, log.Term)
		case log.Partition != nil && (told.Log.Start != log.Partition.LogStart() || told.Log.End != log.Partition.End()):
			d.fail(FalsePreview, p.Group, "by the preview, %s starts at offset %d and ends at %d, but on %s it starts at %d and ends at %d",
				p, told.Log.Start, told.Log.End, log.Host, log.Partition.LogStart(), log.Partition.End())
		}
	}
}

// previewOf returns what the preview says of a partition, or nil.
func (d *Disaster) previewOf(id api.GroupID) *recovery.Partition {
	if i := slices.IndexFunc(d.preview.Partitions, func(p recovery.Partition) bool { return p.Group == id }); i >= 0 {
		return &d.preview.Partitions[i]
	}
	return nil
}

// checkOutcomes judges how the recovery means to end open transactions. It has a choice only where a
// commit was logged, and no survivor is sure to have it.
func (d *Disaster) checkOutcomes() {
	d.commits = make(map[oracle.Transaction]bool)
	for _, told := range d.preview.Transactions {
		t, about := oracle.TransactionOf(told.Producer, api.TransactionNumber(told.Number)), oracle.About().On(d.hosts()...)
		switch commit, decided := d.remains.Decided[t]; {
		case told.Commit && (decided && !commit || !d.remains.MayCommit[t]):
			d.run.FailAbout(NotRecovered, about, "the recovery commits %v, which was aborted or never decided", t)
		case commit && !told.Commit:
			d.run.FailAbout(NotRecovered, about, "the recovery aborts %v, although a survivor's log shows its commit", t)
		}
		d.commits[t] = told.Commit
		d.run.Oracle.Decide(t, told.Name, told.Commit)
	}
}
