package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/coordinator"
	"github.com/reprise-mq/reprise/broker/partition"
)

// groupMachine is the state machine of every raft group except the meta group: a partition with
// records, or a shard with consumer groups. A new replica learns from the metadata which of the two
// it is. A replica that restarts learns this from its saved state, because recovery cannot wait for
// the metadata.
type groupMachine struct{ group *group }

// Apply implements replica.Machine.
func (m groupMachine) Apply(_ api.Index, data []byte, sum uint32) int32 {
	defer m.checkLevel()
	if shard := m.group.shard; shard != nil {
		tag, answer, count := shard.Apply(data)
		if m.group.replica != nil {
			m.group.replica.DropBefore(m.LogStart())
		}
		m.group.finish(tag, answer)
		return count
	}
	return m.group.partition.apply(data, sum)
}

func (m groupMachine) checkLevel() { m.group.host.checkLevel(m.group.id, m.group.level()) }

// Save implements replica.Machine.
func (m groupMachine) Save() []byte {
	if shard := m.group.shard; shard != nil {
		return shard.State().Save()
	}
	return m.group.partition.state.Save()
}

// Restore implements replica.Machine.
func (m groupMachine) Restore(data []byte) error {
	defer m.checkLevel()
	if consumergroup.IsState(data) {
		state := consumergroup.New(0, 0)
		if err := state.Restore(data); err != nil {
			return err
		}
		m.group.becomeShard(state)
		return nil
	}
	if m.group.partition == nil {
		m.group.becomePartition(partition.New(0, 0))
	}
	return m.group.partition.restore(data)
}

// SegmentBytes implements replica.Machine.
func (m groupMachine) SegmentBytes() uint64 {
	if shard := m.group.shard; shard != nil {
		return shard.State().SegmentBytes()
	}
	return m.group.partition.state.Settings().SegmentBytes
}

// directLevel is the cluster level from which entries may be written directly. Below it, a node may
// still go back to a release that cannot read them.
const directLevel api.Level = 2

// onlyAppends implements replica.Config.OnlyAppends.
func (g *group) onlyAppends(data []byte) bool {
	if g.shard != nil || g.level() < directLevel {
		return false
	}
	_, isProduce := partition.Batch(data)
	return isProduce
}

// rolls implements replica.Config.Rolls.
func (g *group) rolls(data []byte) bool { return g.partition != nil && g.partition.state.Rolls(data) }

// LogStart implements replica.Machine.
func (m groupMachine) LogStart() api.Offset {
	start, _ := m.group.bounds()
	return start
}

// becomePartition sets the raft group's state machine to that of an ordinary topic partition.
func (g *group) becomePartition(state *partition.State) {
	g.partition, g.shard = newPartitionMachine(g, state), nil
}

// becomeShard makes the raft group a shard, which holds the state of some consumer groups.
func (g *group) becomeShard(state *consumergroup.State) {
	log := &shardLog{group: g}
	log.shard = coordinator.New(state, log, clusterView{g.host}, g.host.cfg.MaxBatchBytes)
	g.partition, g.shard = nil, log.shard
}

// bounds returns the first offset of the log, and the offset after its last one.
func (g *group) bounds() (start, end api.Offset) {
	if g.shard != nil {
		return g.shard.State().LogStart(g.host.limits.ShardCommands), g.shard.State().End()
	}
	return g.partition.state.LogStart(), g.partition.state.End()
}
