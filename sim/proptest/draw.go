package proptest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/sim/internal/faultkind"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/planfile"
)

// Topic is the topic that the clients of a drawn plan share.
const Topic = "log"

// Workload says what the clients do in a run. A field that is zero has its default.
type Workload struct {
	// Kind is one of "log" (the default), "retention", "group", "transactions" and "compaction". In all
	// of them, clients produce, fetch and delete records. The other kinds add retention limits, a consumer
	// group, transactions, or a compacted topic.
	Kind string
	// Clients is the number of clients, by default 2. The first mostly produces, and the second mostly
	// fetches. Each begins ten operations a second on average.
	Clients int
	// Partitions is the number of partitions of Topic, by default 1.
	Partitions int
	// Kafka lets the first client speak Kafka's protocol. Otherwise all clients use Reprise's Go client.
	Kafka bool
	// Length is how long the clients work in virtual time, by default 5 s. They go on for longer if a fault does.
	Length time.Duration
}

var workloadKinds = []string{"log", "retention", "group", "transactions", "compaction"}

// Workloads draws workloads of the given kinds, by default of the kind "log". Each has 2 to 4 clients and 1 to
// 3 partitions, and may use Kafka's protocol. Workloads panics if a kind is unknown.
func Workloads(kinds ...string) *rapid.Generator[Workload] {
	if len(kinds) == 0 {
		kinds = workloadKinds[:1]
	}
	for _, kind := range kinds {
		if !slices.Contains(workloadKinds, kind) {
			panic(fmt.Sprintf("proptest: there is no workload %q; there are %s", kind, strings.Join(workloadKinds, ", ")))
		}
	}
	return rapid.Custom(func(t *rapid.T) Workload {
		return Workload{
			Kind:       rapid.SampledFrom(kinds).Draw(t, "kind"),
			Clients:    rapid.IntRange(2, 4).Draw(t, "clients"),
			Partitions: rapid.IntRange(1, 3).Draw(t, "partitions"),
			Kafka:      rapid.Bool().Draw(t, "kafka"),
		}
	})
}

// usualFaults are the kinds that Faults draws by default.
var usualFaults = []plan.Kind{
	plan.Crash, plan.Kill, plan.Pause, plan.Shutdown, plan.CrashAll, plan.CrashClient,
	plan.Isolate, plan.CutOff, plan.OneWay, plan.CutPair, plan.Weather, plan.SlowDisk, plan.StallDisk,
}

// Faults draws one fault of the given kinds. By default these are crashes, kills and pauses, network partitions,
// lossy links, and slow disks. A fault begins within the first 3 s, and lasts for up to 2 s. If it hits a node, that is
// the leader or a follower of partition 0 at that time. Damage to stored data hits one of the first three nodes.
//
// Faults panics for a kind that needs more than a time and a target, such as [plan.Upgrade] or [plan.SetConfig].
// To draw such a fault, build a [plan.Fault] with [rapid.Custom].
func Faults(kinds ...plan.Kind) *rapid.Generator[plan.Fault] {
	if len(kinds) == 0 {
		kinds = usualFaults
	}
	var templates []plan.Fault
	for _, kind := range kinds {
		f, err := defaultsOf(kind)
		if err != nil {
			panic(fmt.Sprintf("proptest: Faults cannot draw the kind %q: %v", kind, err))
		}
		templates = append(templates, f)
	}
	return rapid.Custom(func(t *rapid.T) plan.Fault {
		f := rapid.SampledFrom(templates).Draw(t, "kind")
		row := faultkind.Of(f.Kind)
		// Rapid shrinks towards 0. That stands for 1 s here, so that a shrunk fault hits clients at work,
		// and not their first connection.
		f.At = plan.Milliseconds((1_000 + 10*rapid.IntRange(0, 299).Draw(t, "at")) % 3_000)
		if row.Takes("for") {
			// Rapid also prefers small numbers. With steps of 1 ms, most faults would end before any timeout.
			f.Length = plan.Milliseconds(250 * rapid.IntRange(1, 8).Draw(t, "length"))
		}
		if f.Target.Node != 0 { // the kind needs a node's number
			f.Target.Node = rapid.IntRange(1, 3).Draw(t, "node")
		} else if row.Hits == faultkind.Node {
			f.Target = plan.Target{Topic: Topic, Role: rapid.SampledFrom([]plan.Role{plan.Leader, plan.Follower}).Draw(t, "role")}
		}
		if row.Takes("lose") && rapid.Bool().Draw(t, "torn") {
			f.Lose = 0
			f.Mix = 100
		}
		if row.Takes("inward") {
			f.Inward = rapid.Bool().Draw(t, "inward")
		}
		return f
	})
}

