package testbed

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/tracehash"
	"github.com/reprise-mq/reprise/sim/world"
)

// History is the clients' history. Each of its events also goes into the run's trace hash.
type History struct {
	Recorder *histories.Recorder
	// Recorded are the events so far.
	Recorded histories.History
	// Observe, if not nil, is called with each event.
	Observe func(histories.Event)
	// Recording captures every event of the run for tools that display it. It is nil in most runs.
	Recording *recording.Recorder

	lines   *histories.Writer // writes into the trace hash
	pending int               // operations under way
	// received is the digest of what nodes and clients received; nil until DigestReceived is
	// called.
	received *tracehash.Digest
	world    *world.World
}

func newHistory(w *world.World) *History {
	h := &History{world: w}
	h.Recorder = histories.NewRecorder(h.record)
	h.lines = histories.NewWriter(digestWriter{w, w.Digest})
	return h
}

// Pending is the number of operations under way.
func (h *History) Pending() int { return h.pending }

// AbandonOperations ends all operations that are under way, with an unknown outcome.
func (r *Run) AbandonOperations() {
	later := make(map[histories.Process]bool)
	for _, e := range slices.Backward(r.Recorded.Events) {
		if e.Kind == histories.Invoke && !later[e.Process] {
			r.Recorder.Info(r.Now(), e.Process, api.Code_DISCONNECTED)
		}
		later[e.Process] = true
	}
}

// DigestReceived begins a digest of what nodes and clients receive.
func (h *History) DigestReceived() { h.received = tracehash.New(nil) }

// Received is the digest of what nodes and clients received, "" unless DigestReceived was called.
func (h *History) Received() string {
	if h.received == nil {
		return ""
	}
	return h.received.String()
}

// Delivered adds a frame that reached a host to the digest of what was received.
func (h *History) Delivered(from, to env.Endpoint, frame []byte) {
	if h.received != nil {
		h.received.Note(h.world.Agenda.Now(), string(from), string(to), 0, frame)
	}
}

// record adds an event to the history and to the trace.
func (h *History) record(e histories.Event) {
	h.Recorded.Append(e)
	h.Recording.Operation(&e)
	switch e.Kind {
	case histories.Invoke:
		h.pending++
	case histories.Noted:
	default:
		h.pending--
		h.digestAnswer(e)
	}
	if h.Observe != nil {
		h.Observe(e)
	}
	if err := errors.Join(h.lines.Write(e), h.lines.Flush()); err != nil {
		panic(fmt.Sprintf("testbed: event %d of the history cannot be written: %v", e.Index, err))
	}
}

// digestAnswer adds the completion of a client's operation to the digest of what was received. It
// leaves out the event's index, because the index also counts the notes of faults.
func (h *History) digestAnswer(e histories.Event) {
	if h.received == nil {
		return
	}
	e.Index = 0
	w := histories.NewWriter(digestWriter{h.world, h.received})
	if err := errors.Join(w.Write(e), w.Flush()); err != nil {
		panic(fmt.Sprintf("testbed: an answer cannot be written: %v", err))
	}
}

// digestWriter writes lines of the history to a digest.
type digestWriter struct {
	world  *world.World
	digest *tracehash.Digest
}

func (w digestWriter) Write(line []byte) (int, error) {
	w.digest.Note(w.world.Agenda.Now(), "client", "", 0, line)
	return len(line), nil
}
