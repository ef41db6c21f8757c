package sim

import (
	"reflect"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/internal/kafkaclient"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/workloads"
)

// kafkaPlan returns a short plan in which three clients and a group speak Kafka's protocol. A leader
// is isolated, and later all nodes lose power.
func kafkaPlan(t *testing.T, protocol plan.Protocol) *plan.Plan {
	t.Helper()
	p := plan.New(1)
	p.Safety = 10_000
	p.Kafka = plan.Kafka{Clients: []int{0, 1, 2}, Members: 3, Protocol: protocol}
	p.Operations = slices.DeleteFunc(p.Operations, func(o workloads.Op) bool { return o.Client > 2 || env.Time(o.At) > 10*env.Second })
	p.Faults = []plan.Fault{
		{Kind: plan.Isolate, At: 2_000, Length: 2_000, Target: plan.Target{Role: plan.Leader, Topic: p.Workload.Topic}},
		{Kind: plan.CrashClient, At: 4_000, Length: 500, Client: p.Workload.Clients},
		{Kind: plan.CrashAll, At: 6_000, Length: 2_000, Lose: 100},
	}
	return p
}

// Kafka's clients get their work done under faults, in each group protocol.
func TestKafkaClients(t *testing.T) {
	for _, protocol := range []plan.Protocol{plan.Eager, plan.Cooperative, plan.Consumer, plan.Migrating} {
		r := Run(kafkaPlan(t, protocol), Options{})
		report(t, r)
		handed, spells := 0, 0
		for _, g := range r.Report.Groups {
			handed, spells = handed+g.Handed, spells+g.Spells
		}
		if produced := r.Report.Counts.Produced; r.Verdict != checker.Pass || produced < 200 || handed < produced || spells <= len(r.Report.Groups) {
			t.Errorf("%s: %s, with %d records produced, and %d handed to %d owners", protocol, r.Verdict, produced, handed, spells)
		}
		if r.Counts.Checked.Acks < 100 || r.Counts.Marks[kafkaclient.FullPipeline] == 0 {
			t.Errorf("%s: the oracle checked %d acknowledgements, and the marks are %v", protocol, r.Counts.Checked.Acks, r.Counts.Marks)
		}
	}
}

// Coalescing changes a run, and loses nothing under faults.
func TestKafkaClientsWithCoalescing(t *testing.T) {
	p := kafkaPlan(t, plan.Eager)
	without := Run(p, Options{})
	p.Config.Coalesce = true
	r := Run(p, Options{})
	report(t, r)
	if produced := r.Report.Counts.Produced; r.Verdict != checker.Pass || produced < 200 || reflect.DeepEqual(r.History, without.History) {
		t.Errorf("%s, with %d records produced; or the history is the same as without", r.Verdict, produced)
	}
}

// Kafka's clients are served from the moment when the last node is upgraded. If that never happens, the
// run still ends.
func TestKafkaClientsWaitForTheUpgrade(t *testing.T) {
	for _, behind := range []int{0, 1} {
		p := kafkaPlan(t, plan.Eager)
		p.Config.Older, p.Config.OlderLevel, p.Faults = true, int(api.KafkaLevel)-1, nil
		for i := range p.Nodes - behind {
			p.Faults = append(p.Faults, plan.Fault{
				Kind: plan.Upgrade, At: plan.Milliseconds(1_000 * i), Length: 300, Target: plan.Target{Node: i + 1}, Strength: int64(api.KafkaLevel),
			})
		}
		r := Run(p, Options{})
		report(t, r)
		if produced := r.Report.Counts.Produced; r.Verdict != checker.Pass || (produced > 0) != (behind == 0) {
			t.Errorf("with %d old nodes: %s, and %d records are produced", behind, r.Verdict, produced)
		}
	}
}

// In both versions of the protocol, a pipeline gets its work done under faults, while requests come late.
func TestKafkaTransactions(t *testing.T) {
	for version := 1; version <= 2; version++ {
		p := kafkaPlan(t, plan.Eager)
		step := plan.Step{Workers: 2, Kafka: version, Aborts: 20}
		p.Kafka, p.Operations = plan.Kafka{}, nil
		p.Pipeline = plan.Pipeline{Steps: []plan.Step{step, step}, Partitions: 2, KafkaReaders: 1}
		r := Run(p, Options{})
		report(t, r)
		c, late := r.Report.Counts, r.Counts.Marks[kafkaclient.LateRequest]
		if r.Verdict != checker.Pass || c.Committed < 5 || c.Committed == c.Transactions || late == 0 {
			t.Errorf("version %d: %s, with %d of %d transactions committed, and %d late requests", version, r.Verdict, c.Committed, c.Transactions, late)
		}
	}
}

// A member that has to find the leaders of many idle partitions does not queue a long poll for each.
func TestKafkaMemberWithManyIdlePartitions(t *testing.T) {
	p := plan.New(1)
	p.Nodes, p.Safety, p.Liveness, p.Kafka = 1, 8_000, 10_000, plan.Kafka{Members: 1}
	p.Workload = workloads.Config{Clients: 1, Ops: 10, Length: 8e9, Topic: "log", Partitions: 60}
	p.Operations = workloads.Generate(p.Seed, p.Workload)
	p.Faults = []plan.Fault{{Kind: plan.CrashAll, At: 6_000, Length: 500}}
	report(t, Run(p, Options{}))
}
