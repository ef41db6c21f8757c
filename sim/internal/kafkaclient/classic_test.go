package kafkaclient

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
)

// onePartition is an owner that reads one partition.
type onePartition struct{ owner }

func (onePartition) partitions() []place { return []place{{Topic: "log"}} }

// A member that may have missed a generation records its partitions as lost. Any other keeps them, so the checker
// reports a commit of it that follows another member's start.
func TestMemberKnowsWhenItMayHaveMissedAGeneration(t *testing.T) {
	const asGuest, asFollower = "", "leader"
	for _, c := range []struct {
		name       string
		leader     string
		generation int32
		timeLeft   env.Time
		want       bool
	}{
		{"a guest is told the generation that began during its timeout", asGuest, 25, 0, true},
		{"a guest within its timeouts", asGuest, 25, env.Millisecond, false},
		{"a guest that stays in its generation", asGuest, 24, 0, false},
		{"a classic member joins the next generation", asFollower, 25, 0, false},
		{"a classic member skips a generation", asFollower, 26, env.Second, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, cluster := newDrill(t)
			m := &classic{membership: &membership{
				router:     d.router,
				owner:      onePartition{},
				generation: 24,
				safeUntil:  cluster.World.Agenda.Now() + c.timeLeft,
			}}
			got := m.mayHaveMissedGeneration(&kmsg.JoinGroupResponse{Generation: c.generation, LeaderID: c.leader})
			if got != c.want {
				t.Errorf("the member may have missed a generation: %v, want %v", got, c.want)
			}
		})
	}
}
