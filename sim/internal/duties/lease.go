package duties

import (
	"iter"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/peerbatch"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// NoLease: a node acknowledges a change of a partition or a shard, although the meta group has answered none of the
// questions that the node has asked within the length of a lease.
const NoLease oracle.Name = "no-lease"

// lease is what the messages of a process show of its linearizable reads of the meta group. Times are by its own clock.
type lease struct {
	// asked has the time of each open question, by raft's context. A follower asks its leader, and a leader its followers.
	asked map[string]env.Time
	// confirmedAt is the time of the latest question that has had an answer, if confirmed is set.
	confirmedAt env.Time
	confirmed   bool
	// applied is at most the index of meta that the process had applied at that answer.
	applied api.Index
}

// metaMessages yields the messages of the meta group in a batch, without plain heartbeats.
func metaMessages(b *api.PeerBatch) iter.Seq[*raftpb.Message] {
	return func(yield func(*raftpb.Message) bool) {
		for i, packed := range b.Raft {
			if api.GroupID(packed.Group) != api.MetaGroup {
				continue
			}
			for _, m := range peerbatch.Messages(&api.PeerBatch{Raft: b.Raft[i : i+1]}) {
				if !yield(m) {
					return
				}
			}
		}
	}
}

// questionIn returns the context of a read that a message carries, or "".
func questionIn(m *raftpb.Message) string {
	if len(m.GetEntries()) > 0 {
		return string(m.GetEntries()[0].GetData())
	}
	return string(m.GetContext())
}

func (p *process) noteLeaseQuestions(out *api.PeerBatch) {
	for m := range metaMessages(out) {
		if m.GetType() != raftpb.MsgReadIndex && m.GetType() != raftpb.MsgHeartbeat {
			continue
		}
		if p.lease.asked == nil {
			p.lease.asked = make(map[string]env.Time)
		}
		p.lease.asked[questionIn(m)] = p.node.Host.Now()
	}
}

func (p *process) noteLeaseAnswers(in *api.PeerBatch) {
	for m := range metaMessages(in) {
		if m.GetType() != raftpb.MsgReadIndexResp && m.GetType() != raftpb.MsgHeartbeatResp {
			continue
		}
		if at, open := p.lease.asked[questionIn(m)]; open {
			p.lease.confirmedAt = max(p.lease.confirmedAt, at)
			p.lease.confirmed = true
			p.lease.applied = p.replicas[api.MetaGroup].Applied
		}
	}
}

// checkLease judges an answer of the process.
func (p *process) checkLease(r *api.Response) {
	changes := r.GetProduce() != nil || r.GetCommitOffsets() != nil || r.GetEndTransaction() != nil || r.GetAcknowledge() != nil
	if !changes || !p.isJudged() {
		return
	}
	age := p.node.Host.Now() - p.lease.confirmedAt
	if p.lease.confirmed && age < p.limits.Lease || p.run.Oracle.WasSoleMetaVoter(p.node.Host.Name, p.lease.applied) {
		return
	}
	if !p.lease.confirmed {
		p.fail(NoLease, oracle.About(oracle.Restarts), "acknowledges a change, and has not confirmed its metadata with the meta group since its start")
		return
	}
	p.fail(NoLease, oracle.About(), "acknowledges a change %d ms after it last confirmed its metadata with the meta group; a lease lasts %d ms",
		age/env.Millisecond, p.limits.Lease/env.Millisecond)
}
