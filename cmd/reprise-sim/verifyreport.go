package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/faults"
	"github.com/reprise-mq/reprise/cmd/internal/localcluster"
	"github.com/reprise-mq/reprise/cmd/internal/verify"
	"github.com/reprise-mq/reprise/cmd/reprise-sim/internal/trial"
	"github.com/reprise-mq/reprise/sim/page"
	"github.com/reprise-mq/reprise/sim/story"
)

// verifyOutcome is the result of a seed of verify, and its line of JSON. docs/guides/verify.md describes the fields.
type verifyOutcome struct {
	trial.Outcome
	Promises []verify.Judgement       `json:"promises"`
	Settings map[string]string        `json:"settings"`
	Waits    []story.Wait             `json:"waits,omitempty"`
	Refusals []verify.Refusal         `json:"broker_errors,omitempty"`
	Counts   checker.Counts           `json:"counts"`
	Shares   []checker.ShareReport    `json:"shares,omitempty"`
	Injected faults.Outcome           `json:"injected"`
	Disks    *localcluster.DiskReport `json:"disks,omitempty"`
	LeftOut  []string                 `json:"left_out,omitempty"`
	Losses   []story.Loss             `json:"losses,omitempty"`
	History  string                   `json:"history,omitempty"`
	Kept     string                   `json:"kept,omitempty"`
	Error    string                   `json:"error,omitempty"`

	// knownCause, if set, replaces the usual cause of an anomaly.
	knownCause string
}

// judge fills in the verdict and its report, and returns the story. crashed is about a local node, or nil.
func (o *verifyOutcome) judge(result *verify.Result, cluster string, crashed error) *story.Story {
	r := &result.Report
	told := story.OfHistory(result.History, r)
	told.Facts = []string{cluster, fmt.Sprint("seed ", o.Seed)}
	switch {
	case len(r.Anomalies) > 0:
		told.Cause = cmp.Or(o.knownCause, result.Cause, verify.PromiseOf(&r.Anomalies[0]).Cause)
	case crashed != nil:
		told.Verdict, told.Name, told.Headline = checker.Fail, "node-ended", "A node ended by itself, or did not stop cleanly."
	case r.Verdict == checker.Unknown:
		told.Verdict = checker.Weak
	}
	if told.Verdict == checker.Fail {
		told.Commands = []story.Command{{For: "the same seed again", Line: o.Command}}
	}
	o.Verdict, o.Name, o.Message, o.Losses = told.Verdict, told.Name, cmp.Or(told.Detail, told.Headline), told.Losses
	o.Promises, o.Missed, o.Counts, o.Struck = result.Promises, r.Reasons, r.Counts, r.Counts.Faults
	o.Shares = r.Shares
	o.Settings = result.Settings
	o.Waits = told.Waits
	o.Refusals = result.Refusals
	if o.LeftOut = append(o.LeftOut, result.LeftOut...); len(o.Injected.Missed) > 0 {
		o.LeftOut = append(o.LeftOut, "faults that never struck: "+strings.Join(o.Injected.Missed, ", "))
	}
	o.warn()
	o.summarize(told)
	var b strings.Builder
	b.WriteString(told.Summary())
	if crashed != nil {
		fmt.Fprintf(&b, "%v\n\n", crashed)
	}
	_ = told.Write(&b) // a Builder never fails
	o.Report = printable(b.String())
	return told
}

// warn fills in what the summary of all seeds repeats.
func (o *verifyOutcome) warn() {
	if o.Verdict == checker.Pass {
		o.Notes = slices.Clone(o.LeftOut)
	}
	for _, j := range o.Promises {
		if j.Allowed > 0 && j.Waived != "" {
			o.Warnings = append(o.Warnings, j.Name+": not promised, and not kept")
		}
		if j.State == checker.Untested && o.Verdict == checker.Pass {
			o.Notes = append(o.Notes, j.Name+": untested, because it had no occasion to break")
		}
	}
	for _, w := range o.Waits {
		// With faults, outages are what the user has asked for.
		if w.Length() >= story.Outage && len(o.Injected.Struck) == 0 {
			o.Warnings = append(o.Warnings, "clients waited "+w.String())
		}
	}
}

// summarize gives the story all that the text and the page show beside the verdict.
func (o *verifyOutcome) summarize(told *story.Story) {
	told.Promises = nil
	for _, j := range o.Promises {
		report := checker.PromiseReport{Promise: j.Promise.Promise, Standing: j.Standing}
		told.Promises = append(told.Promises, story.Promise{PromiseReport: report, Remarks: remarksOn(j)})
	}
	add := func(title string, items ...string) {
		told.Sections = append(told.Sections, story.Section{Title: title, Items: items})
	}
	add("Errors in the brokers' answers, including those that verify provokes", describeRefusals(o.Refusals)...)
	add("Settings", describeSettings(o.Settings)...)
	add("Nodes hit by each fault", o.tally()...)
	add("Left out", firstOf(o.LeftOut)...)
	add("Faults that failed", firstOf(o.Injected.Failed)...)
	if r := (checker.Report{Shares: o.Shares}); len(r.Shares) > 0 {
		add("Share group", r.ShareTotals().String())
	}
	if o.Verdict == checker.Fail { // the story of a weak run has them
		add("Why promises are unproven", firstOf(o.Missed)...)
	}
}

