package consumergroup

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// epochs allocates member epochs. From cluster level 1 on, all members of the coordinator share one
// counter. So a partition's new owner always has a higher epoch than all earlier owners, even if
// the consumer group was deleted and re-created. External stores can use this to refuse late
// writes; see api.FencingEpochs.
type epochs struct {
	// last is the newest epoch given out. It stays 0 at cluster level 0, where each member counts its
	// own epochs.
	last Epoch
}

// giveNewEpoch gives a member a new epoch.
func (e *epochs) giveNewEpoch(m *member) {
	if e.last == 0 {
		m.epoch++
		return
	}
	e.last++
	m.epoch = e.last
}

// raise applies a new cluster level (the version of the log formats). Level 1 replaces per-member
// epoch counters by a shared one, so on leaving level 0 every member gets a new epoch.
func (s *State) raise(level api.Level) {
	if s.level == 0 && level > 0 {
		s.epochs.last = api.FencingEpochs
		for _, name := range slices.Sorted(maps.Keys(s.groups)) {
			for _, m := range s.groups[name].sortedMembers() {
				s.epochs.giveNewEpoch(m)
			}
		}
	}
	was := s.level
	s.level = max(was, level)
	if was < api.SettingsLevel {
		s.beginChanges()
	}
}
