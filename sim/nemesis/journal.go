package nemesis

import (
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/plan"
)

// damageJournal flips a bit in a node's journal. The node must notice this, and must not serve.
//
// damageJournal chooses a batch that the node still needs. A later batch must say that the chosen
// batch was synced. Otherwise the node could take the damage for a write that a crash cut short.
func (d damage) damageJournal(n *cluster.Node, f *plan.Fault) bool {
	var synced, oldest uint64
	batches := journalBatches(n.Host.Disk, (*disk.Disk).Platter)
	for _, b := range batches {
		synced = max(synced, b.Synced)
	}
	for _, b := range journalBatches(n.Host.Disk, (*disk.Disk).Contents) {
		oldest = max(oldest, b.Oldest)
	}
	needed := slices.DeleteFunc(batches, func(b batchPlace) bool { return b.Number > synced || b.Number < oldest })
	if len(needed) == 0 {
		return false
	}
	draw := d.randomSource("rot", uint64(f.Number))
	d.run.Oracle.Lost(n.Host.Name)
	b := needed[draw(drawTarget, int64(len(needed)))]
	for try := range uint64(flipTries) {
		at := d.randomSource("rotten byte", uint64(f.Number))(try, b.size)
		n.Host.Disk.Flip(b.name, b.from+at, uint(draw(drawDetail, 8)))
		if _, _, err := journal.DecodeBatch(n.Host.Disk.Contents(b.name)[b.from:]); err != nil {
			n.JournalDamaged = true
			d.run.LogEvent(string(n.Host.Name), "a bit of batch %d of its journal has changed", b.Number)
			return true
		}
	}
	return false
}

// loseJournal deletes a node's journal. If the fault's Strength is NewestFileOnly, and the node can
// notice the loss of a single file, loseJournal deletes only the newest file. The node must not
// trust the files that are left.
func (d damage) loseJournal(n *cluster.Node, f *plan.Fault) {
	n.JournalDamaged = true
	d.run.Oracle.Lost(n.Host.Name)
	files := n.Host.Disk
	if f.Strength == plan.NewestFileOnly {
		if name := newestJournal(files); name != "" {
			files.Unlink(name)
			d.run.LogEvent(string(n.Host.Name), "%s of its journal is gone", name)
			return
		}
	}
	files.Empty(cluster.JournalFolder)
	d.run.LogEvent(string(n.Host.Name), "its journal is gone")
}

// newestJournal returns the name of the newest journal file. It returns "" if no batch in this file
// is known to be synced, because then the node could not notice that the file is gone.
func newestJournal(d *disk.Disk) string {
	first, last := map[string]uint64{}, batchPlace{}
	for _, b := range journalBatches(d, (*disk.Disk).Contents) {
		if b.from == 0 {
			first[b.name] = b.Number
		}
		if b.Number > last.Number {
			last = b
		}
	}
	if last.Synced < first[last.name] {
		return ""
	}
	return last.name
}

// flipTries is the number of attempts to damage a batch. Many flips have no effect, because a small
// batch is mostly padding.
const flipTries = 32

// batchPlace says where in a journal a batch is.
type batchPlace struct {
	journal.Header
	name       string
	from, size int64
}

// journalBatches returns the valid batches of a node's journal. It omits a batch from before a
// restart if the restarted node resumed numbering at or below that batch's number.
func journalBatches(d *disk.Disk, contents func(*disk.Disk, string) []byte) []batchPlace {
	var batches []batchPlace
	// Each start of a node writes batches with a new, higher Salt in their headers. starts maps
	// each Salt to the sequence number of its first batch.
	starts := map[uint64]uint64{}
	for _, name := range d.Names() {
		if !strings.HasPrefix(name, cluster.JournalFolder) {
			continue
		}
		all := contents(d, name)
		for data := all; len(data) > 0; {
			b, rest, err := journal.DecodeBatch(data)
			if err != nil {
				break
			}
			batches = append(batches, batchPlace{b.Header, name, int64(len(all) - len(data)), int64(len(data) - len(rest))})
			starts[b.Salt] = b.Start
			data = rest
		}
	}
	return slices.DeleteFunc(batches, func(b batchPlace) bool {
		//detvet:allow maporder one is enough, whichever comes first
		for salt, start := range starts {
			if salt > b.Salt && b.Number >= start {
				return true
			}
		}
		return false
	})
}
