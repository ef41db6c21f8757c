package histories

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
)

// Recorder numbers the events of a history, and checks that its callers follow the rules of the
// format. It has no clock and no lock: callers pass the time, and only one goroutine at a time may
// call it.
//
// A call that breaks a rule is a bug of the caller, and panics. For example, a process must not
// have two operations under way, or act again after an operation whose outcome is unknown (Info).
type Recorder struct {
	keep func(Event)
	next Index
	now  Time
	txns Txn
	// processes[p] is the state of process p, which decides what the process may do next.
	processes []processState
}

// NewRecorder makes a recorder that passes every event to a function, such as History.Append.
func NewRecorder(keep func(Event)) *Recorder { return &Recorder{keep: keep} }

// NewProcess returns the number of a new process.
func (r *Recorder) NewProcess() Process {
	r.processes = append(r.processes, processState{})
	return Process(len(r.processes) - 1)
}

// NewTxn returns the number of a new transaction.
func (r *Recorder) NewTxn() Txn {
	r.txns++
	return r.txns
}

// Invoke adds an event: a process begins an operation. The recorder keeps the call's slices, so the
// caller must not change them.
func (r *Recorder) Invoke(at Time, process Process, call Call) {
	r.record(Event{Time: at, Process: process, Kind: Invoke, Op: call.Op, Call: &call})
}

// Ok adds an event: the process's operation has happened. The recorder keeps the answer's slices,
// so the caller must not change them.
func (r *Recorder) Ok(at Time, process Process, answer Answer) {
	r.record(Event{Time: at, Process: process, Kind: Ok, Op: r.op(process), Answer: &answer})
}

// Fail adds an event: the process's operation did not happen and never will. Either every attempt
// had a definite error, or the operation is a read, which has no effect.
func (r *Recorder) Fail(at Time, process Process, code api.Code) {
	r.record(Event{Time: at, Process: process, Kind: Fail, Op: r.op(process), Code: code})
}

// Info adds an event: the outcome of the process's operation is unknown. The process must not be
// used again.
func (r *Recorder) Info(at Time, process Process, code api.Code) {
	r.record(Event{Time: at, Process: process, Kind: Info, Op: r.op(process), Code: code})
}

// FailedFetch adds an event: a Fetch failed after a part of its answer had arrived. Offsets that
// the client did not learn are NoOffset.
func (r *Recorder) FailedFetch(at Time, process Process, code api.Code, partial Answer) {
	r.record(Event{Time: at, Process: process, Kind: Fail, Op: Fetch, Code: code, Answer: &partial})
}

// Note adds an event that no client saw, such as a fault.
func (r *Recorder) Note(at Time, note Note) {
	r.record(Event{Time: at, Process: Nemesis, Kind: Noted, Op: note.Op, Note: &note})
}

// Len is the number of events recorded.
func (r *Recorder) Len() Index { return r.next }

func (r *Recorder) op(process Process) Op {
	if process < 0 || int(process) >= len(r.processes) {
		panic(fmt.Sprintf("histories: process %d was never given out", process))
	}
	return r.processes[process].op
}

func (r *Recorder) record(e Event) {
	e.Index = r.next
	if e.Time < r.now {
		panic(fmt.Sprintf("histories: time goes back from %d to %d at event %d", r.now, e.Time, e.Index))
	}
	if e.Kind != Noted {
		r.op(e.Process)
		if err := r.processes[e.Process].step(&e); err != nil {
			panic(fmt.Sprintf("histories: event %d: %v", e.Index, err))
		}
	}
	r.next, r.now = e.Index+1, e.Time
	r.keep(e)
}

// processState is what a process is doing. The zero value is a process that has not acted.
type processState struct {
	open, gone bool
	op         Op
}

// step accepts e as the process's next event, or returns an error that says which rule e breaks.
func (s *processState) step(e *Event) error {
	switch {
	case s.gone:
		return fmt.Errorf("process %d acts again after an operation of unknown outcome", e.Process)
	case e.Kind == Invoke && s.open:
		return fmt.Errorf("process %d invokes %v while its %v is under way", e.Process, e.Op, s.op)
	case e.Kind != Invoke && !s.open:
		return fmt.Errorf("process %d completes %v, which it did not invoke", e.Process, e.Op)
	case e.Kind != Invoke && s.op != e.Op:
		return fmt.Errorf("process %d completes %v while its %v is under way", e.Process, e.Op, s.op)
	}
	s.open, s.op, s.gone = e.Kind == Invoke, e.Op, e.Kind == Info
	return nil
}
