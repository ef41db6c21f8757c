package oracle

import (
	"math"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// recordWork is what the cleaner's rate limit charges for a record, besides its bytes.
const recordWork = 64

// passCost is the work of a compaction pass. If its key map is too small, each further round reads the
// uncleaned records, and then all records.
type passCost struct {
	uncleanedKeys int
	roundBytes    int64
	// ended is far in the future while the pass runs.
	ended env.Time
}

// noteCost adds the cost of a pass over a range of offsets.
func (c *cleanLog) noteCost(from, to api.Offset) {
	keys, bytes := make(map[string]bool), int64(0)
	for offset, r := range c.between(from, to) {
		reads := int64(1)
		if offset >= c.point {
			keys[string(r.Key)], reads = true, 2
		}
		if r.status != removed {
			bytes += reads * max(r.bytes, int64(len(r.Key)+len(r.Value)))
		}
		bytes += reads * recordWork
	}
	c.costs = append(c.costs, passCost{len(keys), bytes, math.MaxInt64})
}

// endCost notes that no pass runs.
func (c *cleanLog) endCost(now env.Time) {
	if last := len(c.costs) - 1; last >= 0 {
		c.costs[last].ended = min(c.costs[last].ended, now)
	}
}

// WorkOfRounds returns how many bytes the passes of a partition have to read again, because their key map
// holds only so many keys. It leaves out those that ended before a time.
func (l *logs) WorkOfRounds(id api.GroupID, mapKeys int, since env.Time) (bytes int64) {
	if !l.Compacted(id) {
		return 0
	}
	for _, cost := range l.groups[id].clean.costs {
		if cost.ended >= since {
			bytes += cost.roundBytes * int64(cost.uncleanedKeys/mapKeys)
		}
	}
	return bytes
}
