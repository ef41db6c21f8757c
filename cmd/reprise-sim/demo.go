package main

import (
	"bytes"
	_ "embed" // the recorded run
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/saved"
)

// demoRun is the shrunk run of a broker with a planted bug. 'make record-demo' records it again.
//
//go:embed demo.run.gz
var demoRun []byte

const demoIntroduction = `This failure was recorded from a broker with a planted bug, which this build does not have.
The simulator found it by injecting faults, and shrank the run to what the failure needs.
In its story, n1 is a node, c1 a client, c1.N a record of that client, and log/0 a partition.
`

// demoConclusion takes the name of the written file.
const demoConclusion = `
The planted bug: a node acknowledges records before it has synced them to its disk.

written:                 %s
test this build:         reprise-sim run --seeds 1..20
hunt another bug live:   make demo, in a clone of the repository
`

func newDemo() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Show what a failure looks like, with a recorded run of a broker that had a bug",
		Long: `Show what a failure looks like. demo prints the story of a failed run, which is the few events that
led to the failure, and writes a page of the run for your browser.

The run was recorded from a broker into which a bug had been put on purpose. So it says nothing
about this build, and the exit code is 0.`,
		Example: `  reprise-sim demo
  reprise-sim demo --out demo.run.gz && reprise-sim trace demo.run.gz`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return showDemo(cmd.OutOrStdout(), out) },
	}
	cmd.Flags().StringVar(&out, "out", "reprise-demo.html", "write the page (*.html), the run (*.run.gz) or the clients' history (*.jsonl) to this `file`")
	return cmd
}

// showDemo prints the story of the recorded run, and writes the file of --out.
func showDemo(w io.Writer, out string) error {
	if err := checkOut(out, accountExtensions...); err != nil {
		return err
	}
	p, r, err := saved.Read(bytes.NewReader(demoRun))
	if err != nil {
		return err
	}
	a := newAccount(p, r)
	a.facts = []string{"recorded with a planted bug"}
	fmt.Fprint(w, demoIntroduction+"\n")
	if err := a.story().Write(w); err != nil {
		return err
	}
	if err := a.page(out); err != nil {
		return fmt.Errorf("%w; --out chooses another file", err)
	}
	_, err = fmt.Fprintf(w, demoConclusion, out)
	return err
}
