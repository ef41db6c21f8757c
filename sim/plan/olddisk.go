package plan

import (
	"slices"

	"github.com/reprise-mq/reprise/sim/internal/faultkind"
)

// OldDisk: an operator takes a snapshot of a node's disk, and starts a node from it after Length or later.
// Strength is one of the constants below.
const OldDisk Kind = "old-disk"

// The strengths of OldDisk.
const (
	// OldMachine: the whole disk goes back. With Fault.Inward all nodes lose power first, and the node
	// starts beside only one other. The node has to end, and is replaced.
	OldMachine = iota
	// OldJournal: only the journal goes back. The node has to refuse the old journal.
	// The operator then mounts the current one again.
	OldJournal
	// OldData: the same for all but the journal. It needs Config.Paired.
	OldData
	// ClonedFolder: a further machine starts from the snapshot, and has to end.
	ClonedFolder
)

// oldDisk is a swarm in which disks go back to earlier states.
var oldDisk = schedule{
	name: string(OldDisk), length: FullLength / 4, draw: (*generator).swarmWithOldDisks, needs: OldDisk, sturdy: true,
}

// swarmWithOldDisks draws a swarm, and lets old disks take the place of its other damage. A cluster can afford
// only one node that loses data.
func (g *generator) swarmWithOldDisks() {
	g.swarm()
	if g.hasFault(Readdress) {
		return
	}
	p, s := g.plan, g.seed.Split(string(OldDisk))
	p.Scenario = &Staged{Name: string(OldDisk), Kinds: []Kind{OldDisk}}
	p.Families.Disk = true
	p.Config.Paired = s.Chance(2, 3)
	p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return faultkind.Of(f.Kind).Traits&faultkind.Damages != 0 })
	for i, strength := range []int64{OldJournal, OldData, ClonedFolder, OldMachine} {
		g.schedule(Fault{
			Kind: OldDisk, Strength: strength, Inward: strength == OldMachine && s.Chance(2, 3),
			At:     quiet + Milliseconds(i)*p.Safety/8 + between(s, 0, int64(p.Safety/8)),
			Length: between(s, 300, int64(p.Safety/6)),
			Target: Target{Node: 1 + int(s.Below(int64(p.Nodes)))},
		})
	}
}
