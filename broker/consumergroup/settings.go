package consumergroup

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
)

// kindSettings needs api.SettingsLevel.
const kindSettings = 45

// Settings is what a shard has of the cluster's settings. They come through its own log, so that all
// replicas forget a group at the same entry.
type Settings struct {
	// Version is meta's version of the settings. A leader with old metadata cannot bring older ones back.
	Version uint64
	// Retention is how long the offsets of a group without members are kept. It is above 0.
	Retention api.Milliseconds
}

// Settings returns the settings in force.
func (s *State) Settings() Settings { return s.settings }

// EncodeSettings makes the command that gives a shard newer settings.
func EncodeSettings(tag command.Tag, now api.Milliseconds, next Settings) []byte {
	return next.append(head(kindSettings, tag, now, ""))
}

func (t Settings) append(b []byte) []byte {
	return codec.AppendUvarint(codec.AppendUvarint(b, t.Version), uint64(t.Retention))
}

// decodeSettings returns the function that applies the settings of a command, or of a saved state.
func decodeSettings(r *codec.Reader) func(*State, *Outcome) {
	next := Settings{Version: r.Uvarint(), Retention: api.Milliseconds(r.Uvarint())}
	return func(s *State, _ *Outcome) {
		if next.Version > s.settings.Version && next.Retention > 0 {
			s.settings = next
		}
	}
}
