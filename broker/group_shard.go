package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/coordinator"
	"github.com/reprise-mq/reprise/broker/fetch"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// This file connects a raft group of api.GroupsTopic to its coordinator.

// shardMachine is the state machine of a shard, which holds some of the consumer groups and
// transactional ids.
type shardMachine struct {
	group   *group
	shard   *coordinator.Shard
	commits *fetch.Commits
}

func newShardMachine(g *group, state *consumergroup.State) *shardMachine {
	log := &shardLog{group: g}
	cfg := coordinator.Config{
		Log:         log,
		Cluster:     clusterView{g.host},
		Peers:       shardPeers{g},
		Connections: shardConnections{g.host},
		MaxCommand:  g.host.cfg.MaxBatchBytes,
		Epochs:      api.Epoch(g.host.limits.TransactionEpochs),
		Mark:        g.traceMark,
	}
	if g.host.cfg.Eager {
		cfg.Hurry = g.host.hurry
	}
	log.shard = coordinator.New(state, cfg)
	return &shardMachine{group: g, shard: log.shard, commits: fetch.NewCommits(commitSource{log})}
}

// Apply implements replica.Machine.
func (m *shardMachine) Apply(index api.Index, data []byte, _ uint32) int32 {
	end := m.logEnd()
	tag, answer, count := m.shard.Apply(data)
	m.assertEndAdvanced(index, end, count)

	if r := m.group.replica; r != nil {
		r.DropBefore(m.LogStart())
	}
	m.group.finish(tag, answer)
	return count
}

// Restore implements replica.Machine. The restored state gets a new coordinator.
func (m *shardMachine) Restore(data []byte) error {
	state := consumergroup.New(0, 0)
	if err := state.Restore(data); err != nil {
		return err
	}
	*m = *newShardMachine(m.group, state)
	return nil
}

// Save implements replica.Machine.
func (m *shardMachine) Save() []byte { return m.shard.State().Save() }

// SegmentBytes implements replica.Machine.
func (m *shardMachine) SegmentBytes() uint64 { return m.shard.State().SegmentBytes() }

// LogStart implements replica.Machine.
func (m *shardMachine) LogStart() api.Offset {
	return m.shard.State().LogStart(m.group.host.limits.ShardCommands)
}

func (m *shardMachine) openTransaction(id api.ProducerID, epoch api.Epoch) uint64 {
	return uint64(m.shard.State().OpenTransaction(transaction.Producer{ID: id, Epoch: epoch}))
}

func (m *shardMachine) unsettled() []*api.WriteMarkerRequest { return m.shard.State().Unsettled() }

func (m *shardMachine) writeMarker(q *api.WriteMarkerRequest, done func(*api.Response)) {
	m.group.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return consumergroup.EncodeMarker(tag, now, q), nil
	}, done)
}

func (m *shardMachine) logEnd() api.Offset             { return m.shard.State().End() }
func (m *shardMachine) level() api.Level               { return m.shard.State().Level() }
func (m *shardMachine) lead()                          { m.shard.Lead() }
func (m *shardMachine) tick(*reconciler)               { m.shard.Tick() }
func (m *shardMachine) backlog(note func(string, int)) { m.shard.Backlog(note) }

func (m *shardMachine) stepDown() {
	m.shard.StepDown()
	m.commits.End()
}

func (m *shardMachine) applied() {
	// A sole voter leads as soon as its log is open, which may be before the node has its metadata.
	if m.group.host.serving {
		m.shard.Applied()
	}
	m.commits.Look()
}

// assertEndAdvanced checks that an entry has moved the end of the log by the count that its frame gets.
// Otherwise the log start of the state would name other commands in the segments, and delete them.
func (m *shardMachine) assertEndAdvanced(index api.Index, before api.Offset, count int32) {
	if end := m.logEnd(); end != before+api.Offset(count) {
		invariant.Broken("entry %d of group %d moves the log end from %d to %d, but its frame takes %d offsets",
			index, m.group.id, before, end, count)
	}
}
