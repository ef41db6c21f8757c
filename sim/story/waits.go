package story

import (
	"fmt"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// Wait is a time in which clients kept trying to write, read or commit in one place, and none of them succeeded.
type Wait struct {
	// For is "write", "read" or "commit".
	For string `json:"for"`
	// Where is a partition, a group, or "transactions".
	Where string         `json:"where"`
	From  histories.Time `json:"from_ns"`
	To    histories.Time `json:"to_ns"`
	// Unserved: the wait ended because clients stopped trying.
	Unserved bool `json:"unserved,omitempty"`
	// PastLoad: the wait began during the load, and lasted beyond its end.
	PastLoad bool `json:"past_load,omitempty"`
}

const (
	// Outage is the length from which a wait is more than a slow answer or a failover.
	Outage = 5 * time.Second
	// After a failure, a client that makes no attempt for this long has stopped waiting.
	longestPause = histories.Time(10 * time.Second)
)

// Length returns how long clients waited.
func (w Wait) Length() time.Duration { return time.Duration(w.To - w.From) }

// String describes the wait in a line.
func (w Wait) String() string {
	from := time.Duration(w.From).Round(100 * time.Millisecond)
	text := fmt.Sprintf("for a %s: %v in %s, from %v on", w.For, w.Length().Round(time.Millisecond), w.Where, from)
	if w.PastLoad {
		text += "; this outage outlasted the load"
	}
	if w.Unserved && w.Length() >= Outage {
		text += "; clients gave up"
	}
	return text
}

// queue is the clients that ask for the same thing in the same place.
type queue struct {
	Wait
	waiting  bool
	underWay int
}

var waitKinds = []string{"write", "read", "commit"}

// waitOf returns the place at which a call waits. For is "" if the call is of no interest.
func waitOf(c *histories.Call) Wait {
	switch c.Op {
	case histories.Produce:
		if c.Acks != api.Acks_NONE {
			return Wait{For: "write", Where: Place(c.Topic, c.Partition)}
		}
	case histories.Fetch, histories.ListOffsets, histories.Acquire:
		return Wait{For: "read", Where: Place(c.Topic, c.Partition)}
	case histories.Commit:
		return Wait{For: "commit", Where: "the group " + c.Group}
	case histories.EndTxn:
		return Wait{For: "commit", Where: "transactions"}
	}
	return Wait{}
}

// longestWaits returns the longest wait of each kind, and after it the longest outage that outlasted the load, if
// that is another one.
func longestWaits(h *histories.History) (all []Wait) {
	var (
		queues   = make(map[Wait]*queue)
		inOrder  []*queue
		queueOf  = make(map[histories.Process]*queue)
		longest  = make(map[string]Wait)
		pastLoad = make(map[string]Wait)
		loadEnd  = endOfLoad(h)
	)
	end := func(q *queue, unserved bool) {
		w := q.Wait
		w.Unserved = unserved
		w.PastLoad = w.Length() >= Outage && w.From < loadEnd && loadEnd < w.To
		if known, ok := longest[w.For]; !ok || w.Length() > known.Length() {
			longest[w.For] = w
		}
		if w.PastLoad && w.Length() > pastLoad[w.For].Length() {
			pastLoad[w.For] = w
		}
		q.waiting = q.underWay > 0
		q.From = q.To
	}
	for i := range h.Events {
		e := &h.Events[i]
		if e.Kind == histories.Invoke {
			place := waitOf(e.Call)
			if place.For == "" {
				continue
			}
			q := queues[place]
			if q == nil {
				q = &queue{Wait: place}
				queues[place] = q
				inOrder = append(inOrder, q)
			}
			if q.waiting && q.underWay == 0 && e.Time-q.To > longestPause {
				end(q, true)
			}
			if !q.waiting {
				q.waiting = true
				q.From = e.Time
			}
			q.To = e.Time
			q.underWay++
			queueOf[e.Process] = q
		} else if q := queueOf[e.Process]; q != nil {
			delete(queueOf, e.Process)
			q.To = e.Time
			q.underWay--
			if isServed(e) {
				end(q, false)
			}
		}
	}
	for _, q := range inOrder {
		if q.waiting {
			end(q, true)
		}
	}
	for _, kind := range waitKinds {
		if w, ok := longest[kind]; ok {
			all = append(all, w)
		}
		if w, ok := pastLoad[kind]; ok && w != longest[kind] {
			all = append(all, w)
		}
	}
	return all
}

// isServed reports whether a completion ends a wait. A client that is fenced has its answer, too.
func isServed(e *histories.Event) bool {
	return e.Kind == histories.Ok || checker.IsFenced(e.Code)
}

// endOfLoad returns the time of the note that says so, or 0.
func endOfLoad(h *histories.History) histories.Time {
	for i := range h.Events {
		if h.Events[i].Op == histories.LoadEnded {
			return h.Events[i].Time
		}
	}
	return 0
}
