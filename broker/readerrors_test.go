package broker_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/segment"
)

// startWithReadErrors restarts a sole node on a disk whose reads fail for some seconds. It must serve
// its partition grace seconds after the last error.
func startWithReadErrors(t *testing.T, seed uint64, percent int64, seconds, grace int) {
	const node = "n1:1"
	c := newCluster(t, seed, node)
	c.prepareTopic(node)
	c.fill(3, node)
	host := c.Hosts[node]
	host.Kill()
	host.Disk.FailReads(percent)
	for second := range seconds + grace {
		if second == seconds {
			host.Disk.FailReads(0)
		}
		if err := c.Failed[node]; errors.Is(err, segment.ErrDamaged) {
			t.Fatalf("seed %d: the node takes its intact log for damaged: %v", seed, err)
		}
		if !host.Up() { // a failed read of the journal stops a node
			c.Start(node, func(*broker.Config) {})
		}
		c.Run(env.Second)
	}
	if r := c.ask(node, fetching(fetch("t", 0))); len(r.GetFetch().GetBatches()) == 0 {
		t.Fatalf("seed %d: %d s after errors of %d s, a fetch gets %v", seed, grace, seconds, r)
	}
}

func TestReadErrorsCostNoLog(t *testing.T) {
	for seed := range uint64(40) {
		startWithReadErrors(t, seed, 35, 20, 25)
	}
}

func TestSoleReplicaReturnsSoonAfterReadErrors(t *testing.T) { startWithReadErrors(t, 1, 100, 120, 25) }

// A sole replica has no peer to ask, so it waits only for the pause of its repair: under 3 s here.
func TestSoleReplicaRereadsAfterEveryPause(t *testing.T) {
	for seconds := 1; seconds <= 16; seconds++ {
		startWithReadErrors(t, 1, 100, seconds, 4)
	}
}

// The node cannot tell passing errors from a lost log. It must not send the operator to discard an intact folder.
func TestUnreadableMetaLogIsWorthARestart(t *testing.T) {
	const node = "n2:1"
	c := outrunMeta(t)
	c.Hosts[node].Disk.FailReads(100)
	c.waitFor("end of the node", func() bool {
		lost := errors.Is(c.Failed[node], broker.ErrMetaLost)
		if !lost && !c.Hosts[node].Up() { // a failed read of the journal stops it, too
			c.Start(node, func(*broker.Config) {})
		}
		return lost
	})
	if first, _, _ := strings.Cut(c.Failed[node].Error(), "move this folder aside"); !strings.Contains(first, "start the node again") {
		t.Errorf("the node ends with: %v", c.Failed[node])
	}
	c.Hosts[node].Disk.FailReads(0)
	c.startAgain(node)
	c.Hosts["n1:1"].Kill()
	c.fill(1, node, "n3:1")
}
