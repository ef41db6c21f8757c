package recovery

import (
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/segment"
)

// endLogs plans the last entries of each partition, and the new state of each shard. The partitions
// need the decisions and the share groups of all shards.
func (p *planner) endLogs() error {
	shards := make(map[api.GroupID]*consumergroup.State)
	for _, part := range p.Partitions {
		if !part.shard {
			continue
		}
		state := consumergroup.New(0, p.state.PartitionOf(part.Group).Topic.SegmentBytes)
		if part.Log != nil {
			if err := state.Restore(part.Log.State); err != nil {
				return fmt.Errorf("%s: %w", part.Name, err)
			}
			p.arbiter.addCoordinator(state.Transactions(), part.Log.Decisions)
		}
		shards[part.Group] = state
		p.shards = append(p.shards, state)
	}
	for i := range p.Partitions {
		if part := &p.Partitions[i]; !part.shard {
			p.endPartition(part)
		}
	}
	for i := range p.Partitions {
		if part := &p.Partitions[i]; part.shard {
			p.endShard(part, shards[part.Group])
		}
	}
	p.Transactions = p.arbiter.ended
	return nil
}

func (p *planner) endPartition(part *Partition) {
	log := part.Log
	if log == nil {
		state := p.emptyState(part)
		state.Apply(p.floorOf(part))
		p.beginLog(part, state.Save())
		return
	}
	if log.Rebuilt {
		p.planRebuild(part)
		return
	}
	for _, change := range replica.ChangesToSoleVoter(log.Conf, log.Replica) {
		kind, data, err := raftpb.MarshalConfChange(change)
		if err != nil {
			panic(fmt.Sprintf("recovery: encode a configuration change: %v", err))
		}
		p.appendEntry(part, kind, data)
	}
	for _, t := range log.Open {
		marker := batch.Marker{
			Producer: t.Producer, Epoch: min(t.Epoch, math.MaxInt16-1) + 1,
			Commit: p.arbiter.end(t.Producer, t.Number, part.Name), CoordinatorTerm: p.Term,
		}
		write := partition.Write{Number: t.Number, Batch: batch.EncodeMarker(marker, p.now)}
		p.appendEntry(part, raftpb.EntryNormal, partition.EncodeTransactional(command.Tag{}, p.now, 0, write))
	}
	p.appendEntry(part, raftpb.EntryNormal, command.EncodeLevel(command.Tag{}, p.now, p.state.Level()))
	p.appendEntry(part, raftpb.EntryNormal, p.floorOf(part))
	part.End = log.End + api.Offset(len(log.Open))
}

// floorOf returns the command that keeps a partition from giving out an offset again. Even a log that seems
// complete needs it, because the folder may be an old copy.
func (p *planner) floorOf(part *Partition) []byte {
	known := p.state.PartitionOf(part.Group)
	floor := partition.Floor{Term: p.Term, Offset: p.Floor}
	for _, shard := range p.shards {
		groups := shard.ShareGroupsIn(consumergroup.Partition{Topic: known.Topic.ID, Number: known.Number})
		floor.Shares = append(floor.Shares, p.state.StartingAtEnd(groups)...)
	}
	return partition.EncodeFloor(command.Tag{}, p.now, floor)
}

func (p *planner) emptyState(part *Partition) *partition.State {
	return partition.New(p.state.Level(), p.state.PartitionOf(part.Group).Topic.SegmentBytes)
}

// planRebuild needs no markers, because the new log gets only committed records.
func (p *planner) planRebuild(part *Partition) {
	lost := slices.Clone(part.Log.Destroyed)
	for i, t := range part.Log.Open {
		commit := p.arbiter.end(t.Producer, t.Number, part.Name)
		if part.commits = append(part.commits, commit); !commit && i < len(part.Log.Doubtful) {
			lost = append(lost, part.Log.Doubtful[i]...)
		}
	}
	part.Lost, part.End = joined(lost), part.Log.End
	part.floor = p.floorOf(part)
	p.beginLog(part, p.emptyState(part).Save())
}

func (p *planner) appendEntry(part *Partition, kind raftpb.EntryType, data []byte) {
	index := uint64(part.Log.Last) + uint64(len(part.entries)) + 1
	part.entries = append(part.entries, &raftpb.Entry{Index: &index, Term: new(uint64(p.Term)), Type: &kind, Data: data})
}

func (p *planner) endShard(part *Partition, state *consumergroup.State) {
	for _, marker := range state.Unsettled() {
		marker.Commit = p.arbiter.end(api.ProducerID(marker.GetProducerId()), marker.GetNumber(), part.Name)
		state.Settle(marker)
	}
	// Member epochs jump with the producer ids, so they rise with each recovery even in a lost shard.
	p.beginLog(part, state.Recovered(uint64(p.state.RetiredProducers()), p.exists).Save())
}

func (p *planner) exists(part consumergroup.Partition) bool {
	_, unknown := p.state.Resolve(&api.TopicRef{Id: uint64(part.Topic)}, int32(part.Number))
	return unknown == nil
}

func (p *planner) beginLog(part *Partition, state []byte) {
	part.fresh = &segment.State{Index: 1, Term: p.Term, Conf: &raftpb.ConfState{Voters: []uint64{uint64(part.replica)}}, Machine: state}
	if part.Log != nil {
		part.fresh.Index += part.Log.Last
	}
}
