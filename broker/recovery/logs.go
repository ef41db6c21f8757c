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
// need the decisions of all shards, and the shards then need the ends of all partitions.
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
		topic := p.state.PartitionOf(part.Group).Topic
		p.beginLog(part, partition.New(topic.Level, topic.SegmentBytes).Save())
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
	part.End = log.End + api.Offset(len(log.Open))
	p.ends[part.Group] = part.End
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
	part.Lost, part.End, p.ends[part.Group] = joined(lost), part.Log.End, part.Log.End
	p.beginLog(part, partition.New(p.state.Level(), p.state.PartitionOf(part.Group).Topic.SegmentBytes).Save())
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
	p.beginLog(part, state.Recovered(uint64(p.state.RetiredProducers()), p.clamp).Save())
}

// clamp limits a committed offset to the end of its partition. It returns false if there is no such
// partition.
func (p *planner) clamp(group string, o consumergroup.Offset) (api.Offset, bool) {
	part, unknown := p.state.Resolve(&api.TopicRef{Id: uint64(o.Partition.Topic)}, int32(o.Partition.Number))
	if unknown != nil {
		return 0, false
	}
	end := p.ends[part.Group]
	if o.Offset > end {
		p.Clamps = append(p.Clamps, Clamp{Group: group, Partition: part.String(), From: o.Offset, To: end})
	}
	return min(o.Offset, end), true
}

func (p *planner) beginLog(part *Partition, state []byte) {
	part.fresh = &segment.State{Index: 1, Term: p.Term, Conf: &raftpb.ConfState{Voters: []uint64{uint64(part.replica)}}, Machine: state}
	if part.Log != nil {
		part.fresh.Index += part.Log.Last
	}
}