// defaultsOf returns the fault that a hand-written plan gives for the name of a kind alone.
func defaultsOf(kind plan.Kind) (plan.Fault, error) {
	if !slices.Contains(plan.Kinds, kind) {
		return plan.Fault{}, fmt.Errorf("it is none of %v", plan.Kinds)
	}
	changesPlan := []plan.Kind{plan.Upgrade, plan.LostMajority, plan.RackLoss, plan.SetRack, plan.Readdress, plan.SecondCluster}
	if family := kind.Family(); family == "topics" || family == "groups" || slices.Contains(changesPlan, kind) {
		return plan.Fault{}, errors.New("it needs further fields, or a plan that is made for it")
	}
	file, err := planfile.Read(strings.NewReader(fmt.Sprintf("{nodes: 5, faults: [%s]}", kind)))
	if err != nil {
		return plan.Fault{}, err
	}
	return file.Plan(0).Faults[0], nil
}

// Plans draws plans for a cluster of three nodes: a workload, a list of faults, and a seed. The seed decides
// the clients' operations, and the timing of disks and links. To change anything else in the plans, such as
// Plan.Nodes, use [rapid.Map].
func Plans(workloads *rapid.Generator[Workload], faults *rapid.Generator[[]plan.Fault]) *rapid.Generator[*plan.Plan] {
	return rapid.Custom(func(t *rapid.T) *plan.Plan {
		seed := uint64(rapid.Uint16().Draw(t, "seed")) // each further bit would cost runs while shrinking
		w := workloads.Draw(t, "workload")
		p, err := newPlan(seed, w, faults.Draw(t, "faults"))
		if err != nil {
			t.Fatalf("proptest: %+v: %v", w, err)
		}
		return p
	})
}

// aftermath is the least time for which clients go on after the end of the last fault.
const aftermath = 500 * time.Millisecond

func newPlan(seed uint64, w Workload, faults []plan.Fault) (*plan.Plan, error) {
	length := cmp.Or(w.Length, 5*time.Second)
	for _, f := range faults {
		length = max(length, time.Duration(f.At+f.Length)*time.Millisecond+aftermath)
	}
	kafkaClients := ""
	if w.Kafka {
		kafkaClients = "0"
	}
	// A hand-written plan has the defaults of each workload, and its checks.
	text := fmt.Sprintf("{strict: false, length: %dms, workload: {kind: %q, clients: %d, partitions: %d}, kafka: {clients: [%s]}}",
		length.Milliseconds(), cmp.Or(w.Kind, workloadKinds[0]), cmp.Or(w.Clients, 2), cmp.Or(w.Partitions, 1), kafkaClients)
	file, err := planfile.Read(strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	p := file.Plan(seed)
	p.Faults = slices.Clone(faults)
	slices.SortStableFunc(p.Faults, func(a, b plan.Fault) int { return cmp.Compare(a.At, b.At) })
	for i := range p.Faults {
		p.Faults[i].Number = i // each fault gets random numbers of its own
	}
	return p, nil
}

// drawnPlan keeps rapid from logging each of a plan's operations.
type drawnPlan struct{ *plan.Plan }

// GoString is what rapid logs.
func (p drawnPlan) GoString() string {
	var faults []string
	for _, f := range p.Faults {
		faults = append(faults, fmt.Sprintf("%s at %d ms", f.Kind, f.At))
	}
	return fmt.Sprintf("seed %d, nodes: %d, clients: %d, partitions: %d, faults: %s",
		p.Seed, p.Nodes, p.Workload.Clients, p.Workload.Partitions, cmp.Or(strings.Join(faults, ", "), "none"))
}
