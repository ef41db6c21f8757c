package plan

import (
	"slices"

	"github.com/reprise-mq/reprise/workloads"
)

// workload is what the clients of a plan do.
type workload struct {
	name string
	budget
	// begin adds the clients. tune, if set, overrides drawn settings.
	begin, tune func(*generator)
}

var allWorkloads = []workload{
	{"log", budget{7, 320}, (*generator).ordinary, nil},
	{"idle", budget{4, 600}, (*generator).idle, func(g *generator) { g.plan.Config.Quiesce = true }},
	{"direct", budget{4, 320}, func(g *generator) { g.needsProcessFaults = true }, (*generator).writeDirectly},
	{workloads.Retention, budget{10, 290}, (*generator).ordinary, nil},
	{workloads.Group, budget{19, 470}, (*generator).ordinary, nil},
	{workloads.Membership, budget{10, 450}, (*generator).ordinary, nil},
	{workloads.Mixed, budget{7, 550}, (*generator).ordinary, nil},
	{workloads.Transactions, budget{24, 350}, (*generator).transactions, (*generator).tuneTransactions},
	{workloads.Compaction, budget{15, 250}, (*generator).compaction, (*generator).tuneCompaction},
	// It is never drawn, because any workload may get a registry; see drawRegistry.
	{registryName, budget{0, 1}, (*generator).ordinary, nil},
}

// Workloads returns the names that a Recipe takes.
func Workloads() (names []string) {
	for _, w := range allWorkloads {
		names = append(names, w.name)
	}
	return names
}

// chooseWorkload returns the workload of a name. For "" it draws one that can meet the faults.
func (g *generator) chooseWorkload(name string, faults schedule) workload {
	if name == "" && faults.name == DeadLink && g.seed.Split(DeadLink).Chance(1, 2) {
		name = workloads.Transactions // no other workload needs so many calls between nodes
	}
	if name != "" {
		return allWorkloads[slices.Index(Workloads(), name)]
	}
	fitting := slices.DeleteFunc(slices.Clone(allWorkloads), func(w workload) bool {
		return WhyApart(w.name, faults.name) != "" || WhyApart(w.name, string(faults.needs)) != ""
	})
	w, _ := divide(fitting, g.seed.Split("workload").Uint64())
	return w
}

// ordinary adds the retention and the consumer group that the kind of the workload asks for.
func (g *generator) ordinary() {
	w := &g.plan.Workload
	if w.Kind == workloads.Mixed {
		w.Ops = w.Ops * 2 / 3 // retention, consumers and replica moves add enough load
	}
	if w.Retains() {
		g.setRetention()
	}
	if w.Grouped() {
		g.addGroup()
	}
}

// exclusions lists the scenarios and kinds of faults that only some workloads meet.
var exclusions = []struct {
	scenario string
	kinds    []Kind
	only     []string
	why      string
}{
	{scenario: "lost-partitions",
		only: []string{"log", "idle", "direct", workloads.Retention, workloads.Group, workloads.Transactions, workloads.Compaction, registryName},
		why:  "it needs exactly five nodes, and the workload adds and removes nodes"},
	{scenario: "recovery-under-load",
		only: []string{"log", "idle", "direct", workloads.Retention, workloads.Group, workloads.Transactions, workloads.Compaction, registryName},
		why:  "it needs exactly five nodes, and the workload adds and removes nodes"},
	{scenario: behindCutName, only: []string{"log", "idle", "direct", workloads.Retention, workloads.Group},
		why: "it needs exactly five nodes, and a history can give up only plain records"},
	{scenario: overloadName, only: []string{"log", "direct"}, why: "its judges need to know all traffic, so it brings its own clients"},
	{scenario: DeadLink,
		only: []string{"log", "idle", "direct", workloads.Retention, workloads.Group, workloads.Transactions, workloads.Compaction, registryName},
		why:  "it is judged only while all nodes run, and the workload adds and removes nodes"},
	{kinds: []Kind{RogueMember}, only: []string{workloads.Group, workloads.Mixed},
		why: "the workload has no consumer group on its main topic"},
	{kinds: []Kind{SetOffsets}, only: []string{workloads.Group, workloads.Mixed, workloads.Transactions, workloads.Compaction},
		why: "the workload needs no coordinator"},
	{kinds: []Kind{AbortTransactions, DeleteGroup, LateRequests, PauseCommits}, only: []string{workloads.Transactions, workloads.Compaction},
		why: "the workload has no transactions"},
	{kinds: []Kind{RetainTime, RetainBytes, CleanupPolicy}, only: []string{workloads.Retention, workloads.Mixed, workloads.Compaction},
		why: "the workload's judges expect every record that no client has deleted"},
	{kinds: []Kind{DeleteRetention, MinLag, MaxLag, DirtyRatio}, only: []string{workloads.Compaction},
		why: "the workload overwrites and deletes no key"},
}

// WhyApart says why one of Workloads never meets the scenario or the kind of fault of a name. It returns
// "" if they can meet.
func WhyApart(workload, name string) string {
	if workload == "" || name == "" {
		return ""
	}
	for _, e := range exclusions {
		if (e.scenario == name || slices.Contains(e.kinds, Kind(name))) && !slices.Contains(e.only, workload) {
			return e.why
		}
	}
	return ""
}
