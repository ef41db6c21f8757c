package story

import (
	"slices"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
)

// culprit returns the position of the wrong step among the events of a story. It returns -1 if no
// more is known than the event at which the failure showed.
func culprit(f *facts, found []candidate) int {
	a, events := f.about.anomaly, f.recording.Events
	switch {
	case f.about.name == oracle.RecordsMissing:
		last := lastChange(f)
		return slices.IndexFunc(found, func(c candidate) bool { return c.event == last && events[last].File.Op == disk.Remove })
	case a == nil:
		return -1
	case a.Name == checker.Duplicate && a.Culprit == 0:
		// The log itself has the record twice, so the answer to its produce is true.
		second := firstApplied(f)
		return slices.IndexFunc(found, func(c candidate) bool { return c.event == second })
	}
	return slices.IndexFunc(found, func(c candidate) bool {
		return f.showsViolation(&events[c.event]) && events[c.event].Index == f.about.culprit
	})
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
