package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/workloads"
)

// shares is the list from which Generate picks a kind of workload at random. Repeating a kind makes
// it more likely. "" is the standard workload.
var shares = []string{
	"", "", "", "", "", "", workloads.Retention, workloads.Retention, workloads.Group,
	workloads.Membership, workloads.Membership, workloads.Mixed,
}

// New makes a plan to which a program adds its own faults: three nodes, and 15 s of the standard
// workload. The seed draws the operations and the settings of the machines.
func New(seed uint64) *Plan {
	g := newGenerator(seed)
	g.setLength(15_000)
	g.drawConfig()
	g.plan.Nodes, g.plan.Small = 3, true
	g.finish(workloads.Generate(seed, g.plan.Workload))
	return g.plan
}

// Workloads returns the names that GenerateWorkload takes.
func Workloads() []string { return append([]string{"log", "idle", "direct"}, workloads.Kinds...) }

// GenerateWorkload makes a plan like Generate, but with the given kind of workload; see Workloads.
// Except with transactions or compaction, it has FullLength.
func GenerateWorkload(kind string, seed uint64) (*Plan, error) {
	g := newGenerator(seed)
	switch kind {
	case "idle":
		return g.standard(idle), nil
	case "direct":
		return g.standard(direct), nil
	case workloads.Transactions:
		return g.standard(transactions), nil
	case workloads.Compaction:
		return g.standard(compaction), nil
	}
	if !slices.Contains(Workloads(), kind) {
		return nil, fmt.Errorf("there is no workload %q; there are %s", kind, strings.Join(Workloads(), ", "))
	}
	return g.standard(ordinary(strings.TrimPrefix(kind, "log"))), nil
}

// setWorkload sets the kind of the workload.
func (g *generator) setWorkload(kind string) {
	w := &g.plan.Workload
	w.Kind = kind
	if kind == workloads.Mixed {
		w.Ops = w.Ops * 2 / 3 // retention, consumers and replica moves add enough load
	}
	if w.Retains() {
		g.setRetention()
	}
	if w.Grouped() {
		g.addGroup()
	}
}

// workload is what the clients of a plan do.
type workload struct {
	// begin adds the clients. tune, if set, overrides drawn settings.
	begin, tune func(*generator)
}

var (
	transactions = workload{(*generator).transactions, (*generator).tuneTransactions}
	compaction   = workload{(*generator).compaction, (*generator).tuneCompaction}
	idle         = workload{
		func(g *generator) { g.plan.Workload.Partitions = idlePartitions },
		func(g *generator) { g.plan.Config.Quiesce = true },
	}
	direct = workload{
		func(g *generator) { g.setWorkload(g.drawKind()); g.needsProcessFaults = true },
		func(g *generator) { g.plan.Config.DirectBytes = drawDirectBytes(g.seed) },
	}
)

func ordinary(kind string) workload {
	return workload{begin: func(g *generator) { g.setWorkload(kind) }}
}

func (g *generator) drawKind() string {
	return shares[g.seed.Split("workload").Below(int64(len(shares)))]
}
