package main

import (
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/histories"
)

// formats are the formats of histories, by the endings of their files.
var formats = map[string]func(*histories.History, io.Writer) error{
	"edn":   (*histories.History).WriteEDN,
	"jsonl": (*histories.History).Write,
}

func newConvert() *cobra.Command {
	var format string
	cmd := &cobra.Command{
		Use:   "convert IN OUT",
		Short: "Write a recorded history as JSON Lines, or as EDN for Jepsen",
		Long: `Write a recorded history in another format: JSON Lines, or EDN as the kafka workload of
Jepsen has it. IN may have either. OUT becomes EDN if its name ends in .edn, and
otherwise JSON Lines. - is the standard input or output.

'check' and 'inspect' read both formats. What they say of a history from Jepsen has the
file's own offsets and values, and the numbers of operations that 'convert' writes.

Jepsen knows no deletions, so a record that was deleted unread is written as :info. It
cannot judge what the workloads retention, group and transactions add: deletions, consumer
groups, and whether a transaction counts as a whole. It takes a read_uncommitted fetch of
an aborted record for G1a. It knows no compaction either: it cannot tell whether the last
record of a key stayed, and reports a reader that passes removed records as a skip.`,
		Example: `  reprise-sim convert store/latest/history.edn history.jsonl
  reprise-sim convert --to edn failures/seed-7.history.jsonl - | head`,
		Args: cli.Arguments(2, 2, "IN and OUT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if format == "" {
				format = "jsonl"
				if strings.EqualFold(filepath.Ext(args[1]), ".edn") {
					format = "edn"
				}
			}
			write := formats[format]
			if write == nil {
				return cli.Usagef("--to is %q and should be edn or jsonl", format)
			}
			h, err := givenHistory(cmd, args[0])
			if err != nil {
				return err
			}
			if args[1] == "-" {
				return write(h, cmd.OutOrStdout())
			}
			return writeFile(args[1], func(to io.Writer) error { return write(h, to) })
		},
	}
	cmd.Flags().StringVar(&format, "to", "", "the `format` of OUT: edn or jsonl")
	return cmd
}
