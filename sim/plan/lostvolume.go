package plan

// LostVolume: a node's volume is gone, and after Length a node with an empty disk starts at its address.
// Strength is one of the constants below.
const LostVolume Kind = "lost-volume"

// The strengths of LostVolume.
const (
	// VolumeJoin: the new node joins beside the lost one, which an operator then drains and removes.
	VolumeJoin = iota
	// VolumeReplace: the new node replaces the lost one, with no command.
	VolumeReplace
	// VolumeRefuse: the new node refuses to join. Then the volume is mounted again.
	VolumeRefuse
	// VolumeLostTwice is VolumeReplace, but the new node's volume is lost during the replacement.
	VolumeLostTwice
	// VolumeReturns is VolumeReplace, but the old volume is mounted again during the replacement.
	VolumeReturns
)

// drawLostVolumes turns the losses of nodes into losses of volumes, in half of the plans whose addresses stay.
func (g *generator) drawLostVolumes(faults schedule) {
	p := g.plan
	admitted := faults.name == "" && p.Seed > quotedSeeds && !p.Unrestricted && !g.hasFault(Readdress) && !g.hasFault(LostMajority)
	s := g.seed.Split(string(LostVolume))
	if !admitted || !s.Chance(1, 2) {
		return
	}
	for i := range p.Faults {
		switch f := &p.Faults[i]; f.Kind {
		case LostDisk, SecondCluster, JournalRot, LostJournal:
			f.Kind = LostVolume
			f.Inward = false
			f.Strength = s.Between(VolumeJoin, VolumeReturns)
		}
	}
}
