package page

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/story"
)

// summary turns the checker's report into a short account of the run: the first anomaly, and the
// operations that prove it.
func summary(r *checker.Report, events *recording.Recording, history *told) *story.Story {
	s := &story.Story{Offset: histories.NoOffset, Record: histories.Unreadable}
	if r == nil {
		s.Headline = "A history that was not judged."
		return s
	}
	s.Verdict, s.Facts = r.Verdict, r.Reasons
	if len(r.Anomalies) == 0 {
		s.Headline = fmt.Sprintf("Nothing went wrong: %d operations, %d of them acknowledged, %d records read",
			r.Counts.Operations, r.Counts.Acknowledged, r.Counts.ReadRecords)
		return s
	}
	a := &r.Anomalies[0]
	s.Name, s.Headline, s.Detail = string(a.Name), string(a.Name), a.Message
	if meaning, ok := story.Seen[s.Name]; ok {
		s.Headline, s.LookAt = meaning.What, meaning.LookAt
	}
	s.Partition, s.Offset, s.Record = story.Place(a.Topic, a.Partition), a.Offset, a.Value
	s.Lines = history.witness(events, a)
	return s
}

// witness returns one line of text for each client operation that proves an anomaly.
func (t *told) witness(r *recording.Recording, a *checker.Anomaly) (lines []story.Line) {
	// operations[p] is true if the current operation of process p is listed in a.Witness.
	operations := make(map[histories.Process]bool)
	for i := range r.Events {
		e := &r.Events[i]
		if e.Kind != recording.Asked && e.Kind != recording.Told || int(e.Index) >= len(t.calls) {
			continue
		}
		process := t.events[e.Index].Process
		if e.Kind == recording.Asked {
			operations[process] = slices.Contains(a.Witness, e.Index)
		} else if operations[process] {
			lines = append(lines, story.Line{Text: e.Host + " " + story.Learned(t.calls[e.Index], &t.events[e.Index], a.Value), Event: i})
		}
	}
	if len(lines) > 0 {
		lines[len(lines)-1].Wrong = true
	}
	return lines
}
