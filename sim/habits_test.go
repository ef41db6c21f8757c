package sim

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/internal/kafkaclient"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/workloads"
)

// The console's produces reach the log, and a crash of the console repeats no value.
func TestConsoleProduces(t *testing.T) {
	p := plan.New(1)
	p.Safety, p.Operations, p.Habits.Console = 4_000, nil, true
	p.Faults = []plan.Fault{{Kind: plan.CrashClient, At: 2_000, Length: 100, Client: p.FirstClient(plan.KafkaConsole)}}
	r := Run(p, Options{})
	report(t, r)
	if produced := r.Report.Counts.Produced; produced < 5 {
		t.Errorf("%d records are produced", produced)
	}
}

// Both ordinary groups read a transactional and a compacted topic, and the console completes drills.
func TestHabits(t *testing.T) {
	p := plan.New(1)
	p.Safety, p.Operations = 4_000, nil
	p.Workload.Kind, p.Workload.Members, p.Workload.Partitions = workloads.Compaction, 2, 1
	p.Habits = plan.Habits{SeveralTopics: true, Headers: true, Varied: true, Console: true}
	p.Kafka = plan.Kafka{Members: 2, Protocol: plan.Consumer}
	p.Pipeline = plan.Pipeline{
		Steps:      []plan.Step{{Workers: 3, Kafka: 1, Aborts: 20}, {Workers: 1}},
		Compaction: plan.Compaction{Keys: 4, Policy: "compact"}, Bystander: true,
	}
	r := Run(p, Options{})
	report(t, r)
	if drills := r.Counts.Marks[kafkaclient.DrillCompleted]; r.Verdict != checker.Pass || drills == 0 {
		t.Fatalf("%s, with %d drills", r.Verdict, drills)
	}
	for _, group := range []string{plan.GroupName, plan.KafkaGroupName} {
		for _, topic := range p.Topics()[1:] {
			if !slices.ContainsFunc(r.Report.Groups, func(g checker.GroupReport) bool { return g.Group == group && g.Topic == topic && g.Handed > 0 }) {
				t.Errorf("group %s has read nothing of %s", group, topic)
			}
		}
	}
}
