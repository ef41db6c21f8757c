package oracle

import "github.com/reprise-mq/reprise/broker/api"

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
func (l *logs) RoundBegun(id api.GroupID) {
	if g := l.groups[id]; g != nil && g.clean.roundsLeft > 0 {
		g.clean.roundsLeft--
		g.clean.rounds++
	}
}

// CompactionProgress returns the number of such rounds in a group, and the offset that its pass has reached.
func (l *logs) CompactionProgress(id api.GroupID) (rounds int, cursor api.Offset) {
	g := l.groups[id]
	if g == nil || g.machine.partition() == nil {
		return 0, 0
	}
	pass, _ := g.machine.partition().Pass()
	return g.clean.rounds, pass.Cursor
}
