package plan

// LostVolume: a node's volume is gone, and after Length a node with an empty disk starts at its address.
// Strength is one of the constants below.
const LostVolume Kind = "lost-volume"

// The strengths of LostVolume.
const (
	// VolumesUnmounted: all nodes stop. The target and others boot without their volumes, before the rest. They must
	// neither found a cluster nor join one. Then the volumes are mounted again.
	VolumesUnmounted = iota
	// VolumeReplace: the new node replaces the lost one, with no command.
	VolumeReplace
	// VolumeRefuse: the new node refuses to join. Then the volume is mounted again.
	VolumeRefuse
	// VolumeLostTwice is VolumeReplace, but the new node's volume is lost during the replacement.
	VolumeLostTwice
	// VolumeReturns is VolumeReplace, but the old volume is mounted again during the replacement.
	VolumeReturns
)

// lostVolumePercent is the share of the standard seeds that have one of volumeSchedules.
const lostVolumePercent = 4

var volumeSchedules = []schedule{lostVolume, unmountedVolumes}

// lostVolume is a swarm in which a volume is lost so early that the other faults hit its replacement.
var lostVolume = schedule{
	name: string(LostVolume), length: FullLength / 4, draw: (*generator).swarmWithLostVolumes, needs: LostVolume, sturdy: true,
}

// swarmWithLostVolumes draws a swarm, and turns its losses of nodes into losses of volumes.
func (g *generator) swarmWithLostVolumes() {
	g.swarm()
	if g.hasFault(Readdress) {
		return
	}
	g.plan.Scenario = &Staged{Name: string(LostVolume), Kinds: []Kind{LostVolume}}
	s := g.seed.Split(string(LostVolume))
	first := true
	for i := range g.plan.Faults {
		switch f := &g.plan.Faults[i]; f.Kind {
		case LostDisk, SecondCluster, JournalRot, LostJournal:
			f.Kind = LostVolume
			f.Inward = false
			f.At = max(f.At/3, quiet)
			f.Length /= 3
			f.Strength = s.Between(VolumeReplace, VolumeReturns)
			if first { // before other faults can take a node's data, which would rule this one out
				*f = Fault{Kind: LostVolume, At: quiet - 1, Length: f.Length, Strength: f.Strength, Target: Target{Node: 1 + int(s.Below(int64(g.plan.Nodes)))}}
				first = false
			}
		default:
			f.At = max(f.At, quiet)
		}
	}
}

// unmountedVolumes is an outage after which nodes boot without their volumes, followed by a swarm.
var unmountedVolumes = schedule{
	name: string(LostVolume), length: FullLength / 4, draw: (*generator).outageBeforeSwarm, needs: LostVolume, sturdy: true,
}

// outageBeforeSwarm draws a swarm, and moves it into the second half of the plan. Amid its crashes, an empty node
// would seldom live long enough to hear from all its peers.
func (g *generator) outageBeforeSwarm() {
	g.swarm()
	if g.hasFault(Readdress) || !g.plan.Families.Disk || g.plan.Nodes < 2 {
		return
	}
	g.plan.Scenario = &Staged{Name: string(LostVolume), Kinds: []Kind{LostVolume}}
	for i := range g.plan.Faults {
		f := &g.plan.Faults[i]
		f.At = (g.plan.Safety + f.At) / 2
		f.Length /= 2
		if f.Until > 0 {
			f.Until = (g.plan.Safety + f.Until) / 2
		}
	}
	node := 1 + int(g.seed.Split(string(LostVolume)).Below(int64(g.plan.Nodes)))
	g.schedule(Fault{Kind: LostVolume, At: quiet, Strength: VolumesUnmounted, Target: Target{Node: node}})
}
