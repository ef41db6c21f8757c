package plan

import "github.com/reprise-mq/reprise/broker/prng"

// addWear gives some dense plans the faults of disks and clocks that stop little work. Much code deals with
// them, and as one kind among all they would be too rare.
func (g *generator) addWear() {
	p, s := g.plan, g.seed.Split("wear")
	late := func() Milliseconds { return between(s, int64(p.Safety/2), int64(p.Safety-200)) }
	if p.Families.Clock && s.Chance(1, 4) {
		target := g.sharedPartition(s)
		if p.Families.Load {
			g.schedule(Fault{Kind: RogueProducer, At: denseStart, Length: p.Safety, Target: target, Strength: s.Between(20, 40)})
		}
		g.skipDays(s, late(), target)
	}
	if !p.Families.Disk || p.Fragile() {
		return
	}
	victim := Target{Node: int(g.damagedNode()) + 1}
	switch s.Below(6) {
	case 0, 1, 2:
		g.rot(s, late(), victim)
	case 3:
		g.schedule(Fault{Kind: JournalRot, At: p.Safety - 200, Target: victim})
	default:
		g.schedule(Fault{Kind: StaleRead, At: denseStart, Moment: Starting, Strength: s.Between(1, 2)})
	}
}

// rot damages several segments of a node. The first reads for their repair miss a write on the other nodes.
func (g *generator) rot(s *prng.Stream, at Milliseconds, victim Target) {
	g.plan.Config.CheckpointBytes = 2 * kibi // damage needs synced segments
	g.schedule(Fault{Kind: oneOf(s, BitFlip, BitFlip, BadSector), At: at, Target: victim, Strength: logBetween(s, 8, 40)})
	for node := range g.plan.Nodes {
		if source := (Target{Node: node + 1}); source != victim {
			g.schedule(Fault{Kind: StaleRead, At: at, Target: source, Moment: Mending, Strength: 2})
		}
	}
}

// skipDays lets the wall clock of a partition's leader jump ahead by one to two days.
func (g *generator) skipDays(s *prng.Stream, at Milliseconds, partition Target) {
	partition.Role = Leader
	g.schedule(Fault{Kind: WallJump, At: at, Length: between(s, 500, 5_000), Target: partition, Strength: s.Between(25*hour, 48*hour)})
}
