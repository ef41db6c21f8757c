package main

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// health is the state of a cluster, or of one of its raft groups. Scripts read its values in JSON
// output.
type health string

const (
	// healthy: every node and replica is there.
	healthy health = "ok"
	// degraded: everything works, but a node or replica is missing or behind.
	degraded health = "degraded"
	// noLeader: a majority answers but there is no leader, as during an election.
	noLeader health = "no leader"
	// noMajority: less than a majority answers, and there is no leader.
	noMajority health = "no majority"
)

// serves reports whether a raft group in this state has a leader.
func (h health) serves() bool { return h == healthy || h == degraded }

// nodeReports holds the status that each queried node reported.
type nodeReports struct {
	// heard holds every report, also those from nodes of other clusters.
	heard []*nodeReport
	// cluster is the id of the cluster whose status is shown.
	cluster string
	// The two maps hold only the reports of nodes that belong to the cluster above.
	nodes  map[uint64]*nodeReport
	groups map[uint64]map[uint64]*api.GroupStatus // by node and group
}

// viewCluster builds the cluster's status from the nodes' reports. The second result is true if the
// status is probably transient, as during an election.
func viewCluster(heard []*nodeReport) (v *clusterView, passing bool) {
	m, confirmed := chooseMetadata(heard)
	w := gather(heard, m.ClusterId)
	v = &clusterView{
		Cluster: m.ClusterId, Level: m.Level, Meta: w.viewMeta(m, confirmed), Nodes: []nodeView{}, Partitions: []partitionView{},
	}
	for _, node := range m.Nodes {
		v.Nodes = append(v.Nodes, w.viewNode(node, v.Meta.Leader))
	}
	v.MissingNodes, v.size = meta.MissingNodesIn(m)
	v.Strangers, v.DeadLinks = w.strangers(m), w.viewLinks(m)
	passing = len(v.DeadLinks) > 0 || confirmed && slices.ContainsFunc(v.Nodes, func(n nodeView) bool { return n.CutOff || n.Unconfirmed })
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			view, soon := w.viewPartition(t.Name, p, confirmed)
			passing = passing || soon
			v.Partitions = append(v.Partitions, view)
			v.Failures = append(v.Failures, w.viewFailures(v, view, p)...)
		}
	}
	v.Placement = v.viewPlacement(m)
	v.judge()
	return v, passing || v.Meta.State == noLeader || v.Meta.behind
}

// chooseMetadata chooses the metadata to use, from the cluster with the most answering nodes. It
// prefers metadata that a majority has confirmed. Without that, it takes the metadata that lists
// the most nodes. If several list equally many, the node that has applied the most entries wins.
func chooseMetadata(heard []*nodeReport) (m *api.MetadataResponse, confirmed bool) {
	answer := make(map[string]int)
	for _, t := range heard {
		if t.node != nil {
			answer[t.node.ClusterId]++
		}
	}
	// Rank a node first by how many answering nodes share its cluster id. A node that lost its disk
	// may have founded a new cluster on its own, and its metadata must not be chosen.
	rank := func(t *nodeReport) []int {
		return []int{answer[t.node.ClusterId], len(t.known.GetNodes()), int(statusOf(t.node, uint64(api.MetaGroup)).GetApplied())}
	}
	var best *nodeReport
	for _, t := range heard {
		if t.node != nil && (best == nil || slices.Compare(rank(t), rank(best)) > 0) {
			best = t
		}
	}
	for _, t := range heard {
		if t.confirmed != nil && t.confirmed.ClusterId == best.node.ClusterId {
			return t.confirmed, true
		}
	}
	return best.known, false
}

func statusOf(node *api.DescribeNodeResponse, group uint64) *api.GroupStatus {
	for _, g := range node.GetGroups() {
		if g.Group == group {
			return g
		}
	}
	return nil
}

func gather(heard []*nodeReport, cluster string) *nodeReports {
	w := &nodeReports{heard: heard, cluster: cluster, nodes: map[uint64]*nodeReport{}, groups: map[uint64]map[uint64]*api.GroupStatus{}}
	for _, t := range heard {
		if t.node.GetClusterId() != cluster {
			continue
		}
		w.nodes[t.node.NodeId] = t
		groups := make(map[uint64]*api.GroupStatus)
		for _, g := range t.node.Groups {
			groups[g.Group] = g
		}
		w.groups[t.node.NodeId] = groups
	}
	return w
}