func (o *verifyOutcome) tally() (lines []string) {
	if len(o.Injected.Struck) == 0 {
		return nil
	}
	lines = append(lines, o.Injected.Tally())
	if o.Disks != nil {
		lines = append(lines, o.Disks.String())
	}
	return lines
}

func remarksOn(j verify.Judgement) (remarks []string) {
	waived := j.Waived
	if j.Broken > 0 {
		remarks = append(remarks, fmt.Sprintf("violations: %d; usual cause: %s", j.Broken, j.Cause))
		waived = "partly not promised: " + waived
	}
	if j.Waived != "" {
		return append(remarks, fmt.Sprintf("%s; violations seen: %d", waived, j.Allowed))
	}
	if j.Allowed > 0 {
		const lags = "a replica that lags may answer a fetch with nothing; seen: at least %d"
		return append(remarks, fmt.Sprintf(lags, j.Allowed))
	}
	return remarks
}

// describeRefusals returns a line for each request.
func describeRefusals(all []verify.Refusal) (lines []string) {
	for i, r := range all {
		if i > 0 && all[i-1].Request == r.Request {
			lines[len(lines)-1] += fmt.Sprintf(", %d %s", r.Count, r.Error)
		} else {
			lines = append(lines, fmt.Sprintf("%s: %d %s", r.Request, r.Count, r.Error))
		}
	}
	return lines
}

// describeSettings puts several settings on a line.
func describeSettings(settings map[string]string) (lines []string) {
	const width = 100
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		text := cli.Printable(name) + "=" + cli.Printable(settings[name])
		if last := len(lines) - 1; last >= 0 && len(lines[last])+len(text) < width {
			lines[last] += "  " + text
		} else {
			lines = append(lines, text)
		}
	}
	return lines
}

// The endings of the names of a seed's files.
const (
	historyEnding = ".history.jsonl.gz"
	pageEnding    = ".html"
)

// save writes the page and the history. It keeps those of an earlier run of the seed, because they may be the
// only evidence of a failure that does not repeat.
func (v *verifier) save(o *verifyOutcome, result *verify.Result, told *story.Story) error {
	stem := filepath.Join(v.out, fmt.Sprint("seed-", o.Seed))
	moved, err := moveAside(stem, historyEnding, pageEnding)
	for _, name := range moved {
		v.print("A file of an earlier run is now " + name + "\n")
	}
	if err != nil {
		return fmt.Errorf("--out: keeping the files of an earlier run: %w", err)
	}
	history := stem + historyEnding
	html := stem + pageEnding
	if err := (&account{history: result.History}).page(history); err != nil {
		return err
	}
	o.History = history
	v.print("\nThe history: " + history + "\n")
	p := page.Page{History: result.History, Report: &result.Report, Story: told}
	if err := writeFile(html, func(w io.Writer) error { return page.Write(w, p) }); err != nil {
		return err
	}
	o.Page = html
	v.print("The page:    " + html + "\n")
	return nil
}

// moveAside renames each file STEM+ENDING that exists to STEM.earlier-N+ENDING, and returns the new names.
// N is the lowest number that is free for all endings, so that the files of one run share their number.
func moveAside(stem string, endings ...string) (moved []string, err error) {
	aside := stem
	taken := func(ending string) bool { return exists(aside + ending) }
	for n := 1; slices.ContainsFunc(endings, taken); n++ {
		aside = fmt.Sprint(stem, ".earlier-", n)
	}
	for _, ending := range endings {
		if !exists(stem + ending) {
			continue
		}
		if err := os.Rename(stem+ending, aside+ending); err != nil {
			return moved, err
		}
		moved = append(moved, aside+ending)
	}
	return moved, nil
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// firstOf returns the first items of a list as text, and says how many it leaves out.
func firstOf[T string | faults.Strike](items []T) (texts []string) {
	const most = 12
	for _, one := range items[:min(len(items), most)] {
		texts = append(texts, fmt.Sprint(one))
	}
	if len(items) > most {
		texts = append(texts, fmt.Sprintf("and %d more, which --json lists", len(items)-most))
	}
	return texts
}

func item(text string) string { return "  " + strings.ReplaceAll(text, "\n", "\n      ") + "\n" }

// printable replaces the characters with which a broker's text could control a terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '\n' || unicode.IsGraphic(r) {
			return r
		}
		return ' '
	}, text)
}
