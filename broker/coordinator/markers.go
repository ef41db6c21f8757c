package coordinator

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// delivery is a leader's progress with the markers of a decided transaction. It is not replicated: the
// next leader sends all markers again.
type delivery struct {
	transaction.Status
	// missing counts the participants that have not applied their marker.
	missing int
	// unsent are those of them to which no request is under way.
	unsent []api.GroupID
	// begun: a marker may have been sent, so a pause no longer holds the others back.
	begun bool
}

// afterMarkers calls then once the id has no decided transaction with missing markers.
func (s *Shard) afterMarkers(c client, name string, then func()) {
	if t, _ := s.state.Transactions().Get(name); t.Phase.Prepared() && s.deliver(t).missing > 0 {
		s.ending.hold(name, heldRequest{c, s.cluster.Uptime(), then})
		return
	}
	then()
}

// deliver returns the delivery of a prepared transaction. It sends the markers that are not under way.
func (s *Shard) deliver(t transaction.Status) *delivery {
	d := s.deliveries[t.Name]
	if d == nil || d.Number != t.Number {
		d = &delivery{Status: t, missing: len(t.Participants), unsent: slices.Clone(t.Participants)}
		s.deliveries[t.Name] = d
	}
	if !d.begun && d.Phase == transaction.PrepareCommit && s.pause.holders > 0 {
		return d
	}
	unsent := d.unsent
	d.unsent, d.begun = nil, true
	for _, group := range unsent {
		s.sendMarker(d, group)
	}
	return d
}

func (s *Shard) sendMarker(d *delivery, group api.GroupID) {
	if s.peers.Deleted(group) {
		s.markerApplied(d)
		return
	}
	s.peers.Call(group, api.NewRequest(&api.WriteMarkerRequest{
		Group: uint64(group), ProducerId: int64(d.Marker.ID), Epoch: int32(d.Marker.Epoch), Number: uint64(d.Number),
		Commit: d.Phase == transaction.PrepareCommit, CoordinatorTerm: uint64(s.log.Term()),
	}), func(r *api.Response) {
		switch {
		case s.deliveries[d.Name] != d || s.log.Lost() != nil:
		case r.GetError() != nil:
			s.traceMark("transaction marker failed")
			d.unsent = append(d.unsent, group)
		default:
			s.traceMark("transaction marker applied")
			s.markerApplied(d)
		}
	})
}

func (s *Shard) markerApplied(d *delivery) {
	if d.missing--; d.missing == 0 {
		s.ending.release(d.Name)
	}
}

// current returns a status as the leader knows it. A transaction is complete when its markers are
// applied, which the log learns later.
func (s *Shard) current(t transaction.Status) transaction.Status {
	if d := s.deliveries[t.Name]; t.Phase.Prepared() && d != nil && d.Number == t.Number && d.missing == 0 {
		return t.Completed()
	}
	return t
}
