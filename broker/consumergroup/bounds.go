package consumergroup

import (
	"math"

	"github.com/reprise-mq/reprise/broker/api"
)

// bounds has the limits that depend on the cluster level. They only widen.
type bounds struct {
	topics, patternBytes int
	// rebalance limits the rebalance timeout of a member that is not classic.
	rebalance api.Milliseconds
	// shortestClassic and longestClassic limit the session timeout of a classic member.
	shortestClassic, longestClassic api.Milliseconds
}

// widest takes all timeouts of Kafka's protocol. The coordinator applies the cluster's settings to them.
var widest = bounds{topics: MaxTopics, patternBytes: MaxPattern, rebalance: math.MaxInt32, shortestClassic: 1, longestClassic: math.MaxInt32}

func boundsAt(level api.Level) bounds {
	if level < api.ShareLevel {
		return bounds{topics: 1000, patternBytes: 4096, rebalance: MaxSession, shortestClassic: MinClassicSession, longestClassic: MaxSession}
	}
	return widest
}

func (s *State) bounds() bounds { return boundsAt(s.level) }

// classicBytes returns what counts against MaxClassicBytes: the size that a group has with its classic members
// alone. Below api.ShareLevel, all members and their partitions count.
func (s *State) classicBytes(g *group) (n int) {
	if g.kind == classicGroup || s.level < api.ShareLevel {
		return g.otherBytes
	}
	for _, m := range g.guests() {
		n += stringsSize(m.token, m.instance, nil) + m.kafka.size()
	}
	return n
}
