package oracle

import "github.com/reprise-mq/reprise/broker/api"

// LogEnd is the offset after the last committed record of a group.
func (l *logs) LogEnd(id api.GroupID) api.Offset {
	if g := l.groups[id]; g != nil {
		_, end := g.machine.bounds(l.ShardCommands)
		return end
	}
	return 0
}
