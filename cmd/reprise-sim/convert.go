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
		Short: "Convert a history between JSON Lines and Jepsen's EDN",
		Long: `Convert a history, the list of all clients' requests and answers, between JSON Lines and the EDN of
Jepsen's kafka workload. IN may have either format. OUT is written as EDN if its name ends in .edn,
and otherwise as JSON Lines. Give - for standard input or output.

'check' and 'inspect' read both formats without a conversion. For a history from Jepsen, they report
the file's own offsets and values, but number the operations as 'convert' does.

Jepsen's checker knows less than 'check', so take care when you give it a converted history:

  - It knows no deletions. A record that was deleted before anybody read it is written as :info.
  - It cannot check what the workloads retention, group and transactions add: deletions, consumer
    groups, and whether a transaction is atomic.
  - It reports a read_uncommitted fetch of an aborted record as G1a (an aborted read).
  - It knows no compaction. It cannot tell whether the last record of a key was kept, and it reports
    a skip when a reader passes records that compaction has removed.`,
		Example: `  reprise-sim demo --out history.jsonl
  reprise-sim convert history.jsonl history.edn
  reprise-sim convert --to jsonl history.edn -`,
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
	cmd.Flags().StringVar(&format, "to", "", "write OUT in this `format`, edn or jsonl, whatever its name")
	return cmd
}
