package replica_test

import "testing"

func holdingCluster(t *testing.T) *cluster {
	c := newCluster(t)
	c.holdCommits = true
	commands["cluster"](c, []string{"n1", "n2", "n3"})
	c.tickLeaders(heartbeat)
	return c
}

// With Config.HoldCommits, the leader piggybacks the commit index on its next append. So a record
// costs four messages: an append to each of the two followers, and their responses. The followers
// stay one commit behind until the leader's next tick.
func TestCommitTravelsWithTheNextAppend(t *testing.T) {
	c := holdingCluster(t)
	leader, follower := c.nodes[0], c.nodes[1]
	for i, record := range []string{"apples", "pears", "plums"} {
		before := c.messages
		leader.propose(record)
		c.workUntilIdle()
		behind := leader.replica.Applied() - follower.replica.Applied()
		if sent := c.messages - before; sent != 4 || len(c.acknowledged) != i+1 || behind != 1 {
			t.Fatalf("%s: %d messages, %d records acknowledged, the follower %d behind", record, sent, len(c.acknowledged), behind)
		}
	}
	c.tickLeaders(1)
	if follower.replica.Applied() != leader.replica.Applied() {
		t.Error("the follower has not heard of the commit after a tick")
	}
	c.checkAfterPowerLoss()
}

// A follower misses the append of the last record, and must catch up although no more records come.
// Only an empty append reveals the gap, so a leader that delays empty appends to save messages
// (Config.HoldCommits) must still send them eventually.
func TestHeldCommitFindsALostAppend(t *testing.T) {
	c := holdingCluster(t)
	leader, follower := c.nodes[0], c.nodes[2]
	follower.cut = true
	leader.propose("apples")
	c.workUntilIdle()
	c.tickLeaders(1)
	follower.cut = false
	c.tickLeaders(2 * heartbeat)
	if got := follower.records(); len(got) != 1 {
		t.Errorf("the follower has %v", got)
	}
}
