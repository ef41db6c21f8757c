package broker_test

import (
	"errors"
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
