package verify

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// Recording gives a histories.Recorder a lock and a monotonic clock. An invocation is recorded before its
// request is sent, and a completion after its answer, so a delay can only make the history more lenient.
type Recording struct {
	values, operations, unanswered atomic.Int64
	// disturbed: a fault has struck, or a leader has changed.
	disturbed atomic.Bool

	mu       sync.Mutex
	begun    time.Time
	recorder *histories.Recorder
	// history is nil after End.
	history *histories.History
	// idle has the processes that may act again. They are reused, because a page has a lane for each.
	idle []histories.Process
	// unconfirmed has the notes of Attempt that End removes.
	unconfirmed map[histories.Index]bool
}

// NewRecording returns an empty recording.
func NewRecording() *Recording {
	r := &Recording{begun: time.Now(), history: &histories.History{}, unconfirmed: map[histories.Index]bool{}}
	r.recorder = histories.NewRecorder(func(e histories.Event) {
		if e.Kind == histories.Invoke {
			r.operations.Add(1)
		}
		if r.history != nil {
			r.history.Append(e)
		}
	})
	return r
}

// begin sets the clock of an empty recording to 0.
func (r *Recording) begin() { r.begun = time.Now() }

// Operations returns how many operations have begun.
func (r *Recording) Operations() int { return int(r.operations.Load()) }

// Errors returns how many operations have ended with an error.
func (r *Recording) Errors() int { return int(r.unanswered.Load()) }

// Note records something that no client saw, such as a fault.
func (r *Recording) Note(n histories.Note) {
	if n.Op == histories.Fault {
		r.disturbed.Store(true)
	}
	r.locked(func(now histories.Time) { r.recorder.Note(now, n) })
}

// Attempt records the beginning of a fault before it is tried, because the note must precede the fault's
// effects. The note stays in the history only if confirm is called.
func (r *Recording) Attempt(n histories.Note) (confirm func()) {
	var index histories.Index
	r.locked(func(now histories.Time) {
		index = r.recorder.Len()
		r.unconfirmed[index] = true
		r.recorder.Note(now, n)
	})
	return func() {
		r.disturbed.Store(true)
		r.locked(func(histories.Time) { delete(r.unconfirmed, index) })
	}
}

// errNotSent completes an operation whose request was not sent for want of a leader.
var errNotSent = errors.New("the request was not sent")

// Invoke records the start of an operation, and returns the function that records its end. After an error
// a read has failed, and the outcome of a write is unknown.
func (r *Recording) Invoke(call histories.Call) (complete func(histories.Answer, error)) {
	var process histories.Process
	r.locked(func(now histories.Time) {
		if last := len(r.idle) - 1; last >= 0 {
			process, r.idle = r.idle[last], r.idle[:last]
		} else {
			process = r.recorder.NewProcess()
		}
		r.recorder.Invoke(now, process, call)
	})
	reads := call.Op == histories.Fetch || call.Op == histories.ListOffsets || call.Op == histories.FetchOffset
	return func(answer histories.Answer, err error) {
		fenced, isFenced := errors.AsType[fencedOff](err)
		if err != nil && !isFenced {
			r.unanswered.Add(1)
		}
		r.locked(func(now histories.Time) {
			switch {
			case err == nil:
				r.recorder.Ok(now, process, answer)
			case isFenced:
				r.recorder.Fail(now, process, fenced.code)
			case errors.Is(err, errNotSent):
				r.recorder.Fail(now, process, api.Code_NOT_LEADER)
			case reads:
				r.recorder.Fail(now, process, codeOf(err))
			default:
				r.recorder.Info(now, process, codeOf(err))
				return
			}
			r.idle = append(r.idle, process)
		})
	}
}

// End returns the history. Later events are dropped.
func (r *Recording) End() (h *histories.History) {
	r.locked(func(histories.Time) {
		if h, r.history = r.history, nil; h == nil {
			return
		}
		h.Events = slices.DeleteFunc(h.Events, func(e histories.Event) bool { return r.unconfirmed[e.Index] })
		for i := range h.Events {
			h.Events[i].Index = histories.Index(i)
		}
	})
	return h
}

func (r *Recording) locked(do func(now histories.Time)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do(histories.Time(time.Since(r.begun)))
}

func (r *Recording) newValue() histories.Value { return histories.Value(r.values.Add(1)) }

func (r *Recording) newTxn() (txn histories.Txn) {
	r.locked(func(histories.Time) { txn = r.recorder.NewTxn() })
	return txn
}

// codeOf returns the history's nearest code. A Kafka broker that lags calls a partition unknown, which
// says no more than that it does not lead it.
func codeOf(err error) api.Code {
	refusal, refused := errors.AsType[*kerr.Error](err)
	switch {
	case !refused:
		return api.Code_DISCONNECTED
	case refusal == kerr.NotLeaderForPartition || refusal == kerr.UnknownTopicOrPartition:
		return api.Code_NOT_LEADER
	case api.Code_value[refusal.Message] != 0:
		return api.Code(api.Code_value[refusal.Message])
	}
	return api.Code_NOT_READY
}
