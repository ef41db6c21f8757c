package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/reprise-mq/reprise/checker"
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
		told.Cause = cmp.Or(o.knownCause, verify.PromiseOf(&r.Anomalies[0]).Cause)
	case crashed != nil:
		told.Verdict, told.Name, told.Headline = checker.Fail, "node-ended", "A node ended by itself, or did not stop cleanly."
	case r.Verdict == checker.Unknown:
		told.Verdict = checker.Weak
	}
	if told.Verdict == checker.Fail {
		told.Commands = []story.Command{{For: "the same seed again", Line: o.Command}}
	}
	o.Verdict, o.Name, o.Message, o.Losses = told.Verdict, told.Name, cmp.Or(told.Detail, told.Headline), told.Losses
	o.Promises, o.Missed, o.Counts, o.Struck = result.Promises, r.Reasons, r.Counts, len(o.Injected.Struck)
	o.Shares = r.Shares
	if o.LeftOut = append(o.LeftOut, result.LeftOut...); len(o.Injected.Missed) > 0 {
		o.LeftOut = append(o.LeftOut, "faults that never struck: "+strings.Join(o.Injected.Missed, ", "))
	}
	if o.Verdict == checker.Pass {
		o.Notes = o.LeftOut
	}
	for _, j := range o.Promises {
		if j.Allowed > 0 && j.Waived != "" {
			o.Warnings = append(o.Warnings, j.Name+": not promised, and not kept")
		}
	}
	o.Report = o.describe(told, crashed)
	return told
}

func (o *verifyOutcome) describe(told *story.Story, crashed error) string {
	var promises []string
	for _, j := range o.Promises {
		promises = append(promises, describePromise(j, len(o.Missed) > 0))
	}
	var b strings.Builder
	b.WriteString(section("Promises", promises) + section("Nodes hit by each fault", o.tally()))
	b.WriteString(section("Left out", o.LeftOut) + section("Faults that failed", o.Injected.Failed))
	if r := (checker.Report{Shares: o.Shares}); len(r.Shares) > 0 {
		b.WriteString(section("Share group", []string{r.ShareTotals().String()}))
	}
	if o.Verdict == checker.Fail { // the story of a weak run has them
		b.WriteString(section("Why promises are unproven", o.Missed))
	}
	if crashed != nil {
		fmt.Fprintf(&b, "%v\n\n", crashed)
	}
	_ = told.Write(&b) // a Builder never fails
	return printable(b.String())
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

func describePromise(j verify.Judgement, weak bool) string {
	state, details := "kept", ""
	if weak {
		state = "unproven"
	}
	if j.Waived != "" {
		state, details = "not promised", fmt.Sprintf("\n%s; violations seen: %d", j.Waived, j.Allowed)
	} else if j.Allowed > 0 {
		details = fmt.Sprintf("\na replica that lags may answer a fetch with nothing; seen: at least %d", j.Allowed)
	}
	if j.Broken > 0 {
		state, details = "BROKEN", fmt.Sprintf("\nviolations: %d; usual cause: %s", j.Broken, j.Cause)+strings.Replace(details, "\n", "\npartly not promised: ", 1)
	}
	return fmt.Sprintf("%-13s %-13s %s%s", j.Name, state, j.Says, details)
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

// section lists the first items under a heading. It returns "" if there are none.
func section[T string | faults.Strike](heading string, items []T) string {
	const most = 12
	if len(items) == 0 {
		return ""
	}
	text := heading + ":\n"
	for _, one := range items[:min(len(items), most)] {
		text += item(fmt.Sprint(one))
	}
	if len(items) > most {
		text += item(fmt.Sprintf("and %d more, which --json lists", len(items)-most))
	}
	return text + "\n"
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
