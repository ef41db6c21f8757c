package story

import (
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
)

// Event says in one line what happened in an event of a recording. h is the history of the same
// run.
func Event(r *recording.Recording, h *histories.History, e *recording.Event) string {
	switch e.Kind {
	case recording.Sent:
		return fmt.Sprintf("%s sends %s %s", e.Host, e.Peer, detail(e))
	case recording.Arrived:
		return fmt.Sprintf("%s receives message %d of %s", e.Host, e.Message, e.Peer)
	case recording.Wrote:
		return fmt.Sprintf("%s calls %s", e.Host, detail(e))
	case recording.Synced:
		return fmt.Sprintf("%s has synced %s", e.Host, detail(e))
	case recording.Changed:
		return fmt.Sprintf("%s: %s", e.Host, Replica(r, e.State))
	case recording.Started:
		return e.Host + " starts"
	case recording.Stopped:
		return e.Host + " ends"
	case recording.Asked, recording.Told:
		return operation(h, e.Host, e.Index, histories.Unreadable)
	case recording.Owned:
		return e.Host + " " + Ownership(h.Events[e.Index].Note)
	}
	return strings.TrimSpace(e.Host + " " + detail(e))
}

// detail returns the text of an event, followed by what the event says about each partition.
func detail(e *recording.Event) string {
	text := e.Text
	if e.Kind == recording.Sent {
		text = strings.TrimSpace(fmt.Sprintf("message %d: %s", e.Message, text))
	}
	return strings.TrimSpace(text + parts(e))
}

// parts formats what an event says about each partition, as " [partition text]" for each.
func parts(e *recording.Event) (text string) {
	for i := range e.Parts {
		text += fmt.Sprintf(" [%s]", strings.TrimSpace(e.Parts[i].Partition+" "+e.Parts[i].Text))
	}
	return text
}

// Replica describes the state of a replica.
func Replica(r *recording.Recording, s *recording.State) string {
	return fmt.Sprintf("%s is %s in term %d; its log is written to %d, synced to %d, committed to %d, applied to %d",
		r.Partition(s.Group), s.Role, s.Term, s.Written, s.Synced, s.Committed, s.Applied)
}

// link is the one-way connection from one host to another.
type link struct{ from, to string }
