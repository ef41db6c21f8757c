package oracle

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// allowRounds bounds the rounds of a pass over a range of offsets. If its key map is too small, a pass reads the
// log several times, and at least every second round settles an uncleaned key.
func (c *cleanLog) allowRounds(from, to api.Offset) {
	keys := make(map[string]bool)
	for _, r := range c.between(max(from, c.point), to) {
		keys[string(r.Key)] = true
	}
	c.roundsLeft = 2 * len(keys)
}

// RoundBegun notes a further round of a partition's pass. Only as many as its keys can need are progress.
func (l *logs) RoundBegun(id api.GroupID, now env.Time) {
	if g := l.groups[id]; g != nil && g.clean.roundsLeft > 0 {
		g.clean.roundsLeft--
		l.lastRound = now
	}
}

// TimeForRounds is for how long after a given time the rounds of compaction have made progress.
func (l *logs) TimeForRounds(since env.Time) env.Time { return max(l.lastRound-since, 0) }
