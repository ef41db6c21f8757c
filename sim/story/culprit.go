package story

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
)

// culprit returns the event that is the wrong step. It returns -1 if no more is known than the event
// at which the failure showed.
func culprit(f *facts) int {
	switch {
	case f.about.name == oracle.RecordsMissing:
		return lastLoss(f)
	case f.about.twiceInLog():
		return firstApplied(f) // the answer to the produce is true
	case f.about.anomaly == nil:
		return -1
	}
	return slices.IndexFunc(f.events(), func(e recording.Event) bool { return f.showsViolation(&e) && e.Index == f.about.culprit })
}

// pin makes sure that the story has event i, if it is one of those that lead up to the failure.
func pin(f *facts, found []candidate, i int) []candidate {
	if i < 0 || i >= f.end {
		return found
	}
	if known := slices.IndexFunc(found, func(c candidate) bool { return c.event == i }); known >= 0 {
		found[known].worth = max(found[known].worth, most+1)
		return found
	}
	e := &f.recording.Events[i]
	text := cmp.Or(diskWords(f.recording, e), Event(f.recording, f.history, e))
	if e.State != nil {
		text = commitWords(f, e)
	}
	return append(found, candidate{event: i, text: shorten(text), worth: most + 1})
}

// bystander reports whether an event has nothing to do with the replica that the failure is about.
// Some oracles inspect replicas between events, so the last event before their finding can be any.
func bystander(f *facts, e *recording.Event) bool {
	s := &f.about
	switch {
	case !s.ofReplica():
		return false
	case s.Path != "" && (s.stuck() || s.name == oracle.ReplicaMismatch || s.name == oracle.RecordsMissing):
		return true
	case e.State != nil && e.State.Group != s.Groups[0]:
		return true
	}
	return !s.names(e.Host) && !s.names(e.Peer)
}
