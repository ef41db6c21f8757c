package partition

import "github.com/reprise-mq/reprise/broker/api"

// ServedBy returns the offsets whose reads need the entries above the index after, up to last. They
// ascend. appended has the offsets that those entries have appended. The two differ in a compacted log,
// because a pass writes old offsets into new entries.
func (s *State) ServedBy(after, last api.Index, appended Gap) (offsets []Gap) {
	for i := range s.cleaning.pieces.count() {
		if piece := s.cleaning.pieces.at(i); after < piece.index && piece.index <= last {
			offsets = append(offsets, Gap{From: max(s.start, piece.from), To: piece.to})
		}
	}
	if appended.From = max(appended.From, s.CleanPoint()); appended.From < appended.To {
		offsets = append(offsets, appended)
	}
	return offsets
}
