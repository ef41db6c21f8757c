package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
)

// placementView says how well the replicas are placed; see core.Placement. It has no part in the
// cluster's state, because scripts wait for that state after a node has joined or was drained.
type placementView struct {
	Uneven      bool     `json:"uneven"`
	Crowded     []string `json:"sharing_a_rack,omitempty"`
	Exposed     []string `json:"stopped_by_rack_loss,omitempty"`
	MetaExposed bool     `json:"meta_stopped_by_rack_loss"`
	// Fragile has the topics of which one stopped node takes a partition offline.
	Fragile []string `json:"stopped_by_node_loss,omitempty"`
	// Notes says the same in words, with what to do.
	Notes []string `json:"notes,omitempty"`
}

func (v *clusterView) viewPlacement(m *api.MetadataResponse) placementView {
	var rackless []string
	for _, n := range m.Nodes {
		if n.Rack == "" {
			rackless = append(rackless, fmt.Sprintf("node %d", n.Id))
		}
	}
	r := core.ReviewPlacement(m)
	p := placementView{Uneven: r.Uneven, Crowded: r.Crowded, Exposed: r.Exposed, MetaExposed: r.MetaExposed, Fragile: fragileTopics(m)}
	note := func(applies bool, text string) {
		if applies {
			p.Notes = append(p.Notes, text)
		}
	}
	some := func(list []string) string {
		return fmt.Sprintf("%d of %d partitions: %s", len(list), len(v.Partitions), firstOf(list))
	}
	fix := "; run 'reprise cluster rebalance'"
	if slices.ContainsFunc(v.Nodes, func(n nodeView) bool { return !n.Answers }) {
		fix += " when the missing nodes are back or removed"
	} else if api.Level(v.Level) < api.IntegrityLevel && slices.ContainsFunc(v.Nodes, func(n nodeView) bool { return n.Replicas == 0 }) {
		fix += ", but first remove any node that you have drained"
	}
	note(r.Uneven, "replicas are unevenly spread over the nodes"+fix)
	note(len(p.Fragile) > 0 && len(m.Nodes) > 1, "one stopped node takes these topics offline, wholly or in part: "+strings.Join(p.Fragile, ", ")+
		"; "+fragileRemedy("NAME"))
	note(len(r.Crowded) > 0, "replicas share a rack although another could take one, in "+some(r.Crowded)+fix)
	note(len(r.Exposed) > 0, "the loss of one rack would stop "+some(r.Exposed)+
		"; half of their replicas or more must share a rack: add nodes in other racks, or use 3 replicas over 3 racks")
	note(r.MetaExposed, "the loss of one rack would stop the meta group; its voters spread by themselves once nodes run in 3 racks")
	note(len(rackless) > 0 && v.hasRacks(), "nodes without --rack count as a rack each: "+firstOf(rackless))
	for _, n := range v.Nodes {
		note(n.Demoted, fmt.Sprintf("node %d is demoted, and leads only what no other node can; end that with 'reprise cluster demote --node %[1]d --undo'", n.ID))
		if text := v.replacementNote(n); text != "" {
			p.Notes = append(p.Notes, text)
		} else if n.Draining {
			p.Notes = append(p.Notes, drainNote(n.ID, core.CountReplicas(m, n.ID)))
		}
	}
	return p
}

// replacementNote describes a missing node whose address another has taken, or returns "".
func (v *clusterView) replacementNote(old nodeView) string {
	i := slices.IndexFunc(v.Nodes, func(n nodeView) bool {
		return n.ID == old.ReplacedBy || old.ReplacedBy == 0 && n.Answers && n.Address == old.Address
	})
	if old.Answers || i < 0 {
		return ""
	}
	left := 0
	var stuck []string
	for _, p := range v.Partitions {
		if !slices.ContainsFunc(p.Replicas, func(r replicaView) bool { return r.Node == old.ID }) {
			continue
		}
		left++
		if p.State == noMajority {
			stuck = append(stuck, fmt.Sprintf("%s/%d", p.Topic, p.Partition))
		}
	}

	successor := v.Nodes[i].ID
	switch {
	case !old.Draining:
		return fmt.Sprintf("node %d has the address of node %d; if the data of node %[2]d is lost, "+
			"restart node %[1]d with --empty-folder replace", successor, old.ID)
	case len(stuck) > 0:
		return fmt.Sprintf("the replacement of node %d by node %d is stuck, because %s have no majority; start the nodes that are down, "+
			"mount the old volume, or see 'reprise cluster recover --help'", old.ID, successor, firstOf(stuck))
	case old.ReplacedBy == 0:
		return fmt.Sprintf("node %d has the address of node %d, which is draining (replicas left: %d); unless node %[1]d runs with "+
			"--empty-folder replace, finish with 'reprise cluster drain --node %[2]d' and 'reprise cluster remove --node %[2]d'", successor, old.ID, left)
	}
	return fmt.Sprintf("node %d is replacing node %d (replicas left: %d), and then removes it", successor, old.ID, left)
}

func drainNote(node uint64, left int) string {
	state, next := "drained", "remove"
	if left > 0 {
		state, next = fmt.Sprintf("draining (replicas left: %d)", left), "drain"
	}
	return fmt.Sprintf("node %d is %s and gets no new replicas; finish with 'reprise cluster %s --node %[1]d', or run 'reprise cluster drain --node %[1]d --undo'", node, state, next)
}

func (v *clusterView) hasRacks() bool {
	return slices.ContainsFunc(v.Nodes, func(n nodeView) bool { return n.Rack != "" })
}
