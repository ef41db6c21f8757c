package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// maxMinutes bounds --minutes: about two years.
const maxMinutes = 1_000_000

// campaign holds the flags of the command "reprise-sim campaign".
type campaign struct {
	runFlags
	minutes int
}

func newCampaign() *cobra.Command {
	c := &campaign{}
	cmd := &cobra.Command{
		Use:   "campaign",
		Short: "Search for bugs with new seeds for a given time, or with a range that you can resume",
		Long: `Search for bugs with many seeds. Without --seeds, the first seed is taken from the clock, so each
campaign tries new seeds until --minutes are over.

A campaign varies the plans more than 'run' does. Of every 20 seeds, 16 run their standard plan,
3 run a scenario at full length, and 1 runs as with 'run --unrestricted'. For each failure, the
campaign prints the 'run' command that repeats, shrinks and explains it.

With both --seeds and --save, the campaign logs the result of each seed in the folder. You can then
stop it at any time: the same command continues with the remaining seeds, and its summary covers
the whole range. Another build of reprise-sim starts the range again. To repeat one seed, delete its
line from the log. To use several machines, give each its own range, and join their logs with
'reprise-sim merge'.`,
		Example: `  reprise-sim campaign --minutes 10 --save out/campaign
  reprise-sim campaign --seeds 1..10000 --save out/campaign`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return c.run(cmd) },
	}
	flags := cmd.Flags()
	flags.IntVar(&c.minutes, "minutes", 10, "start no new seed after this many minutes; with --seeds, there is no time limit unless you give this flag")
	flags.StringVar(&c.seeds, "seeds", "", "run the seeds `A..B`, both included")
	flags.IntVar(&c.jobs, "jobs", runtime.NumCPU(), "number of simulations to run at the same time")
	flags.StringVar(&c.save, "save", "", "for each failed seed, save its plan, its clients' history and a text report in this `folder`")
	flags.BoolVar(&c.faultCounts, "fault-counts", false, faultCountsUsage)
	flags.BoolVar(&c.json, "json", false, "print one JSON object per seed instead of text")
	return cmd
}

func (c *campaign) run(cmd *cobra.Command) error {
	if c.minutes < 1 || c.minutes > maxMinutes || c.jobs < 1 {
		return cli.Usagef("--minutes %d, --jobs %d: each is at least 1, and the minutes at most %d", c.minutes, c.jobs, maxMinutes)
	}
	ctx, stop := context.WithCancel(cmd.Context())
	defer stop()
	b := newBoard(cmd.OutOrStdout(), cmd.ErrOrStderr(), &c.runFlags)
	if c.seeds == "" {
		return b.play(ctx, c.tasks(ctx, uint64(time.Now().UnixMilli())*1000, math.MaxUint64, nil), false)
	}
	first, last, err := parseSeeds(c.seeds)
	if err != nil {
		return err
	}
	if b.of = fmt.Sprintf(" of %d", last-first+1); !cmd.Flags().Changed("minutes") {
		c.minutes = maxMinutes
	}
	var logErr error
	done := make(map[uint64]bool)
	if c.save != "" {
		log, err := openOutcomeLog(c.save, first, last, func(o *outcome) {
			if !done[o.Seed] {
				done[o.Seed] = true
				b.tally.began = b.tally.began.Add(-time.Duration(o.WallMs) * time.Millisecond / time.Duration(c.jobs))
				b.show(o.task(), o, false)
			}
		})
		if err != nil {
			return err
		}
		defer log.close()
		b.keep = func(o *outcome) {
			if logErr = errors.Join(logErr, log.add(o)); logErr != nil {
				stop()
			}
		}
	}
	switch err := b.play(ctx, c.tasks(ctx, first, last, done), false); {
	case logErr != nil:
		return logErr
	case err == nil && uint64(b.tally.seeds) <= last-first:
		return fmt.Errorf("the time was over after %d%s seeds", b.tally.seeds, b.of)
	default:
		return err
	}
}

// tasks supplies the seeds of a range that are not done, until the time is over.
func (c *campaign) tasks(ctx context.Context, first, last uint64, done map[uint64]bool) chan task {
	tasks, end := make(chan task), time.Now().Add(time.Duration(c.minutes)*time.Minute)
	go func() {
		defer close(tasks)
		for i := uint64(0); i <= last-first && time.Now().Before(end); i++ {
			if done[first+i] {
				continue
			}
			select {
			case tasks <- vary(c.task(first + i)):
			case <-ctx.Done():
				return
			}
		}
	}()
	return tasks
}

// vary gives every fifth seed another plan than the standard one. The choice depends on the seed alone, so
// it does not matter how a range is split.
func vary(t task) task {
	switch names := scenarioNames(); {
	case t.Seed%20 == 0:
		t.Unrestricted = true
	case t.Seed%5 == 0:
		t.Scenario = names[(t.Seed/5-t.Seed/20)%uint64(len(names))]
	}
	return t
}
