package broker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/coordinator"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file shows the state of a node to monitoring and to checks: its replicas, its consumer groups, the
// health of the cluster, and whether the node has caught up after its start.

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
			Group:   g.id,
			Replica: g.replica.ID(),
			Term:    status.Term,
			Leads:   g.replica.Leads(),
			Commit:  status.Commit,
			Applied: g.replica.Applied(),
			Conf:    conf,
			Folder:  g.replica.Folder(),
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
			Group:     g.id,
			Replica:   g.replica.ID(),
			Role:      s.Role,
			Term:      s.Term,
			Commit:    s.Commit,
			Applied:   g.replica.Applied(),
			Proposals: len(g.waiting),
			Reads:     g.replica.WaitingReads(),
		}
		if g.hasRecords() {
			v.Offset = g.partition().state.End()
			v.Fetches = g.partition().readers.Waiting()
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
	Restoring bool
	// SetAside counts the logs of earlier replicas that stay until this replica is complete.
	SetAside         int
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
		hasLog := g.replica != nil || g.restoring
		if p == nil || !hasLog {
			continue
		}
		v := PartitionView{Topic: p.Topic.Name, Partition: p.Number, Restoring: g.restoring}
		if p.Changing() {
			v.SetAside = len(n.journal.Aside(g.id))
		}
		if g.replica != nil {
			s := g.replica.Status()
			v.Leads = g.replica.Leads()
			v.Unapplied = uint64(s.Commit - g.replica.Applied())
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
			v := ConsumerGroupView{
				Group:      s.Name,
				State:      GroupStable,
				Members:    s.Members,
				Generation: uint64(s.Generation),
			}
			switch {
			case s.Members == 0:
				v.State = GroupEmpty
			case state.Rebalancing(s.Name):
				v.State = GroupRebalancing
			}
			v.Share = state.IsShare(s.Name)
			if !v.Share {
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
		m, isShard := g.machine.(*shardMachine)
		if !isShard || g.replica == nil || !g.replica.Serves() {
			continue
		}
		open, age := m.shard.OpenTransactions()
		count += open
		oldest = max(oldest, age)
	}
	return count, oldest
}

// Meta returns what this node knows of the meta group. The result led is true if the node has
// opened its replica of the group, and knows a leader. The result level is the cluster level: the
// highest version of commands that the logs may contain.
func (n *Node) Meta() (led bool, level api.Level) {
	led = n.meta.group.replica != nil && n.observer.notices.Led(n.observer.replicaOf(n.meta.group))
	return led, n.meta.state.Level()
}

// Identity returns the cluster and the node's id; "" and 0 while the node has none.
func (n *Node) Identity() (cluster string, id api.NodeID) { return n.identity.Cluster, n.identity.Node }

// ClusterView is the health of the cluster as one node sees it, for monitoring.
type ClusterView struct {
	// Nodes and Partitions count those of the whole cluster.
	Nodes, Partitions int
	// MissingNodes is how many more nodes the cluster needs for its intended size.
	MissingNodes int
	// Leaderless counts the partitions of the whole cluster for which this node knows no live leader.
	Leaderless int
	// UnderReplicated counts the partitions that this node leads, and that have fewer replicas in sync
	// than they should have. Only a leader can tell.
	UnderReplicated int
	// Members is empty unless this node leads the meta group, because only that node hears all others.
	Members []MemberView
}

// MemberView is a node of the cluster.
type MemberView struct {
	Node api.NodeID
	Down bool
}

// Cluster returns the health of the cluster. It changes nothing and needs no majority. Its cost is
// linear in the partitions of the cluster.
func (n *Node) Cluster() ClusterView {
	v := ClusterView{Nodes: len(n.meta.state.Nodes()), MissingNodes: n.meta.state.MissingNodes()}
	if n.meta.group.leads {
		for _, node := range n.meta.state.Nodes() {
			v.Members = append(v.Members, MemberView{node.ID, n.roster.isDown(node.ID)})
		}
	}

	for _, t := range n.meta.state.Topics() {
		v.Partitions += len(t.Partitions)
		for _, p := range t.Partitions {
			g := n.local.groups[p.Group]
			switch {
			case !n.hasLiveLeader(p.Group):
				v.Leaderless++
			case g != nil && g.leads && n.replicasInSync(g, p) < p.ExpectedReplicas():
				v.UnderReplicated++
			}
		}
	}
	return v
}

// AwaitedNodes returns how many nodes have yet to join a new cluster before this node is ready. The node's own
// Config.ClusterSize limits that, so that raising the cluster's setting takes no running node out of service.
func (n *Node) AwaitedNodes() int { return n.meta.state.AwaitedNodes(n.cfg.ClusterSize) }

// hasLiveLeader reports whether a partition has a leader.
func (n *Node) hasLiveLeader(id api.GroupID) bool {
	g := n.local.groups[id]
	runsHere := g != nil && g.replica != nil && !n.slowDisk.frozen[id]
	if runsHere {
		// A learner never forgets a leader, because it starts no election.
		if g.replica.Role().Leader != 0 && g.replica.Votes() {
			return true
		}
	}

	// The local replica may know no leader because it is new, removed or frozen. So the leader's
	// announcements decide.
	return n.directory.isAnnounced(id)
}

// replicasInSync counts the leader of g, which is on this node, and the followers that keep up with
// it. The old replica of a move counts until it is gone.
func (n *Node) replicasInSync(g *group, p *meta.Partition) int {
	count := 1
	for _, r := range p.Replicas {
		if r.ID == g.replica.ID() || !g.replica.InSync(r.ID) {
			continue
		}
		heardLately := n.clock.ticks-n.directory.sightings[r.Node].tick < n.cfg.stretch(silentTicks)
		if heardLately {
			count++
		}
	}
	return count
}

// logPlace says where a partition's log is: on this node, on other nodes, or deleted with its
// topic.
type logPlace uint8

const (
	logElsewhere logPlace = iota
	logHere
	logDeleted // the topic is gone
)

// followerLag counts the committed entries that the leader's slowest follower still lacks.
func followerLag(r *replica.Replica, s replica.Status) uint64 {
	// Entries that the leader has dropped do not count, because no follower will get them.
	dropped := uint64(0)
	if log := r.Store(); log != nil {
		dropped = uint64(log.First())
	}

	commit := uint64(s.Commit)
	most := uint64(0)
	for _, follower := range s.Progress {
		reached := min(max(follower.Match, dropped), commit)
		most = max(most, commit-reached)
	}
	return most
}

// lagOf returns how many records a consumer group has yet to read. unknown is the number of
// partitions for which this node cannot tell: it has no replica of the partition, or the group has
// committed no offset there.
func (n *Node) lagOf(shard *coordinator.Shard, name string) (lag uint64, unknown int) {
	d, _ := shard.Describe(name)
	committed := make(map[consumergroup.Partition]bool, len(d.Offsets))
	for _, o := range d.Offsets {
		if o.Offset < 0 {
			continue // a Kafka client may commit that it has no position
		}
		committed[o.Partition] = true
		log, place := n.logOf(o.Partition)
		switch place {
		case logHere:
			// Lag counts only records that can still be read. Deleted records do not count, nor does anything
			// after the last committed record below the stable offset.
			lag += uint64(log.Distance(max(log.LogStart(), o.Offset), log.CommittedEnd()))
		case logElsewhere:
			unknown++
		}
	}

	for _, m := range d.Members {
		for _, p := range slices.Concat(m.Keeps, m.Gives) {
			if committed[p] {
				continue
			}
			// The group has committed no offset here, so its lag is unknown. But if the log is
			// empty or deleted, nothing is left to read.
			log, place := n.logOf(p)
			hasRecords := place == logHere && log.LogStart() < log.CommittedEnd()
			if place == logElsewhere || hasRecords {
				unknown++
			}
		}
	}
	return lag, unknown
}

// logOf says whether a partition's log is on this node, only on others, or deleted. In the first case it also
// returns the log's state.
func (n *Node) logOf(p consumergroup.Partition) (*partition.State, logPlace) {
	t := n.meta.state.TopicByID(p.Topic)
	if t == nil && p.Topic <= n.meta.state.LastTopic() {
		return nil, logDeleted
	}
	if t == nil || int(p.Number) >= len(t.Partitions) {
		return nil, logElsewhere
	}
	g := n.local.groups[t.Partitions[p.Number].Group]
	if g == nil || g.replica == nil || !g.hasRecords() {
		return nil, logElsewhere
	}
	return g.partition().state, logHere
}

// A cluster is upgraded node by node. Meanwhile old and new nodes must derive the same state from
// the same logs. So each new kind of command requires a cluster level, a version number like
// Kafka's metadata.version. A log may contain the command only when the cluster has reached this
// level:
//
//	each node sends the highest level that its release supports, in each batch of messages
//	   | the meta group's leader sees that all nodes support a higher level
//	   v
//	an entry of the meta group's log raises the cluster's level
//	   | the leader of another group sees it
//	   v
//	an entry of that group's log raises the group's level
//
// Until the level is raised, nodes can go back to the earlier release.

// Level returns the cluster level as this node knows it. After a start it is too low for a moment.
func (n *Node) Level() api.Level { return n.meta.state.Level() }

const (
	// maxCatchUp is how long a CatchUp waits for replicas that make no progress.
	maxCatchUp api.Milliseconds = 5 * 60_000
	// maxLeaderless is how long a CatchUp waits for a partition without a leader. There is nobody to
	// catch up with, and the nodes that the partition lacks may be waiting for this one to be ready.
	maxLeaderless api.Milliseconds = 10_000
)

// CatchUp finds out when the replicas of a node have caught up after its start. Before that, stopping
// another node could leave a partition without a majority that has its records.
//
// A replica has caught up once a linearizable read on it has succeeded, because such a read waits
// until the replica has applied all that the leader had committed.
//
// The zero CatchUp is ready for use. It belongs to one run of one node, and to the node's driver.
type CatchUp struct {
	// replicas is nil before the first call of Check, and after the wait is over.
	replicas map[api.GroupID]*replicaCatchUp
	// giveUpAt is the node's uptime at which the wait ends.
	giveUpAt api.Milliseconds
	// progress is the sum of what the replicas that are behind have applied and copied.
	progress int64
	over     bool
}

type replicaCatchUp struct {
	reading, done bool
	// skipAt is the uptime from which the replica is not waited for; 0 while it knows a leader.
	skipAt api.Milliseconds
}

// Check returns an error while replicas are behind, and asks their leaders for the next call. Once
// it has returned nil, only replicas that are missing at the node's address are an error. Call it only
// after AskMeta has succeeded, because the node may not know all of its replicas before.
func (c *CatchUp) Check(n *Node) error {
	// These waits have no time limit, because a group has one voter fewer for as long as they last.
	if err := cmp.Or(n.replacer.checkWhole(), n.checkRebuilds()); err != nil {
		return err
	}
	if c.over {
		return nil
	}
	if c.replicas == nil {
		c.replicas = make(map[api.GroupID]*replicaCatchUp)
		c.giveUpAt = n.clock.uptime() + maxCatchUp
	}

	var behind []api.GroupID
	for _, p := range n.meta.state.ReplicasOn(n.identity.Node) {
		if c.replicas[p.Group] == nil {
			c.replicas[p.Group] = &replicaCatchUp{}
		}
		mine, _ := p.ReplicaOn(n.identity.Node)
		if c.replicas[p.Group].isBehind(n, n.local.groups[p.Group], mine) {
			behind = append(behind, p.Group)
		}
	}
	if n.awaitsMetaVote() {
		behind = append(behind, api.MetaGroup)
	}

	if len(behind) > 0 {
		c.noteProgress(n, behind)
		err := fmt.Errorf("%d of the node's replicas have yet to catch up, among them %s",
			len(behind), cmp.Or(n.directory.partitionName(behind[0]), "that of the meta group"))
		if n.clock.uptime() < c.giveUpAt {
			return err
		}
		n.trace(trace.Event{
			Level:  trace.Warn,
			Name:   "the node is ready although replicas are behind",
			Detail: err.Error(),
		})
	}

	c.replicas = nil
	c.over = true
	return nil
}

// checkRebuilds returns an error while a voter's log is restored from other replicas, or is set aside for a
// replica that has no vote yet.
func (n *Node) checkRebuilds() error {
	for _, g := range n.local.order {
		if p := n.meta.state.PartitionOf(g.id); g.restoring && p != nil && len(p.Replicas) > 1 {
			return fmt.Errorf("the node repairs its replica of %s", p)
		}
	}
	for _, log := range n.journal.AllAside() {
		p := n.meta.state.PartitionOf(log.Group)
		if p == nil {
			continue
		}
		if mine, _ := p.ReplicaOn(n.identity.Node); mine.Adding {
			return fmt.Errorf("the node rebuilds its replica of %s", p)
		}
	}
	return nil
}

// awaitsMetaVote reports whether the node is to become a voter of the meta group, and is not one yet.
func (n *Node) awaitsMetaVote() bool {
	me := n.meta.state.Node(n.identity.Node)
	voters, _ := n.meta.state.LiveMetaConfig(n.roster.downNodes())
	return me != nil && !me.Voter && slices.Contains(voters, me.MetaReplica())
}

// noteProgress extends the wait for as long as the replicas advance.
func (c *CatchUp) noteProgress(n *Node, behind []api.GroupID) {
	var sum int64
	for _, id := range behind {
		if g := n.local.groups[id]; g != nil && g.replica != nil {
			copied, _ := g.replica.Copying()
			sum += copied + int64(g.replica.Applied())
		}
	}
	if sum != c.progress {
		c.progress = sum
		c.giveUpAt = n.clock.uptime() + maxCatchUp
	}
}

// isBehind reports whether the node has to wait for its replica of g, and starts a read if so. g is
// nil for a replica that has yet to be created.
func (r *replicaCatchUp) isBehind(n *Node, g *group, listed meta.Replica) bool {
	// A learner can answer a read, but it is no part of a majority.
	isLearner := listed.Adding && !listed.Removing
	switch {
	case r.done && !isLearner:
		return false
	case g == nil || g.replica == nil:
		return true
	case n.observer.notices.Led(n.observer.replicaOf(g)):
		r.skipAt = 0
	case r.skipAt == 0:
		r.skipAt = n.clock.uptime() + maxLeaderless
	case n.clock.uptime() >= r.skipAt:
		return false
	}

	if !r.reading && !r.done {
		r.reading = true
		g.replica.Read(func(err error) {
			r.reading = false
			r.done = err == nil
		})
	}
	return true
}
