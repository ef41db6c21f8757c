package convergence

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Unbalanced describes a raft group with the wrong leader, or a node that is the preferred
// leader of too many partitions, if there is one.
func (c *Check) Unbalanced() testbed.Unmet {
	m := c.run.Oracle.Meta()
	for _, t := range m.Topics() {
		for _, p := range t.Partitions {
			first := p.Replicas[0].Node
			if m.Demotions().Has(first) {
				first = m.Demotions().Leader(p, len(m.Nodes())).Node // LedByDemoted judges that choice
			}
			host, _, ok := c.run.Oracle.Leader(p.Group)
			if !ok || c.cluster.Named(host).MemberID() != first {
				about := oracle.About(oracle.Leaders).In(p.Group).On(c.hostsOf(p.Group)...)
				return testbed.NotYet(about, "%s is led by %s, but its preferred leader is %s%s", p, cmp.Or(host, "nobody"), c.cluster.NameOf(first), c.leaderKnows(p))
			}
		}
	}
	if u := findUneven(m.Topics(), m.Level() >= api.FlowLevel); u != nil {
		return testbed.NotYet(oracle.About(oracle.Preferences), "%s is the preferred leader of %d %s, and %s of only %d; they may differ by 1",
			c.cluster.NameOf(u.more), u.counts[u.more], u.what, c.cluster.NameOf(u.fewer), u.counts[u.fewer])
	}
	return c.LedByDemoted()
}

// LedByDemoted describes a raft group that a demoted node leads although another voter could, if there is one.
func (c *Check) LedByDemoted() testbed.Unmet {
	m := c.run.Oracle.Meta()
	for _, id := range c.wantedGroups() {
		host, _, ok := c.run.Oracle.Leader(id)
		if !ok || len(m.Demotions()) == 0 || !m.Demotions().Has(c.cluster.Named(host).MemberID()) {
			continue
		}
		for _, n := range m.Nodes() {
			votes := n.Voter
			if id != api.MetaGroup {
				_, votes = m.PartitionOf(id).ReplicaOn(n.ID)
			}
			if votes && !m.Demotions().Has(n.ID) {
				return testbed.NotYet(oracle.About(oracle.Leaders).In(id).On(host), "%s is demoted, and leads group %d although %s could", host, id, c.cluster.NameOf(n.ID))
			}
		}
	}
	return testbed.Unmet{}
}

// uneven is two nodes whose counts of preferred leaders should be closer. what says which partitions are counted.
type uneven struct {
	more, fewer api.NodeID
	counts      map[api.NodeID]int
	what        string
}

// findUneven returns nil if the preferred leaders are spread well. With byTopic each topic must be even,
// and the totals may differ where a handover would make a topic less so.
func findUneven(topics []*meta.Topic, byTopic bool) *uneven {
	total := countPreferred(topics...)
	for _, t := range topics {
		ofTopic := countPreferred(t)
		for _, p := range t.Partitions {
			first := p.Replicas[0]
			for _, other := range p.Replicas {
				if !first.Elected && total[first.Node] > total[other.Node]+1 && (!byTopic || ofTopic[first.Node] > ofTopic[other.Node]) {
					return &uneven{first.Node, other.Node, total, fmt.Sprintf("partitions, %s among them", p)}
				}
			}
			for _, other := range reachable(t, first.Node) {
				if byTopic && ofTopic[first.Node] > ofTopic[other]+1 {
					return &uneven{first.Node, other, ofTopic, "partitions of topic " + t.Name}
				}
			}
		}
	}
	return nil
}

func countPreferred(topics ...*meta.Topic) map[api.NodeID]int {
	counts := make(map[api.NodeID]int)
	for _, t := range topics {
		for _, p := range t.Partitions {
			counts[p.Replicas[0].Node]++
		}
	}
	return counts
}

// reachable lists the nodes to which a chain of handovers within a topic leads from a node.
func reachable(t *meta.Topic, from api.NodeID) []api.NodeID {
	nodes := []api.NodeID{from}
	for i := 0; i < len(nodes); i++ {
		for _, p := range t.Partitions {
			for _, r := range p.Replicas {
				if first := p.Replicas[0]; first.Node == nodes[i] && !first.Elected && !slices.Contains(nodes, r.Node) {
					nodes = append(nodes, r.Node)
				}
			}
		}
	}
	return nodes
}
