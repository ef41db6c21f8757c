package replica_test

import "testing"

// The leader takes the other voter's vote away. In a power failure it then loses its commit index, and
// an entry that the other replica has. So it asks for a vote that it cannot get.
func TestCandidateLearnsThatAVoterWasRemoved(t *testing.T) {
	c := newCluster(t)
	c.run("cluster n1 n2", "members n1 learners n2", "stall n1", "append a", "crash n1", "start n1", "resume n1")
	if c.run("elect n1", "elect n1"); !c.node("n1").replica.Leads() {
		t.Errorf("the only voter does not lead:\n%s", c.story.tell(true))
	}
}
