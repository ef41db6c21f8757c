package meta

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// TermJump is more than the terms that a raft group's lost replicas can have used unseen.
const TermJump api.Term = 100_000

// maxRecoveries limits the recoveries of one partition, so that EpochFloor stays below that of the next
// recovery of the whole cluster.
const maxRecoveries = 250

// Recovery is the latest recovery of one partition in a running cluster, or zero if there was none.
// docs/design/recovery.md describes its steps.
type Recovery struct {
	// count includes the earlier recoveries.
	count uint64
	// Survivor makes itself the only voter, in Term.
	Survivor api.ReplicaID
	Term     api.Term
	// fence is the highest replica id from before the recovery.
	fence api.ReplicaID
	// Pending: transactions and group offsets may not agree with the log yet, so no client is served.
	Pending bool
}

// Excludes reports whether the recovery has removed a replica. Its log may contradict the survivor's.
func (r Recovery) Excludes(id api.ReplicaID) bool { return id <= r.fence && id != r.Survivor }

// Refounds reports whether a replica begins an empty log, because none has survived.
func (r Recovery) Refounds(id api.ReplicaID) bool { return id > r.fence && id == r.Survivor }

// EpochFloor exceeds the member ids, epochs and transaction numbers that a shard gave out before its
// latest recovery.
func (s *State) EpochFloor(shard *Partition) uint64 {
	return uint64(s.RetiredProducers()) + (shard.Recovery.count+1)*api.FencingEpochs
}

// Shards returns the partitions of api.GroupsTopic, if it exists.
func (s *State) Shards() []*Partition {
	if t := s.byName[api.GroupsTopic]; t != nil {
		return t.Partitions
	}
	return nil
}

// HasRecoveredShard reports whether a coordinator may have forgotten a transaction.
func (s *State) HasRecoveredShard() bool {
	return slices.ContainsFunc(s.Shards(), func(p *Partition) bool { return p.Recovery.count > 0 })
}

// NodeForEmptyLog chooses a live node for a partition that has lost all replicas, or returns 0. Loads
// do not count, so that the plans for several partitions stay valid while they are carried out.
func (s *State) NodeForEmptyLog(p *Partition, silent []api.NodeID) api.NodeID {
	live := withoutSilent(s.eligibleNodes(), silent)
	if len(live) == 0 {
		return 0
	}
	return live[uint64(p.Group)%uint64(len(live))].ID
}

// MayHold reports whether a replica is the one listed for a node, or may be its predecessor there. A
// node keeps a renewed replica for as long as the others need it.
func (p *Partition) MayHold(node api.NodeID, id api.ReplicaID) bool {
	r, listed := p.ReplicaOn(node)
	return listed && (id == r.ID || r.Adding && id < r.ID && p.NodeOf(id) == 0 && !p.Recovery.Excludes(id))
}

// OutdatedPlan is the error for a plan of a recovery that no longer fits its partition.
func OutdatedPlan(p *Partition) *api.Error {
	return api.Errorf(api.Code_INVALID_REQUEST, "the replicas of %s have changed since its recovery was planned; ask for a new plan", p)
}

// recoverPartition leaves a partition with one replica, whatever change was under way. The others come
// back as after a recovery of the whole cluster.
func (s *State) recoverPartition(r *api.RecoverPartitionRequest) *api.Response {
	p, err := s.Resolve(r.Topic, r.Partition)
	if err != nil {
		return &api.Response{Error: err}
	}
	kept, term := Replica{Node: api.NodeID(r.Plan.Node), ID: api.ReplicaID(r.Plan.Replica)}, api.Term(r.Plan.Term)
	switch n := s.Node(kept.Node); {
	case n == nil || r.Plan.Revision != p.Revision() || term <= p.Recovery.Term || term > maxNumber,
		kept.ID == 0 && !n.isEligible(), kept.ID != 0 && !p.MayHold(n.ID, kept.ID):
		return &api.Response{Error: OutdatedPlan(p)}
	case p.Recovery.count == maxRecoveries:
		return refuse(api.Code_INVALID_REQUEST, "%s was recovered %d times, which is the most; see 'reprise recover --help'", p, maxRecoveries)
	case kept.ID == 0:
		kept.ID = p.lastReplica + 1
	}
	if factor := s.factorOf(p.Topic); factor > 1 {
		p.Topic.Regrow = factor
	}
	next := Recovery{count: p.Recovery.count + 1, Survivor: kept.ID, Term: term, fence: p.lastReplica, Pending: true}
	p.KeepOnly(kept, p.lastReplica+1) // a new revision, so that late reports of the old group do not count
	p.Recovery = next
	return api.NewResponse(&api.RecoverPartitionResponse{})
}

func (s *State) endRecovery(r *api.EndRecoveryRequest) *api.Response {
	if p := s.byGroup[api.GroupID(r.Group)]; p != nil && p.Recovery.Term == api.Term(r.Term) {
		p.Recovery.Pending = false
	}
	return api.NewResponse(&api.EndRecoveryResponse{})
}

func (r Recovery) append(b []byte) []byte {
	if b = codec.AppendUvarint(b, r.count); r.count == 0 {
		return b
	}
	return append(appendNumbers(b, uint64(r.Survivor), uint64(r.Term), uint64(r.fence)), flags(r.Pending))
}

func (r *loader) readRecovery(p *Partition) {
	if count := r.fromLevel(api.IntegrityLevel); count > 0 {
		p.Recovery = Recovery{count: count, Survivor: api.ReplicaID(r.number()), Term: api.Term(r.number()), fence: api.ReplicaID(r.number())}
		r.readFlags(&p.Recovery.Pending)
		r.need(count <= maxRecoveries && max(p.Recovery.Survivor, p.Recovery.fence) <= p.lastReplica)
	}
}
