package oracle

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/partition"
)

// Shard returns the state of a coordinator according to its committed log, or nil if it has none yet. The
// caller must not change it.
func (l *logs) Shard(id api.GroupID) *consumergroup.State {
	if g := l.groups[id]; g != nil {
		return g.machine.groups()
	}
	return nil
}

// Partition is Shard for a partition with records.
func (l *logs) Partition(id api.GroupID) *partition.State {
	if g := l.groups[id]; g != nil {
		return g.machine.partition()
	}
	return nil
}

// DescribeShare returns the committed state of a share group in a partition, or nil if it has none.
func (l *logs) DescribeShare(id api.GroupID, group string) *api.ShareInfo {
	if g := l.groups[id]; g != nil && g.machine.partition() != nil {
		if found := g.machine.partition().DescribeShares(group, true); len(found) > 0 {
			return found[0]
		}
	}
	return nil
}
