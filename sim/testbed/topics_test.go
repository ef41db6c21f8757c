package testbed

import (
	"testing"

	"github.com/reprise-mq/reprise/sim/plan"
)

// The checker does not get the log of a topic that takes letters, so no other topic may count as one.
func TestOnlyDeadLetterTopicsTakeLetters(t *testing.T) {
	former := plan.Generate(1)
	former.Workload.Topic = "log"
	former.Kafka.Shares = []plan.ShareGroup{{DeadLetters: plan.DeadLetters{Partitions: 1}}, {}}
	run := &Run{Former: former, Plan: former.Sequel(0, 0)}
	for topic, want := range map[string]bool{
		former.DeadLetterTopic(plan.ShareGroupName(0)):   true,
		run.Plan.DeadLetterTopic(plan.ShareGroupName(0)): true,
		former.DeadLetterTopic(plan.ShareGroupName(1)):   false,
		former.Workload.Topic:                            false,
		run.Plan.Workload.Topic:                          false,
	} {
		if got := run.TakesLetters(topic); got != want {
			t.Errorf("TakesLetters(%q) = %v, want %v", topic, got, want)
		}
	}
}
