package main

import (
	"fmt"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/histories"
)

func newCheck() *cobra.Command {
	var how judging
	var all bool
	cmd := &cobra.Command{
		Use:   "check FILE...",
		Short: "Judge recorded histories again",
		Long: `Judge recorded histories again, from what the clients saw alone.

FILE is a history, or - for standard input. gzip or zstd may have compressed it. It is in EDN, as
the kafka workload of Jepsen has it, or in JSON Lines, with one event a line. A client invokes
an operation and completes it: ok with the answer, fail if it did not happen, or info if nobody
knows:

` + historyExample + `
The documentation of package histories has all operations. Every record needs a value of its own.

A history in which nothing is wrong passes if something was acknowledged in it and all
that was has been read, by a final read or by anybody; otherwise it proves too little and
is weak. Where a judge ran out of its budget it is unknown. The exit code is 0 only if all
FILEs pass.`,
		Example: `  reprise-sim check failures/seed-7.history.jsonl
  zcat history.jsonl.gz | reprise-sim check -`,
		Args: files(1 << 20),
		RunE: func(cmd *cobra.Command, names []string) error {
			explain := checker.Explain
			if all {
				explain = checker.ExplainAll
			}
			failed := false
			for _, name := range names {
				h, err := givenHistory(cmd, name)
				if err != nil {
					fmt.Fprintf(cmd.ErrOrStderr(), "%s: %v\n", cmd.Root().Name(), err)
					failed = true
					continue
				}
				report := how.check(h)
				fmt.Fprintf(cmd.OutOrStdout(), "%s\n", name)
				if err := explain(cmd.OutOrStdout(), h, &report); err != nil {
					return err
				}
				failed = failed || report.Verdict != checker.Pass
			}
			if failed {
				return cli.ErrSilent
			}
			return nil
		},
	}
	how.addJudgingFlags(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "print all that was found, however long it is")
	return cmd
}

// historyExample is a history that passes.
const historyExample = `  {"index":0,"time":1000,"process":0,"kind":"invoke","op":"produce","topic":"t","partition":0,"values":[17,18],"acks":"all"}
  {"index":1,"time":2500,"process":0,"kind":"ok","op":"produce","offset":0,"log_start":0}
  {"index":2,"time":3000,"process":1,"kind":"invoke","op":"fetch","topic":"t","partition":0,"offset":0}
  {"index":3,"time":3900,"process":1,"kind":"ok","op":"fetch","records":[[0,17],[1,18]],"high_watermark":2,"log_start":0}
`

// check runs the checker on a history. It lowers GOGC meanwhile to limit peak memory, because a
// long history makes the heap large, and the checker produces much garbage.
func (j *judging) check(h *histories.History) checker.Report {
	const percent = 25
	defer debug.SetGCPercent(debug.SetGCPercent(percent))
	return checker.Check(h, nil, j.options())
}
