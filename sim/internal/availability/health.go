package availability

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// condition is the state of a machine.
type condition string

const (
	healthy condition = "healthy"
	down    condition = "down"
	paused  condition = "paused"
	stalled condition = "stalled on its disk"
	full    condition = "out of disk space"
	// hanging: the lag of its disk is beyond what bounds allow for.
	hanging condition = "waiting for a disk that hangs"
	// impaired: the machine works, but badly, or the cluster does not know its new address yet. A
	// leader keeps its place then, so its group has no bound.
	impaired condition = "impaired"
)

// ampleSpace is the free space from which a node takes records, whatever happened before.
const ampleSpace = plan.ReserveBytes * 5 / 4

func conditionOf(h *world.Host) condition {
	switch {
	case !h.Up():
		return down
	case h.Paused():
		return paused
	case h.Impaired() || h.Disk.Impaired():
		return impaired
	case h.Disk.Stalled():
		return stalled
	case h.Disk.Free() < ampleSpace:
		return full
	case max(h.Disk.Lag().Syncs, h.Disk.Lag().Reads) > testbed.SlowestDisk:
		return hanging
	}
	return healthy
}

// nodeSet has bit i set if it contains cluster.Nodes[i].
type nodeSet uint64

// maxNodes is the number of nodes that a nodeSet can hold. Larger clusters are not judged.
const maxNodes = 64

func (s nodeSet) has(node int) bool { return node >= 0 && s&(1<<node) != 0 }

// machine is the state of a node or a client, and of its links to the nodes.
type machine struct {
	name      env.Endpoint
	life      uint64
	condition condition
	lag       disk.Lag
	// good has the nodes to which the link is good in both directions. open has those to which it
	// carries something in both directions, and heard those that get something from this machine.
	good, open, heard nodeSet
}

func inspect(w *world.World, h *world.Host, nodes []*cluster.Node) machine {
	m := machine{name: h.Name, life: h.Life(), condition: conditionOf(h), lag: h.Disk.Lag()}
	for i, n := range nodes {
		var out, in netsim.Quality
		if n.Host != h {
			out, in = w.Link(h, n.Host), w.Link(n.Host, h)
		}
		if out != netsim.Dead {
			m.heard |= 1 << i
		}
		if max(out, in) != netsim.Dead {
			m.open |= 1 << i
		}
		if max(out, in) == netsim.Good {
			m.good |= 1 << i
		}
	}
	return m
}

func (m *machine) runs() bool { return m.condition != down && m.condition != paused }

// health is the state of all nodes, as the world has it.
type health struct {
	nodes []machine
	// cliques are the largest sets of healthy nodes that all have good links with each other.
	cliques []nodeSet
	// changed is when a node or a link between nodes last changed.
	changed env.Time
}

func (h *health) update(w *world.World, nodes []*cluster.Node) {
	same := len(nodes) == len(h.nodes)
	h.nodes = append(h.nodes, make([]machine, len(nodes)-len(h.nodes))...)
	for i, n := range nodes {
		m := inspect(w, n.Host, nodes)
		if n.Recovering() {
			m.condition = down
		} else if m.runs() && (n.Unannounced() || n.FailsCalls()) {
			m.condition = impaired
		}
		same, h.nodes[i] = same && m == h.nodes[i], m
	}
	if !same {
		h.cliques, h.changed = cliques(h.nodes), w.Agenda.Now()
	}
}

// cliques adds the healthy nodes one by one. A node extends its neighbours in each clique so far.
func cliques(nodes []machine) []nodeSet {
	all := []nodeSet{0}
	for i, n := range nodes {
		if n.condition != healthy {
			continue
		}
		for _, c := range slices.Clone(all) {
			grown := c&n.good | 1<<i
			if !slices.ContainsFunc(all, func(other nodeSet) bool { return other&grown == grown }) {
				all = append(slices.DeleteFunc(all, func(other nodeSet) bool { return other&grown == other }), grown)
			}
		}
	}
	return all
}

// detours counts the nodes at which a Kafka client may lose time on its way to a clique. It returns false if
// one of them may keep the client: a node sends clients away only if it is cut off.
func (h *health) detours(client *machine, clique nodeSet) (n int, bounded bool) {
	for i, node := range h.nodes {
		if (clique & client.good).has(i) {
			continue
		}
		inTouch := (node.heard|h.reach(i)|h.where(func(m *machine) bool { return m.heard.has(i) }))&clique != 0
		if node.runs() && client.open.has(i) && (inTouch || node.condition != healthy || !client.good.has(i)) {
			return 0, false
		}
		n++
	}
	return n, true
}

// index returns the position of a host among the nodes, or -1.
func (h *health) index(host env.Endpoint) int {
	return slices.IndexFunc(h.nodes, func(m machine) bool { return m.name == host })
}

// running returns the nodes that are neither down nor paused.
func (h *health) running() nodeSet { return h.where((*machine).runs) }

// all returns all nodes.
func (h *health) all() nodeSet { return 1<<len(h.nodes) - 1 }

// isWhole reports whether all nodes are healthy, and have good links with each other.
func (h *health) isWhole() bool { return slices.Contains(h.cliques, h.all()) }

// up returns the nodes that have a process.
func (h *health) up() nodeSet { return h.where(func(m *machine) bool { return m.condition != down }) }

func (h *health) where(is func(*machine) bool) (s nodeSet) {
	for i := range h.nodes {
		if is(&h.nodes[i]) {
			s |= 1 << i
		}
	}
	return s
}

// describe says what is wrong with the nodes outside a clique.
func (h *health) describe(clique nodeSet) string {
	var well, unwell []string
	for i, n := range h.nodes {
		switch {
		case clique.has(i):
			well = append(well, string(n.name))
		case n.condition == healthy:
			unwell = append(unwell, fmt.Sprintf("; %s has bad links", n.name))
		default:
			unwell = append(unwell, fmt.Sprintf("; %s is %s", n.name, n.condition))
		}
	}
	return "Healthy and connected: " + strings.Join(well, ", ") + strings.Join(unwell, "")
}
