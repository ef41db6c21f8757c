package story

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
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
	s.Caveat = Caveat(p)
	findings := r.Findings()
	if len(findings) == 0 {
		s.Headline = passedHeadline(&r.Report, r.Reasons)
		return s
	}
	first := findings[0]
	about, until := subjectOf(r, first), failureTime(r, first)
	about.lyingDisks = p.LyingDisks
	s.Name, s.Legend, s.Also = first.Name, legend(r, first, about), others(r, findings[1:])
	s.Partition, s.Offset, s.Record = about.partition, about.offset, about.record
	meaning := Seen[s.Name]
	if s.Detail, s.Code = recording.SplitStack(first.Message); first.Anomaly == nil {
		meaning = meaningOf(about.name, about.Aspects)
		if s.Code == nil {
			s.Code = r.Recording.Code
		}
	}
	rename := r.Recording.Renamer(r.History)
	s.Detail, s.Also = rename(s.Detail), rename(s.Also)
	if about.ofReplica() {
		s.Replicas = slices.DeleteFunc(slices.Clone(about.hosts), func(host string) bool { return !recording.IsNode(host) })
	}
	s.Headline, s.LookAt = sentence(cmp.Or(meaning.What, s.Name, "something went wrong")), meaning.LookAt
	if p.LyingDisks {
		s.LookAt = "what the disks still had in their caches when the power failed"
	}
	s.Facts = append(s.Facts, fmt.Sprintf("%s at %d ms", s.Name, (until-r.Recording.Ready)/env.Millisecond))
	f := newFacts(r, about, first.Proof, until)
	d := newDispatcher(f)
	s.Lines = choose(f, d)
	s.FaultsTitle, s.Faults = d.faults.lines(p)
	s.Legend = strings.TrimSpace(s.Legend + " " + clientLegend(p, f, slices.Concat(s.Faults, s.Lines)))
	if f.doubtful >= 0 {
		s.Code = r.Recording.CodeOf(&r.Recording.Events[f.doubtful])
	}
	return s
}

// Caveat says why the runs of a plan are outside the fault model. It returns "" if they are not.
func Caveat(p *plan.Plan) string {
	if !p.LyingDisks {
		return ""
	}
	return "This run is outside the fault model: its disks lie about fsync. No broker can keep its promises on such disks."
}

// failureTime returns the time at which a finding showed, counted from the start of the run.
func failureTime(r *sim.Result, f sim.Finding) env.Time {
	switch {
	case f.Anomaly == nil:
		return r.Violation.At
	case len(f.Proof) == 0: // only the logs at the end of the run show the anomaly
		return env.Time(r.VirtualMillis) * env.Millisecond
	}
	return r.Recording.Ready + f.At
}

// others returns a sentence that names a run's further findings. For an oracle's finding it also
// gives the message, because the oracle sees more than the clients.
func others(r *sim.Result, findings []sim.Finding) string {
	var all []string
	if r.Violation != nil {
		all = slices.Clone(r.Violation.Symptoms())
	}
	for _, f := range findings {
		if message, _ := recording.SplitStack(f.Message); f.Anomaly == nil {
			all = append(all, fmt.Sprintf("at %d ms %s (%s)", f.At/env.Millisecond, f.Name, shorten(message)))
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
func passedHeadline(r *checker.Report, reasons []string) string {
	c, text := r.Counts, "Nothing went wrong"
	if len(r.Allowed) > 0 {
		text = "No promise was broken"
	}
	text += fmt.Sprintf(": %d operations, %d of them acknowledged, %d records read", c.Operations, c.Acknowledged, c.ReadRecords)
	if len(reasons) > 0 {
		text += ". The run proves little: " + strings.Join(reasons, "; ")
	}
	return text
}
