package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// busyTable is a compacted topic that is updated all the time, so that one pass follows the other. One of its
// replicas moves to node 4, whose copy takes longer than a pass.
type busyTable struct {
	cleaningCluster
	updates int
}

// newBusyTable starts the move after a delay, which decides where in a pass the copy begins.
func newBusyTable(t *testing.T, delay env.Time) *busyTable {
	b := &busyTable{cleaningCluster: cleaningCluster{newCluster(t, 1)}}
	for i, name := range three {
		b.Start(name, func(cfg *broker.Config) {
			cfg.Init = i == 0
			cfg.Join = three[:i]
			cfg.CleanRate = 256 << 10
		})
	}
	b.prepareTopic(three...)
	for key := range 120 {
		b.update(fmt.Sprintf("k%d=%s", key, strings.Repeat("x", 1024)))
	}
	b.setConfig("max.compaction.lag.ms", "100")
	b.setConfig("cleanup.policy", "compact")
	b.updateUntil("the first pass", func() bool { return b.cleanPoint() > 0 })

	b.Start("n4:1", func(cfg *broker.Config) {
		cfg.Join = three
		cfg.CopyBytes = 2 << 10
		cfg.CopyRate = 32 << 10
	})
	b.updateUntil("fourth node", func() bool { return len(b.metadata(three...).GetNodes()) == 4 })
	b.Run(delay)
	follower := b.partition(three...).GetLeader()%3 + 1
	b.ok(func() *api.Request {
		return api.NewRequest(&api.MoveReplicaRequest{Topic: topic("t"), From: follower, To: 4})
	}, three...)
	return b
}

// updateUntil writes a record every 50 ms, until a condition holds.
func (b *busyTable) updateUntil(what string, done func() bool) {
	b.t.Helper()
	b.waitFor(what, func() bool {
		b.updates++
		b.update(fmt.Sprintf("counter=%d", b.updates))
		return done()
	})
}

// cleanPoint returns the offset up to which the leader has compacted the table.
func (b *busyTable) cleanPoint() int64 {
	leader := b.partition(three...).GetLeader()
	return b.status(env.Endpoint(fmt.Sprintf("n%d:1", leader))).GetCleanOffset()
}

func (b *busyTable) awaitCopy() {
	b.t.Helper()
	b.updateUntil("copy", func() bool {
		done, _ := b.copied()
		return done > 0
	})
}

func (b *busyTable) expectAnotherPass() {
	b.t.Helper()
	end := int64(120 + b.updates)
	b.updateUntil("further pass", func() bool { return b.cleanPoint() > end })
}

// The pass that runs when the copy begins removes the copy's files. No other pass may do so again.
func TestCopyEndsBesideCompaction(t *testing.T) {
	for delay := env.Time(0); delay < 3*env.Second; delay += 70 * env.Millisecond {
		b := newBusyTable(t, delay)
		b.awaitCopy()
		writtenBefore := int64(120 + b.updates)
		b.updateUntil("end of the copy", func() bool {
			if b.cleanPoint() > writtenBefore {
				t.Fatalf("after a delay of %d ms, a pass begins during the copy", delay/env.Millisecond)
			}
			_, of := b.copied()
			return of == 0
		})
		b.updateUntil("end of the move", func() bool {
			nodes := nodesOf(b.partition(three...))
			return len(nodes) == 3 && slices.Contains(nodes, 4)
		})
		b.expectAnotherPass()
		b.expectFine()
	}
}

func TestCompactionDoesNotWaitForADeadCopy(t *testing.T) {
	b := newBusyTable(t, 0)
	b.awaitCopy()
	b.Hosts["n4:1"].Kill()
	b.expectAnotherPass()
	b.expectFine()
}
