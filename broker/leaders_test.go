package broker_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
)

// A node without a replica names the leader soon after its start, because Kafka's clients ask no other node.
func TestRestartedNodeLearnsLeaders(t *testing.T) {
	c, _ := growing(t, 1, 3, 4)
	for range 3 {
		c.Hosts["n4:1"].Kill()
		c.startAgain("n4:1")
		c.Run(1500 * env.Millisecond)
		if c.partition("n4:1").GetLeader() == 0 {
			t.Fatal("node 4 knows no leader")
		}
	}
}
