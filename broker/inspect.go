package broker

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// GroupView is the internal state of one replica, for checks by other packages.
type GroupView struct {
	Group   api.GroupID
	Replica api.ReplicaID
	Term    api.Term
	Leads   bool
	Commit  api.Index
	Applied api.Index
	// State is the saved state of the group's state machine after the entry with the index Applied.
	State []byte
	Conf  *raftpb.ConfState
	// Folder is the folder of the log's current segments. It is "" in a new replica that still
	// waits for a snapshot.
	Folder string
	// While a log is being copied to this replica, CopyBytes is that log's size and Copied is how
	// much of it has arrived. Otherwise both are 0.
	Copied, CopyBytes int64
}

// Inspect returns the internal state of every replica, ascending by group. It changes nothing.
func (n *Node) Inspect() []GroupView {
	var views []GroupView
	for _, g := range n.local.order {
		if g.replica == nil {
			continue
		}
		conf, _ := g.replica.Conf()
		status := g.replica.Status()
		view := GroupView{
			Group: g.id, Replica: g.replica.ID(), Term: status.Term, Leads: g.replica.Leads(),
			Commit: status.Commit, Applied: g.replica.Applied(), Conf: conf, Folder: g.replica.Folder(),
		}
		view.Copied, view.CopyBytes = g.replica.Copying()
		view.State = g.machine.Save()
		views = append(views, view)
	}
	return views
}

// ReplicaView is one replica's raft status, with counts of the requests that wait on it.
type ReplicaView struct {
	Group           api.GroupID
	Replica         api.ReplicaID
	Role            string // see replica.Status.Role for the values
	Term            api.Term
	Commit, Applied api.Index
	// Offset is the partition's next offset after the entry with the index Applied.
	Offset api.Offset
	// Proposals is how many commands wait here to be applied, and Fetches how many requests wait here
	// for new records.
	Proposals, Fetches int
	// Reads is how many requests wait here until a majority confirms the leader.
	Reads int
}

// Replicas returns the state of every replica, ascending by group. It changes nothing and is cheap.
func (n *Node) Replicas() []ReplicaView {
	var views []ReplicaView
	for _, g := range n.local.order {
		if g.replica == nil {
			continue
		}
		s := g.replica.Status()
		v := ReplicaView{
			Group: g.id, Replica: g.replica.ID(), Role: s.Role, Term: s.Term, Commit: s.Commit, Applied: g.replica.Applied(),
			Proposals: len(g.waiting), Reads: g.replica.WaitingReads(),
		}
		if g.hasRecords() {
			v.Offset, v.Fetches = g.partition().state.End(), g.partition().readers.Waiting()
		}
		views = append(views, v)
	}
	return views
}

// Awaited returns the addresses of the nodes whose answers this node waits for, each once, sorted.
func (n *Node) Awaited() (nodes []env.Endpoint) {
	for _, id := range slices.Sorted(maps.Keys(n.calls.waiting)) {
		nodes = append(nodes, n.calls.waiting[id].to)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// PartitionView is a partition's replica on this node, for monitoring.
type PartitionView struct {
	Topic     string
	Partition api.Partition
	Leads     bool
	// Restoring: the log is damaged, and is being restored.
	Restoring        bool
	LogStart, LogEnd api.Offset
	// Unapplied is how many committed entries are not applied here yet. On a leader, Behind is how
	// many committed entries its slowest follower lacks.
	Unapplied, Behind uint64
	// Compaction is nil unless the partition is compacted, or has cleaned records.
	Compaction *api.CompactionStatus
}

// Partitions returns the partitions with a replica on this node, ascending by group. It changes
// nothing and is cheap.
func (n *Node) Partitions() []PartitionView {
	var views []PartitionView
	for _, g := range n.local.order {
		p := n.meta.state.PartitionOf(g.id)
		if p == nil || g.replica == nil && !g.restoring {
			continue
		}
		v := PartitionView{Topic: p.Topic.Name, Partition: p.Number, Restoring: g.restoring}
		if g.replica != nil {
			s := g.replica.Status()
			v.Leads, v.Unapplied = g.replica.Leads(), uint64(s.Commit-g.replica.Applied())
			v.LogStart, v.LogEnd = g.bounds()
			v.Compaction = g.compactionStatus()
			v.Behind = followerLag(g.replica, s)
		}
		views = append(views, v)
	}
	return views
}

// States of a consumer group.
const (
	GroupEmpty       = "empty"       // it has no members
	GroupStable      = "stable"      // every partition is owned by the member that is to own it
	GroupRebalancing = "rebalancing" // a partition has yet to be given up by its old owner, or granted to its new one
)

// ConsumerGroupView is a consumer group that this node coordinates, for monitoring.
type ConsumerGroupView struct {
	Group      string
	State      string
	Members    int
	Generation uint64
	// Lag is the number of records that the group has yet to read, as far as this node knows.
	Lag uint64
	// Unknown is the number of partitions whose lag this node does not know; see Node.lagOf.
	Unknown int
	// Share is set for a share group, whose lag is in Node.Shares.
	Share bool
}

// ConsumerGroups returns the consumer groups that this node coordinates, sorted by name within each
// shard. It changes nothing. Its cost grows with the number of committed offsets.
func (n *Node) ConsumerGroups() []ConsumerGroupView {
	var views []ConsumerGroupView
	for _, g := range n.local.order {
		m, isShard := g.machine.(*shardMachine)
		if !isShard || g.replica == nil || !g.replica.Serves() {
			continue
		}
		state := m.shard.State()
		for _, s := range state.Groups() {
			v := ConsumerGroupView{Group: s.Name, State: GroupStable, Members: s.Members, Generation: uint64(s.Generation)}
			switch {
			case s.Members == 0:
				v.State = GroupEmpty
			case state.Rebalancing(s.Name):
				v.State = GroupRebalancing
			}
			if v.Share = state.IsShare(s.Name); !v.Share {
				v.Lag, v.Unknown = n.lagOf(g.shard(), s.Name)
			}
			views = append(views, v)
		}
	}
	return views
}

// OpenTransactions returns how many of the transactions that this node coordinates are not complete,
// and the age of the oldest. It changes nothing.
func (n *Node) OpenTransactions() (count int, oldest api.Milliseconds) {
	for _, g := range n.local.order {
		if m, isShard := g.machine.(*shardMachine); isShard && g.replica != nil && g.replica.Serves() {
			open, age := m.shard.OpenTransactions()
			count, oldest = count+open, max(oldest, age)
		}
	}
	return count, oldest
}

// Meta returns what this node knows of the meta group. The result led is true if the node has
// opened its replica of the group, and knows a leader. The result level is the cluster level: the
// highest version of commands that the logs may contain.
func (n *Node) Meta() (led bool, level api.Level) {
	return n.meta.group.replica != nil && n.observer.notices.Led(n.observer.replicaOf(n.meta.group)), n.meta.state.Level()
}

// Identity returns the cluster and the node's id; "" and 0 while the node has none.
func (n *Node) Identity() (cluster string, id api.NodeID) { return n.identity.Cluster, n.identity.Node }
