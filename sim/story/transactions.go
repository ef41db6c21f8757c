package story

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
)

// transactions describes the transactions that a failure is about, from the first write to the last
// marker.
type transactions struct {
	*facts
	// steps has their steps, by event.
	steps map[int]recording.Step
	// ends has the latest commit or abort that the client of each one has begun.
	ends map[histories.Txn]*histories.Call
	told tally
}

func newTransactions(f *facts) *transactions {
	t := &transactions{facts: f, steps: make(map[int]recording.Step), ends: make(map[histories.Txn]*histories.Call), told: tally{}}
	if f.history == nil {
		return t
	}
	all := slices.DeleteFunc(f.recording.Steps(f.history), func(s recording.Step) bool { return s.Event >= f.end })
	involved := t.involved(all)
	for _, s := range all {
		if slices.Contains(involved, s.Txn) {
			t.steps[s.Event] = s
		}
	}
	return t
}

// involved returns the transactions that the failure is about.
func (t *transactions) involved(steps []recording.Step) []histories.Txn {
	if a := t.about.anomaly; a != nil {
		list := []histories.Txn{a.Txn}
		for _, i := range a.Witness {
			if c := findCall(t.history, i); c.Op == histories.EndTxn {
				list = append(list, c.Txn)
			}
		}
		return list
	}
	if t.about.stuck() {
		return []histories.Txn{t.hanging(steps)}
	}
	for _, s := range slices.Backward(steps) {
		ofEntry := s.Write != nil && len(t.about.Groups) > 0 && s.Write.Group == t.about.Groups[0] && s.Write.Index == t.about.Index
		if t.about.ofMarkers() && (ofEntry || s.Event == t.recording.Found-1) {
			return []histories.Txn{s.Txn}
		}
	}
	return nil
}

// hanging returns a transaction whose marker is still refused, or else the last one with a batch in
// the failure's partition that no marker follows. It returns 0 if there is none.
func (t *transactions) hanging(steps []recording.Step) histories.Txn {
	marked := make(map[api.ProducerID]bool)
	for _, s := range slices.Backward(steps) {
		switch e := &t.recording.Events[s.Event]; {
		case e.Responds(recording.WriteMarker) && !e.Succeeds() && t.until-e.At < recent:
			return s.Txn
		case s.Write == nil || t.recording.Partition(s.Write.Group) != t.about.partition:
		case s.Write.Marker:
			marked[s.Write.Producer] = true
		case !marked[s.Write.Producer]:
			return s.Txn
		}
	}
	return 0
}

// step returns the text and the relevance score of event i. The score is 0 unless it is a step of one
// of the transactions.
func (t *transactions) step(i int) (string, int) {
	s, ok := t.steps[i]
	switch e := &t.recording.Events[i]; {
	case !ok:
		return "", 0
	case s.Write != nil:
		return t.write(e, s)
	case e.Call != nil:
		return t.response(e, s.Txn)
	default:
		return t.operation(e, s.Txn)
	}
}

// write describes a marker, or a transaction's first batch in a partition. Its very first write and
// those in the failure's partition score highest.
func (t *transactions) write(e *recording.Event, s recording.Step) (string, int) {
	w, place, worth := s.Write, t.recording.Partition(s.Write.Group), most
	if _, first := t.told.once(1, fmt.Sprint(s.Txn)); first > 0 || place == t.about.partition {
		worth += 2
	}
	if !w.Marker {
		return t.told.once(worth, fmt.Sprintf("%s writes records of transaction %d to %s, as number %d of producer %d", e.Host, s.Txn, place, w.Number, w.Producer))
	}
	text := fmt.Sprintf("%s writes the %s marker for number %d of producer %d to %s", e.Host, recording.Decision(w.Commit), w.Number, w.Producer, place)
	if end := t.ends[s.Txn]; end == nil || end.Commit != w.Commit {
		text += fmt.Sprintf("; the client of transaction %d has not asked for that", s.Txn)
	}
	return t.told.lowerIfRepeated(worth+1, text)
}

// response describes an answer that ends a transaction, or refuses one of its steps.
func (t *transactions) response(e *recording.Event, txn histories.Txn) (string, int) {
	q := t.answered[e.Answers]
	switch {
	case q == nil || e.Call.Code == api.Code_NOT_LEADER:
		return "", 0
	case q.Asks(recording.WriteMarker) && !e.Succeeds():
		return t.told.once(most, shorten(fmt.Sprintf("%s refuses the marker of transaction %d for %s: %s", e.Host, txn, t.recording.Partition(q.Call.Group), e.Detail)))
	case !e.Succeeds():
		return t.told.once(some, fmt.Sprintf("%s refuses a request of %s (%v) in transaction %d: %v", e.Host, q.Host, q.Call.Request, txn, e.Call.Code))
	case q.Asks(recording.WriteMarker) && recording.OfTopic(t.recording.Partition(q.Call.Group), api.GroupsTopic):
		return t.told.once(most, fmt.Sprintf("%s applies the %s marker of transaction %d to its staged offsets", e.Host, recording.Decision(q.Call.Commit), txn))
	case q.Asks(recording.EndTransaction) && t.ends[txn] == nil:
		return fmt.Sprintf("%s accepts a late request to %s, which %s sent at %s; transaction %d is open", e.Host, recording.Decision(q.Call.Commit), q.Host, millis(t.recording.Micros(q)), txn), most + 2
	case q.Asks(recording.AbortTransaction):
		return t.told.once(most, fmt.Sprintf("%s aborts transaction %d for the operator %s", e.Host, txn, q.Host))
	case q.Asks(recording.InitTransactor) && t.ends[txn] == nil:
		return t.told.once(most, fmt.Sprintf("%s gives %s a new epoch of %q, which aborts transaction %d", e.Host, q.Host, q.Call.Transactor, txn))
	}
	return "", 0
}

// operation describes what the client reads and stages, and how it ends the transaction.
func (t *transactions) operation(e *recording.Event, txn histories.Txn) (string, int) {
	h := &t.history.Events[e.Index]
	text := operation(t.history, e.Host, e.Index, histories.Unreadable)
	switch {
	case h.Op == histories.EndTxn && h.Call != nil:
		t.ends[txn] = h.Call
		return text, most + 1
	case h.Call != nil || h.Op == histories.Produce && h.Kind == histories.Ok:
		return "", 0
	case h.Op == histories.Fetch:
		return fmt.Sprintf("%s, in transaction %d", text, txn), most
	}
	return text, most + 1
}
