package broker_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/segment"
)

// startWithReadErrors restarts a sole node on a disk whose reads fail for a while. Soon afterwards it
// must serve its partition.
func startWithReadErrors(t *testing.T, seed uint64, percent int64, seconds int) {
	const node = "n1:1"
	c := newCluster(t, seed, node)
	c.prepareTopic(node)
	c.fill(3, node)
	host := c.Hosts[node]
	host.Kill()
	host.Disk.FailReads(percent)
	for second := range seconds + 25 {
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
		t.Fatalf("seed %d: 25 s after the last error, a fetch gets %v", seed, r)
	}
}

func TestReadErrorsCostNoLog(t *testing.T) {
	for seed := range uint64(40) {
		startWithReadErrors(t, seed, 35, 20)
	}
}

func TestSoleReplicaReturnsSoonAfterReadErrors(t *testing.T) { startWithReadErrors(t, 1, 100, 120) }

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
