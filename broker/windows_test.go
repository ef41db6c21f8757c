package broker_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// A node that lacks the log of meta sends no batches, and so no echoes. The log takes many windows.
func TestStartingNodeCopiesMoreThanAWindow(t *testing.T) {
	c := newCluster(t, 34, three...)
	c.Limits.WindowBytes = 64 // no node has a link yet
	c.prepareTopic(three...)
	c.Hosts["n2:1"].Kill()
	c.loseLogOf("n2:1", api.MetaGroup)
	c.startAgain("n2:1")
	if c.Run(3 * env.Second); !c.Nodes["n2:1"].Serves() {
		t.Error("the node has not repaired its log")
	}
}
