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
		return g.idle(), nil
	case "direct":
		return direct(seed), nil
	case workloads.Transactions:
		return g.transactions(), nil
	case workloads.Compaction:
		return g.compaction(), nil
	}
	if !slices.Contains(Workloads(), kind) {
		return nil, fmt.Errorf("there is no workload %q; there are %s", kind, strings.Join(Workloads(), ", "))
	}
	if kind != "log" {
		g.setWorkload(kind)
	}
	return g.standard(), nil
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
