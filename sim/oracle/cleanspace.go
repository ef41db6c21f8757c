package oracle

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/partition"
)

// Violations of the space that compaction may take. Both are judged from api.IntegrityLevel on.
const (
	// PieceGrew: the records of a piece take more space than before.
	PieceGrew Name = "piece-grew"
	// CopiesPileUp: a pass begins although the pieces of too many earlier ones have to stay on disk.
	CopiesPileUp Name = "copies-pile-up"
)

// storedBatch is a batch of a produce or of a piece.
type storedBatch struct {
	base       api.Offset
	bytes      int
	compressed bool
}

// tableCopy is what a pass has written.
type tableCopy struct {
	pass  uint64
	bytes int64
	// behind is where the log ended when the pass began. Each uncleaned record below it keeps the whole
	// copy on disk.
	behind api.Offset
	// complete: the pass has reached its end.
	complete bool
}

// checkGrowth compares a piece with the batches that have its records so far. A compressed one may grow
// by an eighth. Any other must shrink by the keys and values that it loses.
func (l *logs) checkGrowth(g *group, piece *partition.Piece, about Subject) {
	kept, _ := decodeBatches(piece.Batches, l.Codecs) // applyPiece reports an error
	most, last := 0, storedBatch{}
	for offset, r := range g.clean.between(piece.From, piece.To) {
		switch _, stays := kept[offset]; {
		case stays && r.status != committed:
			return // applyPiece says more
		case stays && r.home != last:
			if most, last = most+r.home.bytes, r.home; last.compressed {
				most += last.bytes / 8
			}
		case !stays && r.status == committed && r.home == last && !last.compressed:
			most -= len(r.Key) + len(r.Value)
		}
	}
	if g.clean.copyOf(piece.Pass) != nil && len(piece.Batches) > most {
		l.fail(PieceGrew, about, "the piece for offsets %d to %d of group %d has %d bytes, but the batches that had its records allow only %d",
			piece.From, piece.To-1, g.id, len(piece.Batches), most)
	}
}

// copyOf returns nil unless the pass is the last one that checkCopies has noted.
func (c *cleanLog) copyOf(pass uint64) *tableCopy {
	if n := len(c.copies); n > 0 && c.copies[n-1].pass == pass {
		return &c.copies[n-1]
	}
	return nil
}

func (g *group) noteCopy(piece *partition.Piece) {
	if c := g.clean.copyOf(piece.Pass); c != nil {
		c.bytes, c.complete = c.bytes+int64(len(piece.Batches)), piece.To == g.pass.End
	}
}

// checkCopies judges the start of a pass, which adds a third copy to those of the last two. All older
// ones must fit into a segment. PendingRemoval checks that the files which can go do go.
func (l *logs) checkCopies(g *group, pass partition.Pass, about Subject) {
	c, p := &g.clean, g.machine.partition()
	if p.Level() < api.IntegrityLevel {
		return
	}
	point := max(c.point, p.LogStart())
	c.copies = slices.DeleteFunc(c.copies, func(t tableCopy) bool { return t.behind <= point || !t.complete })
	allowed, older := 2, int64(0)
	if first := g.batchesFrom(point); len(first) > 0 && (g.statusOf(first[0]) == control || g.statusOf(first[0]) == aborted) {
		allowed++ // the end of a transaction stays while it ends the log
	}
	for _, t := range c.copies[:max(len(c.copies)-allowed, 0)] {
		older += t.bytes
	}
	if c.segmentBytes = max(c.segmentBytes, p.Settings().SegmentBytes); uint64(older) > c.segmentBytes {
		l.fail(CopiesPileUp, about, "group %d begins pass %d, although offset %d keeps the pieces of %d passes on disk: %d bytes without the last %d, and a segment has %d",
			g.id, pass.Number, point, len(c.copies), older, allowed, c.segmentBytes)
	}
	c.copies = append(c.copies, tableCopy{pass: pass.Number, behind: p.End()})
}
