package nemesis

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/clients"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// network injects faults into the network.
type network struct {
	run     *testbed.Run
	cluster *cluster.Cluster
	clients *clients.Clients
	// uncounted has the plan indexes of the active network cuts that countCuts has not counted yet.
	uncounted []int
}

// disturb starts a network fault. The fault ends after its planned length, or with the run's fault
// phase if that ends first.
func (w *network) disturb(i *injection) bool {
	if i.node == nil {
		return false
	}
	if i.fault.Kind != plan.Weather {
		w.uncounted = append(w.uncounted, i.index)
	}
	w.run.World.StartFault(i.index, w.networkFault(i))
	target := string(i.node.Host.Name)
	if i.fault.Kind == plan.Weather {
		i.node, target = nil, "all links"
	}
	w.run.LogFault(i.fault, target, histories.Begin)
	i.endLater(func() {
		w.run.World.HealFault(i.index)
		w.uncounted = slices.DeleteFunc(w.uncounted, func(index int) bool { return index == i.index })
	})
	return true
}

// countCuts is called when a network cut has dropped traffic. If a client's operation is in
// progress, countCuts adds the active cuts to the run's statistics. Each cut counts only once.
func (w *network) countCuts() {
	if w.run.Pending() > 0 {
		w.run.Counts.Cuts += len(w.uncounted)
		w.uncounted = nil
	}
}

// networkFault turns a fault of the plan into a fault of the simulated network. The result says
// which links have the fault, and what is wrong with them.
func (w *network) networkFault(i *injection) netsim.Fault {
	f, node := i.fault, string(i.node.Host.Name)
	others, clients := w.cluster.NamesExcept(i.node), w.clientNames()
	switch f.Kind {
	case plan.Weather:
		return netsim.Fault{Worse: f.Worse}
	case plan.CutOff:
		return netsim.Fault{Sides: netsim.Isolate(node, append(others, clients...)), Cut: true}
	case plan.OneWay:
		sides := netsim.Isolate(node, others)
		if f.Inward {
			sides[0], sides[1] = sides[1], sides[0]
		}
		return netsim.Fault{Sides: sides, OneWay: true, Cut: true}
	case plan.Bridge, plan.Ring:
		return netsim.Fault{Sides: notTransitive(f.Kind, node, others), OneWay: f.OneWay, Cut: true}
	case plan.CutPair:
		if len(others) == 0 {
			return netsim.Fault{} // a single node has no link to cut
		}
		other := others[draw(w.run, f, drawPeer, int64(len(others)))]
		if f.Inward {
			node, other = other, node
		}
		return netsim.Fault{Sides: [][]string{{node}, {other}}, OneWay: f.OneWay, Cut: true}
	case plan.Flap:
		length := netsim.Time(env.Time(f.Length) * env.Millisecond)
		return netsim.Fault{Sides: netsim.Isolate(node, others), Cut: true, Flap: length / netsim.Time(max(f.Strength, 1))}
	case plan.CutClients:
		return netsim.Fault{Sides: [][]string{{node}, clients}, Cut: true}
	case plan.CutClient:
		return netsim.Fault{Sides: [][]string{{node}, {clients[f.Client%len(clients)]}}, Cut: true}
	}
	return netsim.Fault{Sides: netsim.Isolate(node, others), Cut: true}
}

// notTransitive returns the sides of a partial network partition. In a ring, each node reaches only
// its neighbours. In a bridge, only the given node reaches both halves of the other nodes.
func notTransitive(kind plan.Kind, node string, others []string) [][]string {
	if kind == plan.Ring {
		return netsim.Ring(append(others, node))
	}
	half := len(others) / 2
	return netsim.Bridge(node, others[:half], others[half:])
}

func (w *network) clientNames() []string {
	var names []string
	if w.run.Program != nil {
		names = slices.Clone(w.run.Program.Hosts)
	}
	for _, c := range w.clients.All {
		names = append(names, string(c.Host.Name))
	}
	return names
}
