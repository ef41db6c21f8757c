package meta

import (
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// Intake is what a topic's configs ask of the timestamps and the compression of new batches.
type Intake struct {
	// AppendTime: the leader replaces all timestamps by its own time.
	AppendTime bool
	// Behind and Ahead are how far a producer's timestamp may be from the leader's clock.
	Behind, Ahead TimeBound
	// Packs: batches are stored as Packing says, and not as they came.
	Packs   bool
	Packing batch.Packing
}

// TimeBound limits the distance between two times. The zero value allows any.
type TimeBound struct {
	// Config is where Most comes from.
	Config Config
	Most   api.Milliseconds
	holds  bool
}

// Allows reports whether late is at most the bound after early.
func (b TimeBound) Allows(early, late api.Milliseconds) bool {
	// The difference of two int64 may exceed an int64, but not a uint64.
	return !b.holds || late <= early || uint64(late)-uint64(early) <= uint64(b.Most)
}

// Intake returns the rules for a topic's new batches. The default bound on timestamps holds only under
// Kafka's rules, because other clients may rely on having none.
func (s *State) Intake(t *Topic, kafkaRules bool) (in Intake) {
	if value, _ := s.Config(t, timestampType); value != 0 {
		in.AppendTime = true
	} else {
		in.Behind, in.Ahead = s.timeBound(t, timestampBehind, kafkaRules), s.timeBound(t, TimestampAhead, kafkaRules)
	}
	// The words after "producer" are in the order of the compressions' numbers.
	if word, _ := s.Config(t, compressionType); word != 0 && s.Level() >= api.SettingsLevel {
		in.Packs, in.Packing.Compression = true, batch.Compression(word-1)
		if c, has := levelConfigs[in.Packing.Compression]; has {
			level, _ := s.Config(t, c)
			in.Packing.Level = int(level)
		}
	}
	return in
}

var levelConfigs = map[batch.Compression]Config{batch.Gzip: gzipLevel, batch.LZ4: lz4Level, batch.Zstd: zstdLevel}

// timeBound lets the older config for both directions stand in for one that sets no bound, as Kafka 3.6 does.
func (s *State) timeBound(t *Topic, c Config, withDefault bool) TimeBound {
	most, set := s.Config(t, c)
	if both, has := s.Config(t, timestampDistance); has && (!set || most == forever) {
		c, most, set = timestampDistance, both, true
	}
	return TimeBound{Config: c, Most: api.Milliseconds(most), holds: (set || withDefault) && most != forever}
}

// NoEffect returns why a topic config changes nothing, in words that begin with "no effect". It returns ""
// for any other name.
func NoEffect(name string) string {
	if c, ok := configNamed(name); ok && strings.HasPrefix(kinds[c].note, "no effect") {
		return kinds[c].note
	}
	return ""
}
