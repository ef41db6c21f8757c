package replica_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/sim/disk"
)

// crashScript lists the commands that TestCrashAtEveryStep runs.
var crashScript = []string{
	"append a b c", "append d refused e f g h", "checkpoint", "elect n2", "append i j k l", "keep from 6",
	"join n4", "members n1 n3 n4", "wait 60", "members n1 n3 n4", "append m n o", "checkpoint", "append p",
}

// TestCrashAtEveryStep runs crashScript once for each line of its output. At that line, a node
// loses power and starts again, and the script continues. No acknowledged record may be lost.
func TestCrashAtEveryStep(t *testing.T) {
	t.Run("through the journal", func(t *testing.T) { crashAtEveryStep(t, false) })
	t.Run("direct", func(t *testing.T) { crashAtEveryStep(t, true) })
}

func crashAtEveryStep(t *testing.T, direct bool) {
	var steps []string
	for _, l := range playCrash(t, direct, "", disk.Crash{}) {
		if !slices.Contains(steps, l.String()) {
			steps = append(steps, l.String())
		}
	}
	for _, step := range steps {
		t.Run(step, func(t *testing.T) {
			playCrash(t, direct, step, disk.Crash{Lose: 100})
			playCrash(t, direct, step, disk.Crash{Mix: 100, Tear: 50})
		})
	}
}

func playCrash(t *testing.T, direct bool, step string, loss disk.Crash) story {
	c := newCluster(t)
	c.direct = direct
	c.loss, c.journalBytes = loss, 2048 // so small that the journal recycles its files
	commands["cluster"](c, []string{"n1", "n2", "n3"})
	c.traps[step], _, _ = strings.Cut(step, " ")
	c.story = nil
	for _, command := range crashScript {
		c.run(command)
		c.revive()
		if c.leader() == nil {
			t.Fatalf("after %q no node leads", command)
		}
	}
	told := c.story
	if !c.leader().replica.HasMembers(replica.Membership{Voters: []api.ReplicaID{1, 3, 4}}) {
		t.Error("the members were not changed")
	}
	c.checkAfterPowerLoss()
	return told
}
