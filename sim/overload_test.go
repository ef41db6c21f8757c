package sim

import (
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/internal/overload"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// copyUnderOverload returns a plan in which a node returns under load, and has to copy logs.
func copyUnderOverload() *plan.Plan {
	p := plan.New(1)
	p.Operations, p.Config.MemoryBytes, p.Config.SegmentBytes = nil, 256<<10, 16<<10
	p.Overload = plan.Overload{
		LinkRate: 256 << 10, DiskRate: 16 << 20, Producers: 2, Partitions: 12, RecordBytes: 8 << 10, Factor: 3, Length: 5_000, Window: 24, Trims: true,
	}
	p.Faults = []plan.Fault{{Kind: plan.Kill, At: 500, Length: 2_500, Target: plan.Target{Node: 3}}}
	p.Safety = p.Overload.Length + p.DrainTime() + 1
	return p
}

func TestCopyUnderOverload(t *testing.T) {
	p := copyUnderOverload()
	// Each node that joins installs a snapshot of meta.
	if r := Run(p, Options{}); r.Verdict != checker.Pass || r.Counts.Marks[testbed.Installed] < p.Nodes {
		t.Errorf("%s, %+v; %d snapshots", r.Verdict, r.Violation, r.Counts.Marks[testbed.Installed])
	}
}

// Bad settings make the same plan fail. Planted bugs test the judge of elections.
func TestJudgesOfOverload(t *testing.T) {
	for want, spoil := range map[oracle.Name]func(*plan.Plan){
		overload.LowGoodput:      func(p *plan.Plan) { p.Overload.Window, p.Config.Network.Latency = 1, 40_000_000 },
		overload.OverBudget:      func(p *plan.Plan) { p.Config.MemoryBytes = p.Overload.RecordBytes - 1 },
		overload.StillOverloaded: func(p *plan.Plan) { p.Config.CopyRate = 1 << 10 },
		overload.Starved: func(p *plan.Plan) {
			p.Faults = []plan.Fault{{Kind: plan.Kill, Length: 6_000, Target: plan.Target{Node: 2}}, {Kind: plan.Kill, Length: 6_000, Target: plan.Target{Node: 3}}}
			p.Overload.Length = 7_000
		},
	} {
		p := copyUnderOverload()
		spoil(p)
		if v := Run(p, Options{}).Violation; v == nil || v.Name != want {
			t.Errorf("%+v, want %s", v, want)
		}
	}
}
