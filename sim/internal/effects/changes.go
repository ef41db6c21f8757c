package effects

import (
	"maps"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// checkChanges requires that a reader of api.OffsetsTopic who knew the offsets before the entry learns
// those after it.
func (s *shardStep) checkChanges() {
	if s.after.Level() < api.SettingsLevel {
		return
	}
	known := offsets{}
	if s.before.Level() >= api.SettingsLevel {
		known = offsetsOf(s.before)
	}
	for c := range s.after.ChangesFrom(s.before.ChangesEnd()) {
		key := offsetKey{c.Group, c.Partition}
		delete(known, key)
		if o, there := s.after.Committed(c.Group, c.Partition); there {
			known[key] = o
		}
	}
	if !maps.Equal(known, s.want) {
		s.expect("the offsets that "+api.OffsetsTopic+" shows", statediff.Compare(known, s.want))
	}
}
