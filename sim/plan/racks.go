package plan

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/reprise-mq/reprise/broker/prng"
)

// Faults and operator actions that concern placement.
const (
	// RackLoss: all nodes in the target's rack lose power, and restart after Length.
	RackLoss Kind = "rack-loss"
	// SetRack: a node is killed, and restarts after Length in the rack Fault.Rack.
	SetRack Kind = "set-rack"
	// Rebalance: an operator rebalances the replicas, Strength at a time, and again after the heal.
	Rebalance Kind = "rebalance"
	// Demote: an operator demotes a node, and undoes that after Length. If Strength is 1, the node stays demoted.
	Demote Kind = "demote"
)

// RackOf returns the first rack of the node with a number, from 1.
func (p *Plan) RackOf(node int) string {
	if len(p.Racks) == 0 {
		return ""
	}
	return p.Racks[(node-1)%len(p.Racks)]
}

var rackName = regexp.MustCompile(`^[\w.:/-]{0,128}$`)

// CheckRacks returns an error if a node would refuse one of the names.
func CheckRacks(names ...string) error {
	for _, name := range names {
		if !rackName.MatchString(name) {
			return fmt.Errorf("%.40q cannot name a rack; use up to 128 letters, digits and . _ - : /", name)
		}
	}
	return nil
}

// racksOf returns a rack for each letter. A dot stands for none.
func racksOf(letters string) (racks []string) {
	for _, letter := range letters {
		racks = append(racks, strings.Trim(string(letter), "."))
	}
	return racks
}

// addRacks gives a sixth of the plans racks and their faults.
func (g *generator) addRacks() {
	s, names := g.seed.Split("racks of nodes"), racksOf("aabbc.")
	if !s.Chance(1, 6) {
		return
	}
	anyRack := func() string { return names[s.Below(int64(len(names)))] }
	for range g.plan.Nodes + 2 {
		g.plan.Racks = append(g.plan.Racks, anyRack())
	}
	if g.plan.Families.Process {
		g.addFaults(s, RackLoss, s.Between(1, 2), func(s *prng.Stream, f *Fault) {
			drawCrash(s, f)
			f.Target = g.target(s)
		})
		g.addFaults(s, SetRack, s.Between(1, 3), func(s *prng.Stream, f *Fault) {
			f.Target, f.Length, f.Rack = g.target(s), between(s, 10, 1_000), anyRack()
		})
	}
	if g.plan.Families.Membership {
		g.addFaults(s, Rebalance, s.Between(1, 2), func(s *prng.Stream, f *Fault) { f.Strength = orExtreme(s, s.Between(1, 4), 100) })
	}
}

// growths are the ways in which the scenario's cluster gets its racks: the first nodes, those that
// join, and the new racks of the last first nodes. Node 1 is in a largest rack.
var growths = []struct{ first, joining, changed string }{
	{first: "aabbc"}, {first: "aaabc"}, {first: "aabbcc"}, {first: "aabb."}, {first: "aabcd"},
	{first: "aaa", joining: "bc"}, {first: "aaaa", joining: "bc"}, {first: "aaaaa", joining: "bbc"},
	{first: "aabb", joining: "c"}, {first: "aaabb", joining: "cc"}, {first: "abc", joining: "abc"},
	{first: "aaaaa", changed: "bc"}, {first: ".....", changed: "aabbc"},
}

// rackLoss takes a rack away twice. The first time the cluster has had only its own means to spread
// its groups. The second time an operator has rebalanced it, and then made one more change.
func (g script) rackLoss(s *prng.Stream, _ Milliseconds) {
	if g.hasFault(RackLoss) {
		return
	}
	p, growth := g.plan, growths[s.Below(int64(len(growths)))]
	p.Nodes, p.Racks, p.Replicas = len(growth.first), racksOf(growth.first+growth.joining), []int{3, 3, 4, 5}[s.Below(4)]
	for range growth.joining {
		g.schedule(Fault{Kind: Join, At: between(s, 2_000, 4_000)})
	}
	for i, rack := range racksOf(growth.changed) {
		node := p.Nodes - len(growth.changed) + i + 1
		g.schedule(Fault{Kind: SetRack, At: between(s, 2_000, 4_000), Length: 100, Target: Target{Node: node}, Rack: rack})
	}
	g.schedule(Fault{Kind: Rebalance, At: 25_000, Strength: s.Between(3, 6)})
	change := Fault{Kind: SetReplicas, At: 35_000, Target: Target{Topic: p.Workload.Topic}, Strength: s.Between(3, 5)}
	switch draw := s.Below(3); {
	case draw == 0:
		change.Kind = AddPartitions
	case draw == 1 && growth.joining != "":
		change = Fault{Kind: Leave, At: change.At, Target: Target{Node: int(s.Between(2, int64(p.Nodes)))}}
	}
	g.schedule(change)
	for _, at := range []Milliseconds{14_000, 49_000} {
		loss := Fault{Kind: RackLoss, At: at, Target: Target{Node: 1}}
		if s.Chance(1, 2) {
			loss.Target = g.anyLeader(s)
		}
		drawCrash(s, &loss)
		loss.Length = 10_000
		g.schedule(loss)
	}
}
