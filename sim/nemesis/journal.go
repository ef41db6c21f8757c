package nemesis

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/plan"
)

// damageJournal flips a bit in a node's journal. The node must notice this, and must not serve.
//
// damageJournal chooses a batch that the node still needs, and that is not the last one on stable
// storage. The last one could be a write that a crash cut short. The choice does not rest on what the
// batches' headers say of syncs and of recovery, because the node relies on that, too.
func (d damage) damageJournal(n *cluster.Node, f *plan.Fault) bool {
	batches := journalBatches(n.Host.Disk, (*disk.Disk).Platter)
	oldest := oldestNeeded(journalBatches(n.Host.Disk, (*disk.Disk).Contents))
	needed := slices.DeleteFunc(batches[:max(len(batches)-1, 0)], func(b batchPlace) bool { return b.Number < oldest })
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

// oldestNeeded returns the number of the oldest batch in which the present log of a replica begins.
// The batches before a gap are leftovers in reused files.
func oldestNeeded(batches []batchPlace) uint64 {
	begins := map[api.GroupID]uint64{}
	for i, b := range batches {
		if i > 0 && batches[i-1].Number+1 != b.Number {
			clear(begins)
		}
		for _, u := range b.Updates {
			if u.Install != nil {
				begins[u.Group] = b.Number
			}
			if u.Forget || u.Destroyed != 0 {
				delete(begins, u.Group)
			}
		}
	}
	return slices.Min(append(slices.Sorted(maps.Values(begins)), math.MaxUint64))
}

// newestJournal returns the name of the newest journal file. It returns "" unless the node has written
// to this file again after a batch of it was synced, because it could not notice the loss then.
func newestJournal(d *disk.Disk) string {
	written := journalBatches(d, (*disk.Disk).Contents)
	if len(written) == 0 {
		return ""
	}
	last := written[len(written)-1]
	if !slices.ContainsFunc(journalBatches(d, (*disk.Disk).Platter), func(b batchPlace) bool {
		return b.name == last.name && b.Salt == last.Salt && b.Number < last.Number
	}) {
		return ""
	}
	return last.name
}

// flipTries is the number of attempts to damage a batch. Many flips have no effect, because a small
// batch is mostly padding.
const flipTries = 32

// batchPlace says where in a journal a batch is.
type batchPlace struct {
	journal.Batch
	name       string
	from, size int64
}

// journalBatches returns the valid batches of a node's journal, by number. It omits a batch from
// before a restart if the restarted node resumed numbering at or below that batch's number.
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
			batches = append(batches, batchPlace{b, name, int64(len(all) - len(data)), int64(len(data) - len(rest))})
			starts[b.Salt] = b.Start
			data = rest
		}
	}
	slices.SortStableFunc(batches, func(a, b batchPlace) int { return cmp.Compare(a.Number, b.Number) })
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
