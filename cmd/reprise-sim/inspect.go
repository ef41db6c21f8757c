package main

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/page"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/saved"
	"github.com/reprise-mq/reprise/sim/story"
)

// judging holds the flags for judging a recorded history.
type judging struct {
	retention bool
	// keepsNames: the history is written again, so check must not quote its names.
	keepsNames bool
}

// addJudgingFlags gives a command the flags for judging a history.
func (j *judging) addJudgingFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&j.retention, "retention", false,
		"for a history: assume that retention may delete old records, even if the history does not say so")
}

func (j *judging) options() checker.Options {
	return checker.Options{Thresholds: checker.Recorded(), Retention: j.retention, Each: inPairs}
}

// givenHistory reads a history from a file, or from standard input if its name is "-".
func givenHistory(cmd *cobra.Command, name string) (*histories.History, error) {
	if name == "-" {
		return historyFrom(cmd.InOrStdin(), "standard input", cmd.ErrOrStderr())
	}
	return readHistory(name, cmd.ErrOrStderr())
}

func readHistory(name string, notes io.Writer) (*histories.History, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return historyFrom(f, name, notes)
}

// historyFrom reads a history from a stream, and writes a warning about unknown fields to notes.
// name identifies the stream in errors and in that warning.
func historyFrom(from io.Reader, name string, notes io.Writer) (*histories.History, error) {
	h, err := histories.ReadWith(from, inPairs)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	tellUnknown(notes, name, h.Unknown)
	return h, nil
}

func newInspect() *cobra.Command {
	var of chosen
	var how judging
	var out string
	var text, all bool
	cmd := &cobra.Command{
		Use:   "inspect [FILE]",
		Short: "Explain a run, as text or as a page for your browser",
		Long: `Explain a run. For a failed run, inspect prints the story: what went wrong, and the few events that
led there. For a run that passes, it prints how much was tested. docs/guides/stories.md shows how
to read a story.

Name the run by --seed or by FILE. FILE is a plan, a saved run (*.run.gz), any of the files that
'run --save' has written for a seed, or a history in JSON Lines. A history lists the requests of
all clients and their answers, and may come from a real cluster.

--out writes a file, whose name chooses the content:

  *.html                a page with the story, every message as an arrow between clients and nodes,
                        and the log and state of each replica at each moment; it needs no network
  *.run.gz              the whole run, which 'inspect' and 'trace' can show even after the code has changed
  *.jsonl, *.jsonl.gz   the history, for 'check'; this also works for a run that passes`,
		Example: `  # A run that passes.
  reprise-sim inspect --seed 7 --workload group --all

  # A run that fails, because its disks lie about fsync.
  reprise-sim inspect --lying-disks --seed 1
  reprise-sim inspect --lying-disks --seed 1 --out report.html`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkOut(out, accountExtensions...); err != nil {
				return err
			}
			how.keepsNames = strings.Contains(out, ".jsonl")
			a, err := runOrRead(args, &of, &how, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if out != "" {
				if err := a.page(out); err != nil {
					return err
				}
				fmt.Fprintf(cmd.ErrOrStderr(), "written: %s\n", out)
			}
			switch {
			case out != "" && !text && !all:
				return nil
			case all:
				return a.write(cmd.OutOrStdout())
			}
			return a.story().Write(cmd.OutOrStdout())
		},
	}
	of.addPlanFlags(cmd, "run this seed and explain it")
	how.addJudgingFlags(cmd)
	flags := cmd.Flags()
	flags.StringVar(&out, "out", "", "write the page (*.html), the run (*.run.gz) or the history (*.jsonl) to this `file`")
	flags.BoolVar(&text, "text", false, "print the story even with --out")
	flags.BoolVar(&all, "all", false, "instead of the story, print every fault and change of leader, all that happened to the failure's record, and what clients saw")
	flags.BoolVar(&of.BlackBox, "black-box", false, "base the verdict of a seed or plan only on what clients saw, as in 'run'")
	return cmd
}

// account holds what inspect shows: a simulated run, or only a recorded history and its verdict.
type account struct {
	plan    *plan.Plan  // nil for a recorded history
	result  *sim.Result // likewise
	history *histories.History
	report  checker.Report
	// commands are the command lines that are suggested to the user if the run has failed.
	commands []story.Command
	// facts are added to those of the story.
	facts []string
}

// accountExtensions are the kinds of files that account.page writes.
var accountExtensions = []string{".html", ".htm", saved.Suffix, ".jsonl", ".jsonl.gz"}

func newAccount(p *plan.Plan, r *sim.Result) *account {
	return &account{plan: p, result: r, history: r.History, report: r.Report}
}

