package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/workloads"
)

// feature is a part of the product, or a family of faults, that a plan may use. Many bugs need two.
type feature struct {
	name string
	in   func(*plan.Plan) bool
}

var features = []feature{
	{"Kafka's producers and consumers", func(p *plan.Plan) bool { return len(p.Kafka.Clients) > 0 || p.Pipeline.KafkaReaders > 0 }},
	{"Go's groups", func(p *plan.Plan) bool { return p.FirstClient(plan.KafkaMember) > p.FirstClient(plan.GroupMember) }},
	{"classic groups", func(p *plan.Plan) bool { return hasKafkaGroup(p, "", plan.Eager, plan.Cooperative, plan.Migrating) }},
	{"KIP-848 groups", func(p *plan.Plan) bool { return hasKafkaGroup(p, plan.Consumer, plan.Migrating) }},
	{"share groups", func(p *plan.Plan) bool { return len(p.Kafka.Shares) > 0 }},
	{"dead letters", func(p *plan.Plan) bool { return p.DeadLetterTopics() != nil }},
	{"a schema registry", func(p *plan.Plan) bool { return p.Registry.Used() }},
	{"Go's transactions", hasStep(func(s plan.Step) bool { return s.Kafka == 0 })},
	{"Kafka's transactions", hasStep(func(s plan.Step) bool { return s.Kafka > 0 })},
	{"compaction", func(p *plan.Plan) bool { return p.Workload.Kind == workloads.Compaction }},
	{"retention", func(p *plan.Plan) bool { return len(p.RetainingTopics()) > 0 }},
	{"deleted topics", func(p *plan.Plan) bool { return actKnob("", workloads.Delete).count(p) > 0 }},
	{"settings of the cluster", hasFault(plan.ClusterConfig)},
	{"added partitions", hasFault(plan.AddPartitions)},
	{"direct writes", func(p *plan.Plan) bool { return p.Config.DirectBytes > 0 }},
	{"quiescence", func(p *plan.Plan) bool { return p.Config.Quiesce }},
	{"little memory", func(p *plan.Plan) bool { return p.Config.MemoryBytes > 0 }},
	{"fewer than three voters", (*plan.Plan).Fragile},
	{"racks", func(p *plan.Plan) bool { return len(p.Racks) > 0 }},
	{"moves", hasFault(plan.Move, plan.Reassign)},
	{"drains", hasFault(plan.Leave)},
	{"new addresses", hasFault(plan.Readdress)},
	{"users and ACLs", hasFault(plan.Permit)},
	{"quotas", hasFault(plan.Quota)},
	{"upgrades", hasFault(plan.Upgrade)},
	{"recovery of a cluster", hasFault(plan.LostMajority)},
	{"recovery of partitions", func(p *plan.Plan) bool { return p.LostPartitions || p.RecoveryUnderLoad }},
	{"power failures", hasFault(plan.Crash, plan.CrashAll)},
	{"network cuts", hasFault(plan.Isolate, plan.CutOff)},
	{"damaged disks", hasFault(plan.BitFlip, plan.BadSector, plan.LostSegment, plan.LostDisk, plan.LostVolume)},
	{"full disks", hasFault(plan.FullDisk)},
	{"wrong clocks", hasFault(plan.Drift, plan.Freeze, plan.WallJump)},
	{"failing inner calls", hasFault(plan.FailCalls, plan.FailReads)},
}

func hasFault(kinds ...plan.Kind) func(*plan.Plan) bool {
	return func(p *plan.Plan) bool {
		return slices.ContainsFunc(p.Faults, func(f plan.Fault) bool { return slices.Contains(kinds, f.Kind) })
	}
}

func hasStep(is func(plan.Step) bool) func(*plan.Plan) bool {
	return func(p *plan.Plan) bool { return slices.ContainsFunc(p.Pipeline.Steps, is) }
}

func hasKafkaGroup(p *plan.Plan, protocols ...plan.Protocol) bool {
	for i, s := range p.Pipeline.Steps {
		if i > 0 && s.Kafka > 0 && slices.Contains(protocols, s.Protocol) { // the first step reads nothing
			return true
		}
	}
	return p.Kafka.Members > 0 && slices.Contains(protocols, p.Kafka.Protocol)
}

// featurePair has two names, in the order of features.
type featurePair [2]string

// apart says why a feature never meets some others.
var apart = []struct {
	feature string
	others  []string
	why     string
}{
	{"deleted topics", []string{"Go's transactions", "Kafka's transactions", "compaction"},
		"a pipeline is judged by the final contents of its topics; a scripted test deletes a transaction's topic"},
	{"damaged disks", []string{"fewer than three voters"}, "such a group loses data by right"},
	{"recovery of a cluster", []string{"full disks"}, "a failed write may damage a survivor's last copy, and the judge needs whole logs; scripted tests do both"},
	{"recovery of partitions", []string{
		"fewer than three voters", "racks", "moves", "drains", "new addresses", "users and ACLs", "upgrades", "recovery of a cluster",
		"network cuts", "damaged disks", "full disks", "wrong clocks", "failing inner calls",
	}, "its judge must know which replica has which record, so it stages its own layouts, move, cuts and power failures"},
}

// maxPairPlans bounds the search for pairs. The rarest is in one plan of a few thousand.
const maxPairPlans = 100_000

// unmetPairs returns the pairs of features that no standard plan from a seed on has. It makes plans, and
// runs none, until only pairs with a reason are left.
func unmetPairs(first, most uint64) (unmet []featurePair) {
	for i, a := range features {
		for _, b := range features[i+1:] {
			unmet = append(unmet, featurePair{a.name, b.name})
		}
	}
	for i := uint64(0); i < most && slices.ContainsFunc(unmet, featurePair.lacksReason); i++ {
		p, used := plan.Generate(first+i), make(map[string]bool)
		for _, f := range features {
			used[f.name] = f.in(p)
		}
		unmet = slices.DeleteFunc(unmet, func(pair featurePair) bool { return used[pair[0]] && used[pair[1]] })
	}
	return unmet
}

func (p featurePair) reason() string {
	for _, a := range apart {
		if i := slices.Index(p[:], a.feature); i >= 0 && slices.Contains(a.others, p[1-i]) {
			return a.why
		}
	}
	return ""
}

func (p featurePair) lacksReason() bool { return p.reason() == "" }

// describeApart lists pairs of features, and then the workloads that a scenario or a kind of fault never meets.
func describeApart(unmet []featurePair) string {
	var b strings.Builder
	for _, pair := range unmet {
		fmt.Fprintf(&b, "    %s and %s: %s\n", pair[0], pair[1], pair.reason())
	}
	names := scenarioNames()
	for _, kind := range plan.Kinds {
		names = append(names, string(kind))
	}
	for _, name := range names {
		if never := slices.DeleteFunc(plan.Workloads(), func(w string) bool { return plan.WhyApart(w, name) == "" }); len(never) > 0 {
			fmt.Fprintf(&b, "    %s and the workloads %s: %s\n", name, strings.Join(never, ", "), plan.WhyApart(never[0], name))
		}
	}
	return b.String()
}
