package partition

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
)

// Uncompacted returns the offsets that may have records: all but those between pieces. They ascend.
func (s *State) Uncompacted() (offsets []Gap) {
	for i := range s.cleaning.pieces.count() {
		if piece := s.cleaning.pieces.at(i); piece.to > s.start {
			offsets = append(offsets, Gap{From: max(s.start, piece.from), To: piece.to})
		}
	}
	if s.CleanPoint() < s.end {
		offsets = append(offsets, Gap{From: s.CleanPoint(), To: s.end})
	}
	return offsets
}

// Follow is ApplyAt for a state that has missed entries, and is told which offsets an entry took. data is
// nil if it is destroyed. Retention and compaction stand still, and the state must not be saved any more.
func (s *State) Follow(data []byte, took Gap) {
	s.end = took.From
	s.Estimate(data, took.From < took.To)
	s.end = took.To
}

// Estimate is Follow for an entry whose offsets are unknown. With appended, its batch is known to have
// been accepted. Estimate returns false if it refuses records, which the complete state may not have done.
func (s *State) Estimate(data []byte, appended bool) bool {
	var out Outcome
	switch c, ok := decode(data); {
	case !ok:
	case c.head.Kind == kindTrim:
		s.trim(c.before, &out)
	case c.head.Kind == command.KindLevel:
		s.level = max(s.level, c.level)
	case c.head.Kind == kindShares:
		s.level = max(s.level, levelOfShares(ShareChanges(data)))
		s.changeShares(c.changes, &out) // what a destroyed entry has settled stays in flight
	case c.head.Kind == kindRange:
		s.takeRange(&c.restored, &out)
		return out.Code == api.Code_OK
	case c.head.Kind == kindFloor:
		s.setFloor(&c.floor)
	case c.head.Kind == kindLeap:
		s.takeLeap(&c.restored, &out)
		return out.Code == api.Code_OK
	case c.hasBatch():
		if appended {
			c.head.Kind = kindResumed
			if t := s.ledger.openOf(batch.TransactorOf(c.batch)); t != nil && t.number != c.number {
				s.ledger.finish(t, s.end, false) // its marker is destroyed
			}
		}
		s.produce(&c, data, batch.Sum(data), &out)
		return out.Count > 0 || out.Duplicate
	}
	return true
}

// Committed tells how the transaction of a producer's batch at an offset has ended, if the state knows.
func (s *State) Committed(producer api.ProducerID, offset api.Offset) (committed, known bool) {
	if t := s.ledger.openOf(producer); t != nil && t.first <= offset {
		return false, false
	}
	for _, a := range s.ledger.aborted {
		if a.Producer == producer && a.First <= offset && offset < a.Marker {
			return false, true
		}
	}
	known = offset >= max(s.ledger.archivedEnd, s.CleanPoint())
	return known, known
}
