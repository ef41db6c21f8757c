package oracle

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// shardOf returns the raft group that stores a consumer group, or nil.
func (l *logs) shardOf(name string) *group {
	for _, id := range l.Groups() {
		if g := l.groups[id]; g.machine.groups() != nil {
			if _, ok := g.machine.groups().Describe(name); ok {
				return g
			}
		}
	}
	return nil
}

// LevelOf returns the cluster level of the shard that stores a consumer group, or 0 if none does.
func (l *logs) LevelOf(name string) api.Level {
	if g := l.shardOf(name); g != nil {
		return g.machine.Level()
	}
	return 0
}

// Members returns the members of a consumer group, according to the committed log of its shard.
func (l *logs) Members(name string) []consumergroup.MemberInfo {
	g := l.shardOf(name)
	if g == nil {
		return nil
	}
	d, _ := g.machine.groups().Describe(name)
	return d.Members
}

// CommittedOffsets returns the offsets of a consumer group, according to the same log as Members.
func (l *logs) CommittedOffsets(name string) []consumergroup.Offset {
	if g := l.shardOf(name); g != nil {
		return g.machine.groups().Offsets(name)
	}
	return nil
}

// HasBeginning reports whether that log says which partitions are newer than a consumer group.
func (l *logs) HasBeginning(name string) bool {
	g := l.shardOf(name)
	return g != nil && g.machine.groups().Known(name).Began != 0
}

// Assignee returns the member that the coordinator has chosen for a partition, or 0. The member
// need not own the partition yet.
func (l *logs) Assignee(name string, p consumergroup.Partition) consumergroup.MemberID {
	g := l.shardOf(name)
	if g == nil {
		return 0
	}
	targets := g.machine.groups().Targets(name)
	for _, m := range l.Members(name) {
		if slices.Contains(targets[m.ID], p) {
			return m.ID
		}
	}
	return 0
}
