package oracle

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// LogEnd is the offset after the last committed record of a group.
func (l *logs) LogEnd(id api.GroupID) api.Offset {
	if g := l.groups[id]; g != nil {
		_, end := g.machine.bounds(l.ShardCommands)
		return end
	}
	return 0
}

// Level returns the format version (api.Level) of the commands in a group's log.
func (l *logs) Level(id api.GroupID) api.Level {
	if g := l.groups[id]; g != nil && !g.machine.isNew() {
		return g.machine.Level()
	}
	return 0
}

// LogStart is the lowest offset that a group must keep.
func (l *logs) LogStart(id api.GroupID) api.Offset {
	if g := l.groups[id]; g != nil {
		start, _ := g.machine.bounds(l.ShardCommands)
		return start
	}
	return 0
}

// Batches calls a function with every committed batch of records of a group, whatever became of its
// transaction. It leaves out markers.
func (l *logs) Batches(id api.GroupID, f func(base api.Offset, batch []byte)) {
	g := l.groups[id]
	if g == nil || g.machine.partition() == nil {
		return
	}
	for _, l := range g.records {
		if !batch.IsControl(l.batch) {
			f(l.base, l.batch)
		}
	}
}
