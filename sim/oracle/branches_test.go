package oracle_test

import (
	"testing"

	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// A marker may differ from its decision only where a recovery has lost one of the two.
func TestMarkersAfterARecovery(t *testing.T) {
	type marker = oracle.RecoveredMarker
	orphan := marker{Recovered: oracle.Coordinator}
	for _, c := range []struct {
		what         string
		right, wrong marker
	}{
		{"an orphan commits", orphan, marker{Recovered: oracle.Coordinator, Commit: true}},
		{"the coordinator has yet to decide", orphan, marker{Recovered: oracle.Coordinator, Open: true}},
		{"another partition was recovered", marker{Recovered: oracle.Participant, Decided: true}, marker{Recovered: oracle.OtherPartition, Decided: true}},
		{"another shard was recovered", marker{Recovered: oracle.Coordinator, Decided: true}, marker{Recovered: oracle.OtherShard, Decided: true}},
		{"it began after the partition's recovery", marker{Recovered: oracle.Participant, Decided: true}, marker{Recovered: oracle.Participant, Decided: true, Later: true}},
		{"it began after the shard's recovery", marker{Recovered: oracle.Coordinator, Decided: true}, marker{Recovered: oracle.Coordinator, Decided: true, Later: true}},
		{"no branch has committed", marker{Recovered: oracle.Coordinator, Commit: true, Overruled: true, Decided: true},
			marker{Recovered: oracle.Coordinator, Commit: true, Overruled: true}},
	} {
		t.Run(c.what, func(t *testing.T) {
			excusetest.Bound(t, excuse.LostDecision, oracle.WrongMarker, func(beyond bool) excusetest.Judged {
				if beyond {
					return c.wrong.Judge()
				}
				return c.right.Judge()
			})
		})
	}
}
