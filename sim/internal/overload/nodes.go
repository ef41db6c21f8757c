package overload

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// node is a node as of the latest look. Its process is the one that ran when the load began.
type node struct {
	process
	holdings
	// loaded counts all bytes that the disk has read.
	loaded int64
}

// holdings are the bytes that a node holds for its peers.
type holdings struct {
	// queued wait in the node's uplink.
	queued int64
	// uncommitted are in the logs that the node leads. Each entry counts as one record.
	uncommitted int64
	// loadedAhead were read from the disk faster than the link could send them.
	loadedAhead int64
}

func (h holdings) String() string {
	return fmt.Sprintf("%d KiB queued for peers, %d KiB uncommitted, and %d KiB loaded ahead of its link", h.queued>>10, h.uncommitted>>10, h.loadedAhead>>10)
}

// readFactor is how many bytes a node may read for each that it sends. Reads do not end where entries do.
const readFactor = 2

// judgeHoldings checks that none of a node's holdings exceeds its memory. Loads get only the half that is
// for peers, because readFactor is generous already.
func (j *Judge) judgeHoldings(n *node) {
	o, host := &j.run.Plan.Overload, n.node.Host
	n.queued, n.uncommitted = host.QueuedForPeers(), 0
	for _, r := range j.floodReplicas(n.node) {
		if written, _ := j.run.Oracle.LogEnds(host.Name, r.Group); r.Proposals > 0 && written > r.Commit {
			n.uncommitted += min(int64(written-r.Commit), int64(r.Proposals)) * int64(o.RecordBytes)
		}
	}
	if n.runs() { // a later process loads for its own start
		sendable := readFactor * o.LinkRate / int64(env.Second/lookEvery)
		n.loadedAhead, n.loaded = max(n.loadedAhead+host.Disk.LoadedBytes()-n.loaded-sendable, 0), host.Disk.LoadedBytes()
	}
	j.worst = holdings{max(j.worst.queued, n.queued), max(j.worst.uncommitted, n.uncommitted), max(j.worst.loadedAhead, n.loadedAhead)}
	if budget := int64(j.run.Plan.Config.MemoryBytes); max(n.queued, n.uncommitted, 2*n.loadedAhead) > budget {
		j.run.FailAbout(OverBudget, oracle.About().On(host.Name), "%s has %d KiB of memory for records, and holds %v", host.Name, budget>>10, n.holdings)
	}
}

// lagOf describes a replica of the flooded topic that lacks committed entries, if the node has one. One
// entry may be on its way, because a handover adds one.
func (j *Judge) lagOf(n *cluster.Node) testbed.Unmet {
	for _, r := range j.floodReplicas(n) {
		if last := j.run.Oracle.LastCommitted(r.Group); r.Applied+1 < last {
			return testbed.NotYet(oracle.About(oracle.Replicas).On(n.Host.Name).In(r.Group), "%s has applied %d of the %d entries of group %d", n.Host.Name, r.Applied, last, r.Group)
		}
	}
	return testbed.Unmet{}
}

func (j *Judge) floodReplicas(n *cluster.Node) []broker.ReplicaView {
	if n.Broker() == nil {
		return nil
	}
	return slices.DeleteFunc(n.Broker().Replicas(), func(r broker.ReplicaView) bool {
		p := j.run.Oracle.Meta().PartitionOf(r.Group)
		return p == nil || p.Topic.Name != plan.FloodTopic
	})
}
