package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/reprise-sim/internal/trial"
)

// seriesFlags is what exec and verify share: both run a series of seeds in real time, and report on it.
type seriesFlags struct {
	seed  uint64
	json  bool
	junit string
}

// register adds the last flags of a command, and groups all under the headings of its help text.
func (f *seriesFlags) register(cmd *cobra.Command, headings map[string][]string) {
	flags := cmd.Flags()
	flags.Uint64Var(&f.seed, "seed", 0, "run this seed")
	flags.BoolVar(&f.json, "json", false, "print one JSON object per seed, and send the text to standard error")
	flags.StringVar(&f.junit, "junit", "", "write a JUnit XML report to this `file`")
	cmd.MarkFlagsMutuallyExclusive("seed", "seeds")
	for heading, names := range headings {
		group := pflag.NewFlagSet(heading, pflag.ContinueOnError)
		for _, name := range names {
			group.AddFlag(flags.Lookup(name))
		}
		cli.AddFlags(cmd, heading, group)
	}
}

// report calls run, writes its summary, and returns the command's result.
func (f *seriesFlags) report(cmd *cobra.Command, run func(*console) *trial.Summary) error {
	junit, err := f.createJUnit()
	if err != nil {
		return fmt.Errorf("--junit: %w", err)
	}
	c := &console{text: cmd.OutOrStdout(), json: io.Discard, line: newLiveLine(cmd.ErrOrStderr())}
	if f.json {
		c.text, c.json = cmd.ErrOrStderr(), cmd.OutOrStdout()
	}
	summary := run(c)
	c.Print(printable(summary.String()))
	// The error of a closed output comes second, because it would end the program without a message.
	if err = cmp.Or(summary.Err, c.err); junit != nil {
		err = errors.Join(err, summary.WriteJUnit(junit), junit.Close())
	}
	if err == nil && summary.Failed() {
		return cli.ErrSilent
	}
	return err
}

func (f *seriesFlags) chosenSeeds(cmd *cobra.Command, seeds string) (first, last uint64, err error) {
	if first, last = f.seed, f.seed; !cmd.Flags().Changed("seed") {
		first, last, err = parseSeeds(seeds)
	}
	if err == nil && (first == 0 || last-first >= trial.MaxSeeds) {
		err = cli.Usagef("the seeds of %s begin at 1, and one command runs at most %d", cmd.Name(), trial.MaxSeeds)
	}
	return first, last, err
}

// createJUnit creates the file before the seeds run, so that a wrong path costs no time. It returns nil if
// none is asked for.
func (f *seriesFlags) createJUnit() (*os.File, error) {
	if f.junit == "" {
		return nil, nil
	}
	if err := os.MkdirAll(filepath.Dir(f.junit), 0o777); err != nil {
		return nil, err
	}
	return os.Create(f.junit)
}

// console implements trial.Console.
type console struct {
	text, json io.Writer
	line       *liveLine
	// err is the first error of a write.
	err error
}

// Print writes text in place of the progress line.
func (c *console) Print(text string) {
	c.line.clear()
	if _, err := io.WriteString(c.text, text); c.err == nil {
		c.err = err
	}
}

// Record writes the JSON line of a seed.
func (c *console) Record(o *trial.Outcome) { recordJSON(c, o) }

func recordJSON[O trial.Outcome | verifyOutcome](c *console, o *O) {
	c.line.clear()
	encoder := json.NewEncoder(c.json)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(o); c.err == nil {
		c.err = err
	}
}

// Progress updates the progress line.
func (c *console) Progress(text string) {
	if c.line.live {
		text = fmt.Sprintf("%.79s", text) // a terminal cannot clear a line that has wrapped
	}
	c.line.show(func() string { return text })
}