// runOrRead runs the chosen plan, or reads the given file.
func runOrRead(args []string, of *chosen, how *judging, notes io.Writer) (*account, error) {
	a, err := of.recordedRun(args, notes)
	if err == nil {
		a.commands = append(of.commands(args), a.commands...)
		return a, nil
	}
	if len(args) == 0 {
		return nil, err
	}
	h, other := readHistory(args[0], notes)
	switch {
	case other == nil:
		return &account{history: h, report: how.check(h)}, nil
	case strings.HasSuffix(args[0], ".jsonl"):
		return nil, other
	case errors.Is(err, os.ErrNotExist), errors.Is(err, saved.ErrRun), strings.HasSuffix(args[0], ".yaml"), strings.HasSuffix(args[0], ".yml"):
		return nil, err
	}
	return nil, fmt.Errorf("%s is neither a plan nor a history: %w; and %w", args[0], err, other)
}

// story tells what led to the verdict.
func (a *account) story() *story.Story {
	if a.result == nil {
		return story.OfHistory(a.history, &a.report)
	}
	s := story.Tell(a.plan, a.result)
	s.Facts = append(s.Facts, a.facts...)
	if a.result.Verdict == checker.Fail {
		s.Commands = a.commands
	}
	return s
}

// write describes the run in plain words.
func (a *account) write(w io.Writer) error {
	var b strings.Builder
	if a.result != nil {
		fmt.Fprintf(&b, "seed %d: %s, trace %s\n", a.plan.Seed, a.result.Verdict, a.result.Trace)
		if caveat := story.Caveat(a.plan); caveat != "" {
			fmt.Fprintln(&b, caveat)
		}
		if v := a.result.Violation; v != nil {
			at := int64(v.At/env.Millisecond) - a.result.Counts.ReadyMillis
			fmt.Fprintf(&b, "%s at %d ms: %s\n", v.Name, at, v.Message)
			for _, symptom := range v.Symptoms() {
				fmt.Fprintf(&b, "also: %s\n", symptom)
			}
		}
		since := "the cluster was ready"
		if a.result.Counts.ReadyMillis == 0 {
			since = "the start"
		}
		fmt.Fprintf(&b, "\nWhat happened (milliseconds since %s):\n", since)
		for _, e := range a.result.Events {
			fmt.Fprintf(&b, "%10d  %-9s %s\n", e.At, e.Who, e.What)
		}
		a.biography(&b)
		b.WriteString("\nWhat the clients saw, with the verdict of the checker alone:\n")
	}
	if err := checker.Explain(&b, a.history, &a.report); err != nil {
		return err
	}
	text := b.String()
	if a.result != nil && a.result.Recording != nil {
		text = a.result.Recording.Renamer(a.history)(text)
	} else if a.result != nil {
		text = recording.RenameRecords(text)
	}
	_, err := io.WriteString(w, text)
	return err
}

// biography writes to b all client operations on the record that an oracle's violation is about, if
// there is such a record. checker.Explain does the same for the checker's anomalies.
func (a *account) biography(b *strings.Builder) {
	record := a.result.Concerned
	if record == nil {
		return
	}
	fmt.Fprintf(b, "\nThe life of value %d, acknowledged at offset %d of %v:\n", record.Value, record.Offset, record.Key)
	for _, line := range checker.Biography(a.history, record.Key, record.Offset, record.Value) {
		fmt.Fprintf(b, "    %s\n", line)
	}
}

// page writes the file for --out. The suffix chooses the content: the history for .jsonl and
// .jsonl.gz, the saved run for .run.gz, and otherwise an HTML page.
func (a *account) page(name string) error {
	if hasExtension(name, ".jsonl") {
		return writeFile(name, a.history.Write)
	}
	if hasExtension(name, ".jsonl.gz") {
		return writeFile(name, func(w io.Writer) error {
			packed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
			return errors.Join(a.history.Write(packed), packed.Close())
		})
	}
	if hasExtension(name, saved.Suffix) {
		if a.result == nil {
			return cli.Usagef("--out %s: a history has no run to save; a page has another name, such as report.html", name)
		}
		return writeFile(name, func(w io.Writer) error { return saved.Write(w, a.plan, a.result) })
	}
	p := page.Page{Story: a.story(), Plan: a.plan, History: a.history, Report: &a.report}
	if a.result != nil {
		p.Recording = a.result.Recording
	}
	return writeFile(name, func(w io.Writer) error { return page.Write(w, p) })
}

// checkOut refuses a file name for --out that has none of the extensions that the command writes. A
// name without any extension, such as /dev/stdout, promises no format and gets the first.
func checkOut(name string, extensions ...string) error {
	if filepath.Ext(name) == "" || slices.ContainsFunc(extensions, func(e string) bool { return hasExtension(name, e) }) {
		return nil
	}
	return cli.Usagef("--out %s: this command writes no %s file; end the name in %s", name, filepath.Ext(name), strings.Join(extensions, " or "))
}

func hasExtension(name, extension string) bool {
	return strings.HasSuffix(strings.ToLower(name), extension)
}

// writeFile writes a file, and returns an error if any step fails.
func writeFile(name string, write func(io.Writer) error) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	err = errors.Join(write(f), f.Close())
	if err != nil {
		_ = os.Remove(name) // a partial file is useless
	}
	return err
}
