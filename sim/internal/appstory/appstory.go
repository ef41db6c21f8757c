// Package appstory tells the failure of a user's program in the user's terms: records by key and value,
// processes, and the owners of partitions. It never judges, so it marks a step as wrong only if a finding
// blames it.
//
// [Tell] merges the account, the faults and the program's log into one list of steps. It ranks them by what
// they have to do with a few followed records: those of the finding, or those that the failure's message
// mentions. The best steps are the story, and the steps around them go to the page.
package appstory

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/appjudge"
	"github.com/reprise-mq/reprise/sim/internal/applog"
	"github.com/reprise-mq/reprise/sim/story"
)

// Run is a failed run. Its times are those of the world's agenda.
type Run struct {
	// Name and Message describe the failure.
	Name, Message string
	// Findings has the warnings, and the finding of that Name if there is one.
	Findings []appjudge.Finding
	// Log may be nil, and so may History, which has the faults.
	Log     *applog.Log
	History *histories.History
	Notes   []Note
	// Ready is when the cluster was ready, and End is when the run failed.
	Ready, End env.Time
	// Minimal: the failure needs each of the faults.
	Minimal bool
}

// Logs begins the text of a Note that the program itself has written.
const Logs = "logs: "

// Note is a line of the program's log, or of its supervisor's.
type Note struct {
	At env.Time
	// Text continues a sentence that begins with Process.
	Process, Text string
	Warning       bool
}

// Limits of a story.
const (
	maxFollowed = 4
	// A story without a finding has more lines, because less is known about which of them matter.
	maxFindingLines = 9
	maxLines        = 12
)

// teller holds the steps of a run while they are ranked.
type teller struct {
	Run
	// finding is nil if the failure is not the judge's.
	finding  *appjudge.Finding
	followed []*applog.Record
	steps    []*step
}

// Tell returns the story of a run, without facts and commands. It has a headline only if a finding gives one.
func Tell(run Run) *story.Story {
	run.Log = cmp.Or(run.Log, &applog.Log{})
	t := &teller{Run: run, steps: stepsOf(run)}
	s := &story.Story{Verdict: checker.Fail, Name: run.Name, Offset: histories.NoOffset, Record: histories.Unreadable}
	if i := slices.IndexFunc(run.Findings, func(f appjudge.Finding) bool { return f.Name == run.Name }); i >= 0 {
		f := &run.Findings[i]
		t.finding, t.followed = f, f.Records
		s.Headline, s.Detail, s.Cause, s.Fix = f.Message, f.Output(), f.Cause, f.Fix
	} else {
		t.followed = mentioned(run.Log, run.Message)
		t.addEnd()
	}
	if t.followed = t.followed[:min(len(t.followed), maxFollowed)]; len(t.followed) > 0 {
		s.Partition = t.followed[0].Partition.String()
	}
	for _, told := range t.choose() {
		s.Lines = append(s.Lines, story.Line{Micros: t.micros(told.at), Text: text(t.say(told), story.LineColumns), Event: -1, Wrong: t.blames(told)})
	}
	s.Application = t.application()
	s.Application.Warnings = t.warnings()
	s.Also = strings.Join(s.Application.Warnings, "\n")
	return s
}

// addEnd adds the step at which the failure showed. The harm was done earlier, so it is not blamed.
func (t *teller) addEnd() {
	if len(t.steps) > 0 {
		message, _, _ := strings.Cut(t.Message, "\n")
		t.steps = append(t.steps, &step{at: t.End, note: &Note{Text: "the test fails: " + message}, rank: essential})
	}
}

// warnings lists the judge's warnings, except those that repeat the finding. Without a finding they are the
// best clue, so they come with cause and fix.
func (t *teller) warnings() (lines []string) {
	for _, f := range t.Findings {
		if !f.Warning || t.finding != nil && f.Fix == t.finding.Fix {
			continue
		}
		if lines = append(lines, "Warning: "+f.Message); t.finding == nil {
			lines = append(lines, "Its cause: "+f.Cause, "Its fix: "+f.Fix)
		}
		lines = append(lines, f.Story...)
		if f.Stalled != nil && (t.finding == nil || t.finding.Stalled != f.Stalled) {
			lines = append(lines, strings.Split(f.Output(), "\n")...)
		}
	}
	return lines
}

func (t *teller) blames(s *step) bool {
	return t.finding != nil && s.event != nil && s.event == t.finding.Culprit
}

func (t *teller) micros(at env.Time) int64 { return int64((at - t.Ready) / env.Microsecond) }
