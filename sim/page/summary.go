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
	blame := story.Blame{Value: a.Value, Partition: s.Partition, Offset: a.Offset, Txn: a.Txn}
	s.Legend, _ = blame.Transactions(events, &histories.History{Events: history.events}, history.name)
	s.Lines = history.witness(events, a)
	return s
}

// witness returns one line of text for each event that proves an anomaly.
func (t *told) witness(r *recording.Recording, a *checker.Anomaly) (lines []story.Line) {
	h := &histories.History{Events: t.events}
	proof, wrong := a.Proof(h), a.WrongEvent(h)
	for i := range r.Events {
		e := &r.Events[i]
		if (e.Kind == recording.Asked || e.Kind == recording.Told || e.Kind == recording.Owned) && slices.Contains(proof, e.Index) {
			lines = append(lines, story.Line{Text: e.Host + " " + story.Testimony(h, e.Index, a, t.name), Event: i, Wrong: e.Index == wrong})
		}
	}
	return lines
}
