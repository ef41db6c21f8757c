package embed_test

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/reprise-mq/reprise/broker/embed"
)

// With five nodes, each partition has nodes without a replica. They, too, know its leader at once.
func TestTopicsHaveLeadersAtTheStart(t *testing.T) {
	c := embed.Run(t, embed.Config{
		Nodes:        5,
		NoSync:       true,
		Settings:     map[string]string{"num.partitions": "7"},
		Topics:       map[string]int32{"many": 20, "default": 0},
		TopicConfigs: map[string]map[string]string{"default": {"cleanup.policy": "compact"}},
	})
	for _, n := range c.Nodes() {
		cl := connect(t, n.Address())
		for name, want := range map[string]int{"many": 20, "default": 7} {
			led := 0
			for _, p := range describe(t, cl, name).GetPartitions() {
				if p.GetLeader() != 0 {
					led++
				}
			}
			if led != want {
				t.Errorf("node %d knows leaders of %d partitions of %s, want %d", n.Number(), led, name, want)
			}
		}
		if policy := configOf(describe(t, cl, "default"), "cleanup.policy"); policy != "compact" {
			t.Errorf("cleanup.policy is %q", policy)
		}
		if int(n.ID()) != n.Number() {
			t.Errorf("node %d has the id %d", n.Number(), n.ID())
		}
	}
}

func TestFailedPreparationLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	one := map[string]int32{"t": 1}
	unknown := map[string]string{"colour": "red"}
	expectRefusal(t, embed.Config{Dir: dir, Settings: unknown}, `no setting "colour"`)
	expectRefusal(t, embed.Config{Dir: dir, Topics: one, TopicConfigs: map[string]map[string]string{"t": unknown}}, `no config "colour"`)
	expectRefusal(t, embed.Config{Dir: dir, Topics: one, TopicConfigs: map[string]map[string]string{"u": nil}}, "not in Topics")

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := embed.StartContext(ended, embed.Config{Dir: dir, Topics: one}); !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled start ends with %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
