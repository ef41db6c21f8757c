package story

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/recording"
)

// facts holds what is known about a failed run before its events are described. Nothing changes it
// after newFacts, so all narrators share it.
type facts struct {
	recording *recording.Recording
	history   *histories.History
	about     subject
	// witness has the history indexes at which the operations that prove the failure completed.
	witness []histories.Index
	// until is the time of the failure.
	until env.Time
	// end is the number of events that lead up to the failure.
	end int
	// doubtful is the index of the event in which a node sent a probably wrong response, or -1.
	doubtful int
	// arrived[m] is true if message m arrived, or may still be in flight at the end of the run.
	arrived map[uint64]bool
	// answered holds the requests that got a response, keyed by Event.Message.
	answered map[uint64]*recording.Event
}

// unfinished is a grace period: a message sent this close to the end of the recording does not
// count as lost, because it may still be in flight.
const unfinished = env.Second

func newFacts(result *sim.Result, about subject, witness []histories.Index, until env.Time) *facts {
	r := result.Recording
	f := &facts{
		recording: r, history: result.History, about: about, witness: witness, until: until,
		arrived: arrivedMessages(r), answered: answeredRequests(r),
	}
	// Events after r.Found follow the failure, even if they have the same time.
	for f.end < len(r.Events) && r.Events[f.end].At <= until && (r.Found == 0 || f.end < r.Found) {
		f.end++
	}
	if f.doubtful = doubtfulResponse(f); f.doubtful >= 0 && about.record < 0 {
		f.about.hosts = []string{r.Events[f.doubtful].Host, r.Events[f.doubtful].Peer}
	}
	return f
}

// events returns the events that lead up to the failure.
func (f *facts) events() []recording.Event { return f.recording.Events[:f.end] }

// showsViolation reports whether a judge has named an event of the history as evidence.
func (f *facts) showsViolation(e *recording.Event) bool {
	ofHistory := e.Kind == recording.Asked || e.Kind == recording.Told || e.Kind == recording.Owned
	return ofHistory && (slices.Contains(f.about.Events, e.Index) || slices.Contains(f.witness, e.Index))
}

// endTime returns the time of the last event that leads up to the failure. There must be one.
func (f *facts) endTime() env.Time { return f.recording.Events[f.end-1].At }

// arrivedMessages returns the ids of the messages that arrived, or may still be in flight.
func arrivedMessages(r *recording.Recording) map[uint64]bool {
	arrived := make(map[uint64]bool)
	for i := range r.Events {
		if e := &r.Events[i]; e.Kind == recording.Arrived || e.At > r.Events[len(r.Events)-1].At-unfinished {
			arrived[e.Message] = true
		}
	}
	return arrived
}

// answeredRequests returns the requests that got a response, keyed by message id (Event.Message).
func answeredRequests(r *recording.Recording) map[uint64]*recording.Event {
	requests, answered := make(map[uint64]*recording.Event), make(map[uint64]bool)
	for i := len(r.Events) - 1; i >= 0; i-- {
		if e := &r.Events[i]; e.Answers != 0 {
			answered[e.Answers] = true
		} else if e.Call != nil && answered[e.Message] {
			requests[e.Message] = e
		}
	}
	return requests
}
