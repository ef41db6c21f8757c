package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/coordinator"
	"github.com/reprise-mq/reprise/broker/replica"
)

// machine is the state machine of a raft group, with the work that its leader does for it:
// metaGroup, partitionMachine or shardMachine.
type machine interface {
	replica.Machine
	// logEnd returns the offset after the log's last one.
	logEnd() api.Offset
	// level returns the cluster level that the group has adopted. Its log may contain only commands
	// that exist at that level.
	level() api.Level
	// lead is called when the replica begins to act as leader, and stepDown when it stops.
	lead()
	stepDown()
	// applied is called after a burst of entries.
	applied()
	// tick does the regular work of a leader that serves.
	tick(*reconciler)
	// backlog is the machine's part of Node.Backlog.
	backlog(note func(string, int))
}

// hasRecords reports whether the group is a partition of an ordinary topic.
func (g *group) hasRecords() bool {
	_, ok := g.machine.(*partitionMachine)
	return ok
}

// partition returns the machine of a group that has records.
func (g *group) partition() *partitionMachine { return g.machine.(*partitionMachine) }

// shard returns the coordinator of a group that is a partition of api.GroupsTopic.
func (g *group) shard() *coordinator.Shard { return g.machine.(*shardMachine).shard }

// bounds returns the first offset of the log, and the offset after its last one.
func (g *group) bounds() (start, end api.Offset) { return g.machine.LogStart(), g.machine.logEnd() }

// groupMachine passes a replica's calls to the machine that its group has now: a partition or a
// shard. A new replica learns from the metadata which of the two it is. A replica that restarts
// learns this from its saved state, because recovery cannot wait for the metadata.
type groupMachine struct{ *group }

// Apply implements replica.Machine.
func (g groupMachine) Apply(index api.Index, data []byte, sum uint32) int32 {
	defer g.checkLevel()
	return g.machine.Apply(index, data, sum)
}

// Restore implements replica.Machine.
func (g groupMachine) Restore(data []byte) error {
	defer g.checkLevel()
	if g.hasRecords() && consumergroup.IsState(data) {
		g.machine = newShardMachine(g.group, consumergroup.New(0, 0))
	}
	return g.machine.Restore(data)
}

// Save implements replica.Machine.
func (g groupMachine) Save() []byte { return g.machine.Save() }

// SegmentBytes implements replica.Machine.
func (g groupMachine) SegmentBytes() uint64 { return g.machine.SegmentBytes() }

// LogStart implements replica.Machine. A partition needs only pieces below its clean point.
func (g groupMachine) LogStart() api.Offset {
	if g.hasRecords() {
		return g.partition().state.CleanPoint()
	}
	return g.machine.LogStart()
}
