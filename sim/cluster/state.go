package cluster

import (
	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/recording"
)

// StateOf joins what a node says of a replica with what the oracle knows of its log.
func (c *Cluster) StateOf(host env.Endpoint, v broker.ReplicaView) recording.State {
	written, synced := c.run.Oracle.LogEnds(host, v.Group)
	return recording.State{
		Group: v.Group, Replica: v.Replica, Role: v.Role, Term: v.Term, Written: written, Synced: synced,
		Committed: v.Commit, Applied: v.Applied, Offset: v.Offset,
	}
}