// at returns the answer of the node at an address, or nil if that address was not asked.
func (w *nodeReports) at(address string) *nodeReport {
	if i := slices.IndexFunc(w.heard, func(t *nodeReport) bool { return t.address == address }); i >= 0 {
		return w.heard[i]
	}
	return nil
}

// quorum is the state of a raft group's voters.
type quorum struct {
	leader uint64 // the leader's node id, or 0 if there is no leader
	// voters is the number of voters, and answer is the number of those that answered.
	voters, answer int
	majority       bool
	// whole: none of the answering voters is still copying its log from another node.
	// missing: a voter's node answers, but does not have the replica.
	whole, missing bool
	// behind: a voter answers, but has not caught up with the leader.
	behind bool
}

func (q quorum) health() health {
	switch {
	case q.leader != 0 && q.whole && !q.behind && q.answer == q.voters:
		return healthy
	case q.leader != 0:
		return degraded
	case q.majority:
		return noLeader
	}
	return noMajority
}

// group works out a raft group's leader, and whether a majority of its voters answers. nodeOf maps
// replicas to nodes, as in the metadata. The voters are taken from the replicas' own reports,
// because the metadata may be stale. A joint configuration needs a majority in both halves.
func (w *nodeReports) group(id uint64, nodeOf map[uint64]uint64) quorum {
	q := quorum{whole: true}
	halves := [][]uint64{nil}
	for replica := range nodeOf {
		halves[0] = append(halves[0], replica)
	}
	var latest, applied *api.GroupStatus
	for replica, node := range nodeOf {
		g := w.groups[node][id]
		if g == nil || g.Replica != replica {
			continue
		}
		if applied == nil || g.Applied > applied.Applied {
			applied = g
		}
		// Ignore what a learner says about the leader. It starts no election, so it may name a
		// leader that is long gone.
		if g.Role != "learner" && (latest == nil || compareClaims(g, latest) > 0) {
			latest = g
		}
	}
	if len(applied.GetVoters()) > 0 {
		halves = [][]uint64{applied.Voters, applied.VotersOutgoing}
	}
	q.majority = true
	for _, half := range halves {
		answer := 0
		for _, replica := range half {
			groups, answers := w.groups[nodeOf[replica]]
			if g := groups[id]; g != nil && g.Replica == replica {
				answer++
				q.whole = q.whole && g.CopyBytes == 0
			} else {
				q.missing = q.missing || answers
			}
		}
		q.majority = q.majority && (len(half) == 0 || answer > len(half)/2)
		if len(half) > 0 && q.voters == 0 {
			q.voters, q.answer = len(half), answer
		}
	}
	q.leader = w.leader(id, latest, nodeOf)
	lead := w.groups[q.leader][id]
	q.behind = slices.ContainsFunc(lead.GetProgress(), func(p *api.PeerProgress) bool {
		return slices.Contains(lead.Voters, p.Replica) && w.groups[nodeOf[p.Replica]][id] != nil && !inSync(lead, p)
	})
	return q
}

// inSync reports whether a follower has caught up. During an upgrade the leader may be too old to
// say. The follower may then lack the few entries that are usually on their way.
func inSync(leader *api.GroupStatus, p *api.PeerProgress) bool {
	const inFlight = 16
	if p.InSync != nil {
		return *p.InSync
	}
	return p.State == "replicate" && p.Match+inFlight >= leader.Commit
}

