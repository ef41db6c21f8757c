package sim_test

import (
	"fmt"

	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
)

// Two nodes lose power while clients write and read. A second run of the plan repeats every event.
func ExampleRun() {
	p := plan.New(7)
	p.Faults = []plan.Fault{
		{Number: 1, Kind: plan.Crash, At: 2000, Length: 3000, Target: plan.Target{Node: 1}},
		{Number: 2, Kind: plan.Crash, At: 4000, Length: 3000, Target: plan.Target{Node: 2}},
	}
	result := sim.Run(p, sim.Options{})
	fmt.Println(result.Verdict)
	for _, finding := range result.Findings() {
		fmt.Println(finding.Name, finding.Message)
	}
	fmt.Println("same trace:", sim.Run(p, sim.Options{}).Trace == result.Trace)
	// Output:
	// pass
	// same trace: true
}
