package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/plan"
)

func newScenarios() *cobra.Command {
	return &cobra.Command{
		Use:   "scenarios",
		Short: "List the scenarios, which aim a run's faults at one situation",
		Long: `List the scenarios that 'run --scenario' takes. A scenario aims the faults of a run at one
situation that random faults seldom reach, such as a leader that loses power again after each start.`,
		Example: `  reprise-sim scenarios
  reprise-sim run --scenario crash-loop --seeds 1..5`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, s := range plan.Scenarios() {
				fmt.Fprintf(cmd.OutOrStdout(), "%-24s %s\n", s.Name, s.Says)
			}
			return nil
		},
	}
}
