package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/internal/appstory"
	"github.com/reprise-mq/reprise/sim/internal/gotest"
	"github.com/reprise-mq/reprise/sim/page"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/story"
)

// tell returns the story of a failed run.
func (s *search) tell(o *outcome) *story.Story {
	var told *story.Story
	switch {
	case o.result == nil || !o.blamesBroker():
		told = appstory.Tell(o.forStory())
		if told.Headline == "" {
			told.Headline, told.Detail = headlines[o.name], printable(o.message, maxMessage)
		}
	case o.isRecorded():
		o.plan.Minimal = o.minimal && !o.scripted
		told = story.Tell(o.plan, o.result)
	default:
		told = &story.Story{Verdict: checker.Fail, Name: o.name, Headline: printable(o.message, maxMessage), Lines: story.LastEntries(o.result)}
	}
	told.Facts = []string{s.label.Name, fmt.Sprint("seed ", s.seed)}
	for i, r := range o.rules {
		told.Promises = append(told.Promises, story.Promise{
			Name: fmt.Sprint("rule ", i+1), Says: r.Rule,
			State: r.State, Occasions: r.Occasions})
	}
	if s.label.Command != "" {
		told.Commands = []story.Command{{For: "Run it again", Line: s.label.Command}}
	}
	return told
}

func (o *outcome) forStory() appstory.Run {
	run := appstory.Run{Name: o.name, Message: o.message, Findings: o.findings, Log: o.account, Minimal: o.minimal && !o.scripted}
	r := o.result
	if r == nil {
		return run
	}
	run.History, run.End = r.History, env.Time(r.VirtualMillis)*env.Millisecond
	if r.Violation != nil {
		run.End = r.Violation.At
	}
	run.Ready, run.Notes = programLog(r)
	return run
}

// programLog returns when the cluster was ready, and what the program has logged. Without a recording, the
// times are whole milliseconds.
func programLog(r *sim.Result) (ready env.Time, notes []appstory.Note) {
	if r.Recording == nil {
		ready = env.Time(r.Counts.ReadyMillis) * env.Millisecond
		for _, e := range r.Events {
			if strings.HasPrefix(e.What, appstory.Logs) {
				notes = append(notes, appstory.Note{At: ready + env.Time(e.At)*env.Millisecond, Process: e.Who, Text: e.What})
			}
		}
		return ready, notes
	}
	for i := range r.Recording.Events {
		if e := &r.Recording.Events[i]; e.Name == recording.Logged || e.Name == recording.Warned {
			notes = append(notes, appstory.Note{At: e.At, Process: e.Host, Text: e.Text, Warning: e.Name == recording.Warned})
		}
	}
	return r.Recording.Ready, notes
}

// command returns the shell command that runs the current seed.
func (s *search) command() string {
	launcher := []string{"go", "test"}
	if given := gotest.LinesOf("SIMTEST_COMMAND"); overlay != nil && len(given) > 0 {
		launcher = given
	} else if overlay != nil {
		launcher[0] = "reprise-sim"
	}
	return gotest.Command(launcher, s.t, fmt.Sprint("-simtest.seed=", s.seed))
}

// writePage writes the page of a run, and returns its path. Under rapid, each failure replaces the page
// of the one before, so the page of the smallest case remains.
func (s *search) writePage(o *outcome, told *story.Story) (path string, err error) {
	name, err := gotest.Stem(cmp.Or(s.label.Folder, setting("out")), s.label.Name)
	if err != nil {
		return "", err
	}
	if !s.underRapid {
		name += fmt.Sprint("-seed-", s.seed)
	}
	file, err := os.Create(name + ".html")
	if err != nil {
		return "", err
	}
	err = page.Write(file, page.Page{Story: told, Recording: o.result.Recording, History: o.result.History, Report: &o.result.Report})
	return file.Name(), errors.Join(err, file.Close())
}
