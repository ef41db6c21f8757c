package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/histories/textfile"
)

func newMerge() *cobra.Command {
	var asJSON, faultCounts bool
	cmd := &cobra.Command{
		Use:   "merge FILE...",
		Short: "Join the results of several 'run --json', and print one summary",
		Long: `Join the results of seeds that ran separately, for example on several machines, and print the summary
that a single run of all those seeds would print. Each FILE is the output of 'run --json', or the log
of a campaign.

A seed that is in several files counts once. If its trace hashes differ between the files, merge
fails, because one seed must always give the same run.`,
		Example: `  reprise-sim run --seeds 1..20 --shard 0/2 --json > 0.jsonl
  reprise-sim run --seeds 1..20 --shard 1/2 --json > 1.jsonl
  reprise-sim merge 0.jsonl 1.jsonl`,
		Args: files(maxShards),
		RunE: func(cmd *cobra.Command, names []string) error {
			m := &merged{bySeed: make(map[uint64]*outcome)}
			for _, name := range names {
				if err := m.read(name); err != nil {
					return err
				}
			}
			if asJSON {
				return m.writeJSON(cmd.OutOrStdout())
			}
			return m.write(cmd.OutOrStdout(), faultCounts)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the JSON lines of all files, sorted by seed, instead of the summary")
	cmd.Flags().BoolVar(&faultCounts, "fault-counts", false, faultCountsUsage)
	return cmd
}

// merged holds outcomes from several files, by seed.
type merged struct {
	bySeed map[uint64]*outcome
}

func (m *merged) read(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	for lines := json.NewDecoder(textfile.NewReader(f)); ; {
		o := &outcome{}
		err := lines.Decode(o)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("%s: %w; 'run --json' prints what can be merged", name, err)
		case o.Verdict == "":
			return fmt.Errorf("%s: a line without a verdict; 'run --json' prints what can be merged", name)
		}
		m.add(o)
	}
}

// add adds an outcome. A seed that is in several files fails if it failed in any of them, or if its
// traces differ.
func (m *merged) add(o *outcome) {
	before := m.bySeed[o.Seed]
	switch {
	case before == nil:
		m.bySeed[o.Seed] = o
	case before.Trace != o.Trace && !slices.Contains(before.Anomalies, nondeterminism):
		before.Verdict = checker.Fail
		before.Anomalies = append([]string{nondeterminism}, before.Anomalies...)
		before.Witness = fmt.Sprintf("trace %s in one file, %s in another: of one program, or of two?", before.Trace, o.Trace)
	case before.Verdict != checker.Fail && o.Verdict == checker.Fail:
		// Keep the failure. The earlier run may have missed it by using --black-box, which judges
		// only what clients saw.
		m.bySeed[o.Seed] = o
	}
}

// write describes the seeds that did not pass, and prints a summary.
func (m *merged) write(w io.Writer, faultCounts bool) error {
	t := newTally()
	for _, seed := range slices.Sorted(maps.Keys(m.bySeed)) {
		o := m.bySeed[seed]
		t.add(o)
		t.took += time.Duration(o.WallMs) * time.Millisecond
		if o.Verdict != checker.Pass {
			fmt.Fprint(w, o.describe(commandToRepeat(o.task())))
		}
	}
	fmt.Fprint(w, t.summary(faultCounts))
	if t.failed() {
		return cli.ErrSilent
	}
	return t.checkLate()
}

func (m *merged) writeJSON(w io.Writer) error {
	lines := json.NewEncoder(w)
	for _, seed := range slices.Sorted(maps.Keys(m.bySeed)) {
		if err := lines.Encode(m.bySeed[seed]); err != nil {
			return err
		}
	}
	return nil
}
