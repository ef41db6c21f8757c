package recovery

import (
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/prng"
)

func TestLineageSurvivesRecoveries(t *testing.T) {
	s, want := newSurvey(1), prng.HashString("old")
	for range 3 {
		plan, _ := mustPlan(t, s)
		if plan.Cluster == s.Cluster || plan.Cluster[32:] != fmt.Sprintf("%016x", want) || meta.Lineage(plan.Cluster) != want {
			t.Fatalf("cluster %s of lineage %x becomes %s", s.Cluster, want, plan.Cluster)
		}
		s.Cluster, s.Logs[0].State = plan.Cluster, plan.metadata.Machine
	}
}

// Releases of level 7 derive topic ids from a hash of the whole cluster id, but they cannot join a recovered cluster.
func TestLineageSurvivesTheRecoveryOfOldData(t *testing.T) {
	s := newSurvey(1)
	state, _ := meta.Found(api.OperationsLevel, "old", "n1:1", []byte{1}, 0)
	s.Logs[0].State = state.Save()
	if plan, _ := mustPlan(t, s); meta.Lineage(plan.Cluster) != prng.HashString("old") {
		t.Errorf("cluster %s has lineage %x", plan.Cluster, meta.Lineage(plan.Cluster))
	}
}
