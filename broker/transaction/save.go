package transaction

import (
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// Append appends the saved state to b. Equal states give equal bytes.
func (s *State) Append(b []byte) []byte {
	b = appendNumbers(b, uint64(s.clock), uint64(s.lastNumber), uint64(len(s.ids)))
	for e := s.byUse.Front(); e != nil; e = e.Next() {
		b = e.Value.(*transactor).append(b)
	}
	return b
}

func (t *transactor) append(b []byte) []byte {
	b = codec.AppendBytes(b, t.Name)
	b = t.Marker.Append(t.previous.Append(t.Holder.Append(b)))
	b = append(b, byte(t.Phase), byte(t.cause))
	b = appendNumbers(b, uint64(t.Number), t.token, uint64(t.Timeout), uint64(t.Began), uint64(t.Opened), uint64(t.used))
	return appendParticipants(b, t.Participants)
}

// Read reads what State.Append wrote. It returns false if that is no valid state.
func Read(r *codec.Reader) (*State, bool) {
	s := New()
	s.clock, s.lastNumber = readTime(r), api.TransactionNumber(r.Uvarint())
	for range r.Count(1) {
		t := readTransactor(r)
		if !t.isValid() || s.ids[t.Name] != nil || t.Number > s.lastNumber || max(t.used, t.Opened) > s.clock {
			return nil, false
		}
		s.insert(t)
		s.enlisted += len(t.Participants)
		if t.Phase.Active() {
			s.active[t.Name] = t
		}
	}
	return s, r.Err() == nil && s.clock >= 0 && len(s.ids) <= MaxIDs && len(s.active) <= MaxOpen && s.enlisted <= MaxEnlisted
}

func readTransactor(r *codec.Reader) *transactor {
	t := &transactor{Name: r.String()}
	t.Holder, t.previous, t.Marker = ReadProducer(r), ReadProducer(r), ReadProducer(r)
	t.Phase, t.cause = Phase(r.Byte()), cause(r.Byte())
	t.Number, t.token = api.TransactionNumber(r.Uvarint()), r.Uvarint()
	t.Timeout, t.Began, t.Opened, t.used = readTime(r), readTime(r), readTime(r), readTime(r)
	t.Participants = readParticipants(r)
	return t
}

func (t *transactor) isValid() bool {
	switch {
	case CheckName(t.Name) != nil || !validTimeout(t.Timeout) || min(t.used, t.Opened) < 0:
		return false
	case t.Phase > CompleteAbort || t.cause > interrupted || t.Phase == Ongoing && t.cause == interrupted:
		return false
	case t.Holder.ID <= 0 || t.Holder.Epoch < 0 || t.Holder.Epoch == math.MaxInt16 && t.cause != interrupted:
		return false
	}
	return t.Phase.Active() == (len(t.Participants) > 0) && len(t.Participants) <= MaxParticipants && slices.IsSorted(t.Participants)
}
