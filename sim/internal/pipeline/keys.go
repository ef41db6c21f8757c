package pipeline

import (
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/world"
	"github.com/reprise-mq/reprise/workloads"
)

// coldKeys is the number of keys that are seldom written.
const coldKeys = 64

// emptyKey is sent as a key of no bytes, which is not the same as no key.
const emptyKey histories.Key = 3

// addKeys gives keys to the records of a produce, and turns some into tombstones.
func (p *Pipeline) addKeys(s *prng.Stream, call *histories.Call, records []batch.Record) {
	c := &p.run.Plan.Pipeline.Compaction
	for i, value := range call.Values {
		key, tombstone := histories.Key(s.Between(1, c.Keys)), s.Chance(c.Tombstones, 100)
		if s.Chance(c.Cold, 100) {
			key = histories.Key(c.Keys + s.Between(1, coldKeys))
		}
		if call.Keys = append(call.Keys, key); tombstone {
			call.Tombstones = append(call.Tombstones, value)
		}
		records[i] = workloads.KeyedRecord(key, records[i].Value, tombstone)
		if key == emptyKey {
			records[i].Key = []byte{}
		}
	}
}

// tombstoneTime returns the true time for which the plan's tombstones are sure to stay. A log ages by its
// leader's clock, which may be fast, and counts at most a second of the leap after a freeze.
func tombstoneTime(p *plan.Plan) histories.Time {
	millis := p.Least(plan.DeleteRetention, int64(p.Pipeline.Compaction.DeleteRetention))
	for _, f := range p.Faults {
		if f.Kind == plan.Freeze {
			millis = max(millis-1_000, 0)
		}
	}
	return histories.Time(env.Time(millis*world.TrueRate/p.FastestClock()) * env.Millisecond)
}
