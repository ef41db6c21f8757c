package replica_test

import (
	"errors"
	"testing"

	"github.com/reprise-mq/reprise/broker/replica"
)

// The leader takes the other voter's vote away. In a power failure it then loses its commit index, and
// an entry that the other replica has. So it asks for a vote that it cannot get.
func TestCandidateLearnsThatAVoterWasRemoved(t *testing.T) {
	c := newCluster(t)
	c.run("cluster n1 n2", "members n1 learners n2", "stall n1", "append a", "crash n1", "start n1", "resume n1")
	if c.run("elect n1", "elect n1"); !c.node("n1").replica.Leads() {
		t.Errorf("the only voter does not lead:\n%s", c.story.tell(true))
	}
}

// A renewal may destroy a leader while a request waits for a timer. The request then goes on.
func TestDestroyedLeaderRefusesRequests(t *testing.T) {
	c := newCluster(t)
	c.run("cluster n1 n2 n3", "append a")
	r := c.leader().replica
	c.run("destroy n1")
	if r.Leads() || r.Serves() {
		t.Errorf("leads: %t, serves: %t; want neither", r.Leads(), r.Serves())
	}
	if r.Propose([]byte("b")) == nil {
		t.Error("a proposal is accepted")
	}
	var got error
	if r.Read(func(err error) { got = err }); !errors.Is(got, replica.ErrReadLost) {
		t.Errorf("a read gets %v, want %v at once", got, replica.ErrReadLost)
	}
}
