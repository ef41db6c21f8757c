package main

import (
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/story"
)

func newCheck() *cobra.Command {
	var how judging
	var all bool
	cmd := &cobra.Command{
		Use:   "check FILE...",
		Short: "Check a recorded history of clients for broken guarantees",
		Long: `Check a history for lost, duplicated or reordered records and other broken guarantees. A history
lists the requests of all clients and their answers. It may come from the simulator, or from a real
Kafka or Reprise cluster.

FILE is a history, or - for standard input, and may be compressed with gzip or zstd. Its format is
the EDN of Jepsen's kafka workload, or JSON Lines with one event on each line. Each operation has
two events. The first has the kind invoke. The second has the kind ok with the answer, fail if the
operation certainly had no effect, or info if the client does not know:

` + historyExample + `
Every record needs a unique value, because the check tells records apart by their values. The Go
documentation of the package histories describes all operations.

A history without a broken guarantee gets one of these verdicts:

  pass      records were acknowledged, and each of them was read, by a final read or by any client
  weak      it proves too little: no promise was tested, or an acknowledged record was never read,
            or a share group never got it
  unknown   a check reached its search limit before it had a result

The report ends with the promises, such as durable and unique. It counts the occasions on which each
could have been broken, and calls a promise without any "untested".

The exit code is 0 only if all FILEs pass.`,
		Example: `  # The demo's history has a lost record.
  reprise-sim demo --out history.jsonl
  reprise-sim check history.jsonl
  gzip < history.jsonl | reprise-sim check --all -`,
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
				if summary := story.OfHistory(h, &report).Summary(); summary != "" {
					fmt.Fprintf(cmd.OutOrStdout(), "\n%s", strings.TrimSuffix(summary, "\n"))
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
	cmd.Flags().BoolVar(&all, "all", false, "print all findings in full, instead of at most two screens")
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
	if !j.keepsNames {
		quoteNames(h)
	}
	return checker.Check(h, nil, j.options())
}

// quoteNames quotes the names in a history that could add a line to a report. That changes no verdict, because
// equal names stay equal, and others stay different.
func quoteNames(h *histories.History) {
	quote := func(names ...*string) {
		for _, name := range names {
			*name = cli.Printable(*name)
		}
	}
	for _, e := range h.Events {
		if note := e.Note; note != nil {
			quote(&note.Name, &note.Target, &note.Topic, &note.Group)
		}
		if answer := e.Answer; answer != nil && answer.Registry != nil {
			quote(&answer.Registry.Level)
		}
		call := e.Call
		if call == nil {
			continue
		}
		quote(&call.Topic, &call.Group)
		for i := range call.Offsets {
			quote(&call.Offsets[i].Topic)
		}
		if call.Registry != nil {
			quote(&call.Registry.Subject, &call.Registry.Level)
		}
	}
}
