package plan

import "github.com/reprise-mq/reprise/broker/prng"

// Faults that change the addresses of nodes.
const (
	// Readdress: some nodes are killed, the target first, and restart at new addresses after
	// Length. Strength says how many nodes. If Fault.Inward is set, they swap addresses with each
	// other instead.
	Readdress Kind = "new-address"
	// SecondCluster: a node loses its disk, and founds a new cluster at its old address. In the old
	// cluster another node replaces it, as for LostDisk. With Inward, the nodes of the old cluster
	// cannot reach it for half of Length.
	SecondCluster Kind = "second-cluster"
)

// addAddressFaults adds faults that restart nodes at other addresses. One in three plans with
// process faults gets them.
func (g *generator) addAddressFaults() {
	s := g.seed.Split("addresses")
	if !g.plan.Families.Process || !s.Chance(1, 3) {
		return
	}
	for range s.Between(1, 2) {
		script{g}.newAddresses(s, g.betweenScaled(s, 3_000, 50_000))
	}
}

// lostDisk chooses at random what happens to a node that loses its disk: it never comes back, or it
// founds a second cluster.
func (g *generator) lostDisk() Kind {
	return []Kind{LostDisk, SecondCluster}[g.seed.Split("second cluster").Below(2)]
}

// newAddresses restarts one node, a majority or all nodes, at new addresses or at each other's.
// Sometimes a node loses power soon after that, while the nodes look for each other.
func (g script) newAddresses(s *prng.Stream, at Milliseconds) {
	nodes := int64(g.plan.Nodes)
	f := Fault{Kind: Readdress, At: at, Length: between(s, 10, 2_000), Target: g.target(s), Inward: s.Chance(1, 4)}
	f.Strength = []int64{1, nodes/2 + 1, nodes, nodes}[s.Below(4)]
	if f.Inward {
		f.Strength = max(f.Strength, 2)
	}
	g.schedule(f)
	if s.Chance(1, 3) {
		c := Fault{Kind: Crash, At: at + f.Length + between(s, 100, 3_000), Target: Target{Node: int(s.Between(1, nodes))}}
		drawCrash(s, &c)
		g.schedule(c)
	}
}

// foundsAgain makes a node lose its disk and start a new cluster of its own. The original cluster
// loses the node for good, so this happens at most once in a plan.
func (g script) foundsAgain(s *prng.Stream, at Milliseconds) {
	if g.hasFault(SecondCluster) {
		return
	}
	f := Fault{Kind: SecondCluster, At: at, Length: between(s, 1_000, 8_000), Target: g.target(s), Inward: s.Chance(1, 2)}
	g.schedule(f)
	if f.Inward { // one client is on the second cluster's side of the cut
		g.plan.Families.Network = true
		for node := range g.plan.Nodes {
			g.schedule(Fault{Kind: CutClient, At: at, Length: f.Length / 2, Target: Target{Node: node + 1}, Client: g.plan.Workload.Clients - 1})
		}
	}
}
