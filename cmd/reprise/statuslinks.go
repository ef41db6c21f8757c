package main

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// linkView is a dead link between two nodes that both run.
type linkView struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
	// OneWay: messages from To still reach From.
	OneWay bool `json:"one_way"`
	// Via is a node that forwards the messages, or 0 if an end has no detour.
	Via uint64 `json:"via"`
}

func (l linkView) String() string {
	name := fmt.Sprintf("between node %d and node %d", l.From, l.To)
	if l.OneWay {
		name = fmt.Sprintf("from node %d to node %d", l.From, l.To)
	}
	if l.Via == 0 {
		return name + " (no detour)"
	}
	return fmt.Sprintf("%s (detour through node %d)", name, l.Via)
}

// viewLinks joins what the two ends of each link say of it.
func (w *nodeReports) viewLinks(m *api.MetadataResponse) (links []linkView) {
	for i, a := range m.Nodes {
		for _, b := range m.Nodes[i+1:] {
			atA, atB := w.deadLink(m, a.Id, b.Id), w.deadLink(m, b.Id, a.Id)
			l, bothAnswer := linkView{From: a.Id, To: b.Id, Via: max(atA.GetVia(), atB.GetVia())}, w.nodes[a.Id] != nil && w.nodes[b.Id] != nil
			switch {
			case atA == nil && atB == nil, !bothAnswer && l.Via == 0: // a node that is down has no links
				continue
			case atA != nil && !atA.Silent:
				l.OneWay = true
			case atB != nil && !atB.Silent:
				l.From, l.To, l.OneWay = b.Id, a.Id, true
			}
			if bothAnswer {
				l.Via = min(atA.GetVia(), atB.GetVia())
			}
			links = append(links, l)
		}
	}
	return links
}

// deadLink returns what a node says of its link to another, or nil if it knows of no failure. Below
// api.FlowLevel no link is probed, but a leader must hear its followers.
func (w *nodeReports) deadLink(m *api.MetadataResponse, at, other uint64) *api.DeadLink {
	if w.nodes[at] == nil {
		return nil
	}
	node := w.nodes[at].node
	if i := slices.IndexFunc(node.DeadLinks, func(l *api.DeadLink) bool { return l.Node == other }); i >= 0 {
		return node.DeadLinks[i]
	}
	// The first releases do not say whom they hear.
	unheard := len(node.Heard) > 0 && !slices.ContainsFunc(node.Heard, func(n *api.NodeAddress) bool { return n.NodeId == other })
	leadsOther := func(g *api.GroupStatus) bool {
		return g.Role == "leader" && slices.Contains(g.Voters, w.groups[other][g.Group].GetReplica())
	}
	if api.Level(m.Level) < api.FlowLevel && unheard && slices.ContainsFunc(node.Groups, leadsOther) {
		return &api.DeadLink{Node: other, Silent: true}
	}
	return nil
}

// judgeLinks reports dead links, and nodes that answer clients but do not reach the meta group.
func (v *clusterView) judgeLinks(worsen func(health, string, ...any)) {
	var links, cutOff []string
	for _, l := range v.DeadLinks {
		links = append(links, l.String())
	}
	for _, n := range v.Nodes {
		if n.CutOff && v.Meta.State.serves() {
			cutOff = append(cutOff, fmt.Sprintf("node %d", n.ID))
		}
	}
	if len(links) > 0 {
		worsen(degraded, "the link is dead %s; check routes and firewalls", firstOf(links))
	}
	if len(cutOff) > 0 {
		worsen(degraded, "cut off from the leader of the meta group: %s", firstOf(cutOff))
	}
	if v.Meta.State.serves() && (len(cutOff) > 0 || slices.ContainsFunc(v.DeadLinks, func(l linkView) bool { return l.Via == 0 })) {
		if v.Works == everythingWorks {
			v.Works = "running producers and consumers"
		}
		v.Works += "; transactions, groups and new clients may wait if they need nodes that do not reach each other"
	}
}
