package transaction

import (
	"math"

	"github.com/reprise-mq/reprise/broker/api"
)

// InterruptWith aborts the undecided transactions of a participant that may have lost their writes.
func (s *State) InterruptWith(participant api.GroupID) {
	for _, status := range s.Active() {
		if t := s.active[status.Name]; t.has(participant) {
			t.interrupt(t.Number)
		}
	}
}

// FenceAll is for a state that may have lost its latest commands. It aborts the undecided transactions,
// and uses up the epochs of all ids, because participants may know higher ones. So each id's next
// holder gets a new producer id. Numbers go on from floor.
func (s *State) FenceAll(floor api.TransactionNumber) {
	s.lastNumber = max(s.lastNumber, floor)
	for e := s.byUse.Front(); e != nil; e = e.Next() {
		t := e.Value.(*transactor)
		if t.Phase == Ongoing {
			t.interrupt(t.Number)
		}
		t.Holder.Epoch = math.MaxInt16
		t.previous, t.cause, t.token = t.Holder, interrupted, 0
	}
}

// Resolve says which of a participant's open transactions are undecided here, and which are committed.
func (s *State) Resolve(open []*api.WriteMarkerRequest) *api.ResolveResponse {
	numbers := make(map[api.ProducerID]api.TransactionNumber)
	for _, m := range open {
		numbers[api.ProducerID(m.GetProducerId())] = api.TransactionNumber(m.GetNumber())
	}
	r := &api.ResolveResponse{}
	for e := s.byUse.Front(); e != nil; e = e.Next() {
		switch t := e.Value.(*transactor); {
		case t.Phase == Ongoing && numbers[t.Holder.ID] == t.Number:
			r.Ongoing = append(r.Ongoing, int64(t.Holder.ID))
		case (t.Phase == PrepareCommit || t.Phase == CompleteCommit) && numbers[t.Marker.ID] == t.Number:
			r.Committed = append(r.Committed, int64(t.Marker.ID))
		}
	}
	return r
}
