package broker

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/replica"
)

// These methods of Node exist only so that programs written for an earlier release still compile.
// Each does what a method of replica.Host or replica.Copier does.

// Changed implements replica.Host.
//
// Deprecated: it is internal to the node, and programs have no need for it.
func (n *Node) Changed(r *replica.Replica) { n.host.Changed(r) }

// CopyFrom requests a range of a segment from the given replica.
//
// Deprecated: it is internal to the node, and programs have no need for it.
func (n *Node) CopyFrom(group api.GroupID, from api.ReplicaID, file api.Index, position int64, length int, done func([]byte, error)) {
	n.host.CopyFrom(group, from, file, position, length, done)
}

// CopyFromAny requests a range of a segment from any other replica.
//
// Deprecated: it is internal to the node, and programs have no need for it.
func (n *Node) CopyFromAny(id api.GroupID, attempt int, segment api.Index, position int64, length int, done func([]byte, error)) {
	n.host.CopyFromAny(id, attempt, segment, position, length, done)
}

// Dirty implements replica.Host.
//
// Deprecated: it is internal to the node, and programs have no need for it.
func (n *Node) Dirty(r *replica.Replica) { n.host.Dirty(r) }

// LogLost reports that no other replica can repair a damaged log.
//
// Deprecated: it is internal to the node, and programs have no need for it.
func (n *Node) LogLost(id api.GroupID) { n.host.LogLost(id) }

// Pause calls the function then after a backoff, as replica.Copier.RetryLater does.
//
// Deprecated: it is internal to the node, and programs have no need for it.
func (n *Node) Pause(times int, then func()) { n.host.RetryLater(times, then) }

// Transmit implements replica.Host.
//
// Deprecated: it is internal to the node, and programs have no need for it.
func (n *Node) Transmit(group api.GroupID, m *raftpb.Message) { n.host.Transmit(group, m) }

// Waits is equivalent to replica.Copier.NeedsLog.
//
// Deprecated: it is internal to the node, and programs have no need for it.
func (n *Node) Waits(id api.GroupID) bool { return n.host.NeedsLog(id) }
