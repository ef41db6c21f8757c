package replica_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/replica"
)

func TestJointConfigurationEndsAfterAFailedTransfer(t *testing.T) {
	c := newCluster(t)
	c.run("cluster n1 n2 n3", "join n4", "join n5", "members n1 n2 n3 learners n4 n5", "cut n3")
	leader, want := c.leader(), replica.Membership{Voters: []api.ReplicaID{1, 2, 3}}
	leader.do(func(r *replica.Replica) {
		r.Reconcile(want)
		r.Transfer(3)
	})
	c.workUntilIdle()
	if conf, _ := leader.replica.Conf(); len(conf.GetVotersOutgoing()) == 0 {
		t.Fatalf("the configuration during the transfer is not joint: %v", conf)
	}
	c.reconcile(want)
	if conf, _ := leader.replica.Conf(); !leader.replica.HasMembers(want) {
		t.Fatalf("the configuration stays at %v", conf)
	}
}
