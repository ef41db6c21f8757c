package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/planfile"
)

func newPlan() *cobra.Command {
	var of chosen
	var full bool
	cmd := &cobra.Command{
		Use:   "plan {--seed N | FILE}",
		Short: "Print a plan to edit, or validate a plan file",
		Long: `Print a plan that you can edit and then run with 'run --plan'. A plan describes a run: the cluster,
what the clients do, and which faults happen when. docs/reference/plan-fields.md lists every field.

With --seed, you get a short plan in YAML, with the seed's cluster and workload and some of its
faults. Add --full to get the whole plan as JSON, which repeats the seed's run exactly.

With FILE, plan validates that file, and prints it as JSON with all defaults filled in.`,
		Example: `  reprise-sim plan --seed 7 > plan.yaml
  reprise-sim run --plan plan.yaml --seeds 1..20
  reprise-sim plan --seed 7 --full > seed-7.plan.json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := of.planOrFile(args, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if full || len(args) > 0 {
				_, err = cmd.OutOrStdout().Write(plan.Encode(p))
				return err
			}
			text, err := starter(p)
			if err == nil {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), starterHeading+"%s", p.Seed, text)
			}
			return err
		},
	}
	of.addPlanFlags(cmd, "print a plan of this seed")
	cmd.Flags().BoolVar(&full, "full", false, "print every setting, fault and operation, as JSON")
	return cmd
}

const starterHeading = `# A part of the plan of seed %d; --full prints all of it. docs/reference/plan-fields.md lists the fields.
# Run it: reprise-sim run --plan FILE --seeds 1..20
`

// starter returns a sketch of a plan in which every fault fires. It runs the sketch to find out.
func starter(p *plan.Plan) (string, error) {
	for {
		text := planfile.Sketch(p)
		file, err := planfile.Read(strings.NewReader(text))
		if err != nil {
			return "", err
		}
		p = file.Plan(file.Seed)
		missed := sim.Run(p, sim.Options{}).Missed
		if len(missed) == 0 {
			return text, nil
		}
		p.Faults = slices.DeleteFunc(p.Faults, func(f plan.Fault) bool { return slices.Contains(missed, f.Number) })
	}
}
