package story

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
)

// MaxLines is the maximum number of events in a story. So the story fits on a screen, together with
// its headline and commands.
const MaxLines = 15

// Tell summarizes a recorded run: its verdict and, if it failed, the events that led to the
// failure.
func Tell(p *plan.Plan, r *sim.Result) *Story {
	s := &Story{Verdict: r.Verdict, Offset: histories.NoOffset, Record: histories.Unreadable}
	s.Facts = []string{fmt.Sprintf("seed %d", p.Seed), "workload " + cmp.Or(p.Workload.Kind, "log")}
	findings := r.Findings()
	if len(findings) == 0 {
		s.Headline = passedHeadline(r)
		return s
	}
	n, first := namer{r.Recording, r.History}, findings[0]
	message, _, _ := strings.Cut(first.Message, "\n") // drop the stack trace of a panic
	about := n.subject(first.Name, message)
	s.Name, s.Detail, s.Also = first.Name, n.text(message), others(findings[1:], n)
	meaning, until := Seen[s.Name], r.Recording.Ready+first.At
	if a := first.Anomaly; a != nil {
		s.Partition, s.Offset, s.Record = Place(a.Topic, a.Partition), a.Offset, a.Value
		if len(first.Proof) == 0 { // only the logs at the end of the run show the anomaly
			until = env.Time(r.VirtualMillis) * env.Millisecond
		}
	} else {
		meaning, until, s.Partition = Inside[s.Name], r.Violation.At, about.partition
		s.addViolation(r)
	}
	s.Headline, s.LookAt = sentence(cmp.Or(meaning.What, s.Name)), meaning.LookAt
	s.Facts = append(s.Facts, fmt.Sprintf("%s at %d ms", s.Name, (until-r.Recording.Ready)/env.Millisecond))
	about.name, about.detail = s.Name, s.Detail
	about.partition, about.offset, about.record = s.Partition, s.Offset, s.Record
	f := newFacts(r, about, first.Proof, until)
	d := newDispatcher(f)
	s.Lines = choose(f, d)
	s.FaultsTitle, s.Faults = d.faults.lines(p)
	if f.doubtful >= 0 {
		s.Code = r.Recording.CodeOf(&r.Recording.Events[f.doubtful])
	}
	return s
}

// addViolation adds the record and the call stack that an oracle's finding is about.
func (s *Story) addViolation(r *sim.Result) {
	s.Code = r.Recording.Code
	if _, stack, panicked := strings.Cut(r.Violation.Message, "\n"); panicked {
		s.Code = recording.Functions(stack)
	}
	if c := r.Concerned; c != nil {
		s.Partition, s.Offset, s.Record = c.Key.String(), c.Offset, c.Value
	}
}

// others returns a sentence that names a run's further findings. For an oracle's finding it also
// gives the message, because the oracle sees more than the clients.
func others(findings []sim.Finding, n namer) string {
	var all []string
	for _, f := range findings {
		if message, _, _ := strings.Cut(f.Message, "\n"); f.Anomaly == nil {
			all = append(all, fmt.Sprintf("at %d ms %s (%s)", f.At/env.Millisecond, f.Name, shorten(n.text(message))))
		} else {
			all = append(all, f.Name)
		}
	}
	if len(all) == 0 {
		return ""
	}
	return "Also found, perhaps as a consequence: " + strings.Join(all, "; ") + "."
}

// sentence returns the text with a capital letter at its start and a full stop at its end.
func sentence(text string) string {
	return strings.ToUpper(text[:1]) + text[1:] + "."
}

// passedHeadline returns the headline for a run without a failure. It says how much the run did
// and, if the run proves little, why.
func passedHeadline(r *sim.Result) string {
	c := r.Report.Counts
	text := fmt.Sprintf("Nothing went wrong: %d operations, %d of them acknowledged, %d records read", c.Operations, c.Acknowledged, c.ReadRecords)
	if len(r.Reasons) > 0 {
		text += ". The run proves little: " + strings.Join(r.Reasons, "; ")
	}
	return text
}
