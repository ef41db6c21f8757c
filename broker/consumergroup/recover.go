package consumergroup

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// The methods of this file edit a state outside of any log. Package recovery begins a new log with
// the result.

// Unsettled returns an abort marker for each transaction with staged offsets, by producer.
func (s *State) Unsettled() (markers []*api.WriteMarkerRequest) {
	for _, id := range slices.Sorted(maps.Keys(s.staging)) {
		markers = append(markers, &api.WriteMarkerRequest{ProducerId: int64(id), Number: uint64(s.staging[id].number)})
	}
	return markers
}

// Settle applies a marker.
func (s *State) Settle(marker *api.WriteMarkerRequest) {
	s.applyMarker(marker, &Outcome{})
	s.numberChanges()
}

// Recovered returns a state with only the committed offsets and the lists of shares: it has no members,
// transactional ids or staged offsets.
//
// It keeps only the offsets in partitions that exist. Member ids and epochs
// go on from floor, which must exceed all that were given out.
func (s *State) Recovered(floor uint64, exists func(Partition) bool) *State {
	next := New(max(s.level, api.OperationsLevel), s.segmentBytes)
	next.lastMember, next.epochs.last = MemberID(floor), Epoch(floor)
	for _, name := range slices.Sorted(maps.Keys(s.groups)) {
		old, g := s.groups[name], next.create(name)
		g.kind, g.generation, g.began, g.classic.protocolType = old.kind, old.generation+1, old.began, old.classic.protocolType
		g.shares = shareState{maps.Clone(old.shares.used), old.shares.change}
		for _, o := range old.committed() {
			if exists(o.Partition) {
				g.setOffset(o)
			}
		}
		next.updateSize(name, true)
	}
	next.repeatChanges(s, floor)
	return next
}