// compareClaims orders the replicas' claims about who leads. The claim with the highest term wins.
// Within a term, a replica that says "I lead" wins.
func compareClaims(a, b *api.GroupStatus) int {
	own := func(g *api.GroupStatus) int {
		if g.Role == "leader" {
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(own(a), own(b)), cmp.Compare(a.LeaderReplica, b.LeaderReplica), cmp.Compare(b.Replica, a.Replica))
}

// leader returns the node that leads a group, according to a replica's claim. It returns 0 if the
// claim names no leader, or if the named node says that it does not lead.
func (w *nodeReports) leader(id uint64, claim *api.GroupStatus, nodeOf map[uint64]uint64) uint64 {
	node := nodeOf[claim.GetLeaderReplica()]
	if groups, answers := w.groups[node]; answers && groups[id].GetRole() != "leader" {
		return 0
	}
	return node
}

// viewMeta returns the status of the meta group. confirmed says that m came from a quorum read,
// which proves that the group has a leader and a majority, whichever nodes answered this command.
func (w *nodeReports) viewMeta(m *api.MetadataResponse, confirmed bool) metaView {
	nodeOf := make(map[uint64]uint64) // in the meta group, replica ids equal node ids
	for _, node := range m.Nodes {
		nodeOf[node.Id] = node.Id
	}
	q := w.group(uint64(api.MetaGroup), nodeOf)
	v := metaView{Voters: q.voters, Answer: q.answer, behind: q.behind}
	switch {
	case confirmed:
		q.leader = cmp.Or(q.leader, m.MetaLeader)
	case q.majority && w.nodes[q.leader] != nil && w.anyDiskLags():
		// A quorum read waits for syncs, so its absence is no reason to doubt a leader that answers.
	default:
		q.leader = 0
	}
	v.Leader = q.leader
	v.State = q.health()
	if confirmed && !v.State.serves() {
		v.State = degraded
	}
	return v
}

// viewNode describes a member of the cluster.
func (w *nodeReports) viewNode(node *api.NodeInfo, metaLeader uint64) nodeView {
	n := nodeView{ID: node.Id, Address: node.Address, Rack: node.Rack, Draining: node.Draining, Demoted: node.Demoted, Meta: metaRole(node, metaLeader)}
	n.ReplacedBy = node.ReplacedBy
	t := w.nodes[node.Id]
	if t == nil {
		n.Error = w.silenceReason(node)
		return n
	}
	n.Answers, n.Version, n.HighestLevel, n.LowSpace = true, t.node.Version, t.node.HighestLevel, t.node.LowSpace
	n.CutOff = t.known.GetCutOff()
	n.Unconfirmed = t.node.Unconfirmed
	n.Disk = viewDisk(t.node.Disk)
	if other := w.at(node.Address); other == nil || other.node.GetNodeId() != node.Id || other.node.GetClusterId() != w.cluster {
		n.AnswersAt = t.address
	}
	for _, g := range t.node.Groups {
		if api.GroupID(g.Group) == api.MetaGroup {
			continue
		}
		n.Replicas++
		if g.Role == "leader" {
			n.Leads++
		}
	}
	return n
}

// silenceReason explains why a member does not answer at its address.
func (w *nodeReports) silenceReason(node *api.NodeInfo) string {
	t := w.at(node.Address)
	switch {
	case node.Address == "":
		return "its address for this listener is unknown"
	case t == nil:
		return "not asked"
	case t.node == nil:
		return reason(t.err)
	case t.node.ClusterId != w.cluster:
		return "a node of another cluster answers there"
	}
	return fmt.Sprintf("node %d answers there", t.node.NodeId)
}

// strangers lists the nodes that answered but are not members of the cluster.
func (w *nodeReports) strangers(m *api.MetadataResponse) []strangerView {
	var list []strangerView
	for _, t := range w.heard {
		if t.node == nil || t.node.ClusterId == w.cluster && hasNode(m, t.node.NodeId) {
			continue
		}
		list = append(list, strangerView{At: t.address, Cluster: t.node.ClusterId, Node: t.node.NodeId})
	}
	return list
}

// viewPartition describes a partition. The second result is true if the partition's state may
// change in a moment, for example during an election.
//
// The leader may answer while a majority of the replicas does not. Then either the leader is
// isolated and will step down, or only this command cannot reach the others. The argument confirmed
// decides: if a quorum read of the metadata succeeded, viewPartition shows the leader. Otherwise it
// shows none.
func (w *nodeReports) viewPartition(topic string, p *api.PartitionInfo, confirmed bool) (v partitionView, soon bool) {
	nodeOf := make(map[uint64]uint64)
	for _, r := range p.Replicas {
		nodeOf[r.Replica] = r.Node
		if old := w.groups[r.Node][p.Group]; old != nil && r.Adding {
			nodeOf[old.Replica] = r.Node // a renewed replica votes for as long as it is needed
		}
	}
	q := w.group(p.Group, nodeOf)
	doubtful := q.leader != 0 && !q.majority
	if doubtful && !confirmed {
		q.leader = 0
	}
	v = viewPartition(topic, p, q.leader, w.groups)
	q.whole = q.whole && v.adding() == 0 && v.LostReplicas == 0
	v.State = q.health()
	return v, v.State == noLeader || q.missing || q.behind || doubtful
}
