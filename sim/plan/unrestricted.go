package plan

// unrestricted may damage the data of a majority of the nodes. No fault
// rolls a node back to an older state, because no node can notice that by itself. If a majority
// were rolled back, acknowledged records would be lost without a trace.
var unrestricted = schedule{draw: (*generator).unrestricted}

func (g *generator) unrestricted() {
	g.plan.Unrestricted = true
	g.drawFamilies()
	g.plan.Families.Process, g.plan.Families.Disk, g.plan.Blackout = true, true, false
	g.drawFaults()
	g.damageManyNodes()
}

// damageManyNodes damages several nodes: the same place of a segment on each of them, their
// journals, or whole disks.
func (g *generator) damageManyNodes() {
	s := g.seed.Split("havoc")
	for range s.Between(1, 4) {
		at, kind := g.betweenScaled(s, 5_000, 50_000), BitFlip
		if s.Chance(1, 3) {
			kind = BadSector
		}
		hit := s.Between(2, int64(g.plan.Nodes))
		strength := s.Between(1, 8)
		for node := range hit {
			g.schedule(Fault{Kind: kind, At: at, Target: Target{Node: int(node) + 1}, Strength: strength})
		}
	}
	for node := range int64(g.plan.Nodes) {
		at := g.betweenScaled(s, 5_000, 55_000)
		switch s.Below(6) {
		case 0:
			g.schedule(Fault{Kind: []Kind{JournalRot, JournalRot, LostJournal}[s.Below(3)], At: at, Target: Target{Node: int(node) + 1}})
		case 1:
			if s.Chance(1, 3) {
				g.schedule(Fault{Kind: LostDisk, At: at, Target: Target{Node: int(node) + 1}})
			}
		}
	}
}
