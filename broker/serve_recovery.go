package broker

import (
	"cmp"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
)

// This file handles the requests by which a single partition is recovered in a running cluster.
// docs/design/recovery.md describes the steps.

// recoverPartition answers with the plan for a partition without a majority, or proposes the plan that
// an operator has accepted.
func (h *handlers) recoverPartition(c caller, q *api.Request) {
	r := q.GetRecoverPartition()
	refuse := func(e *api.Error) { h.refuse(c, e) }
	if _, e := meta.Encode(h.meta.state.Level(), command.Tag{}, 0, q); e != nil {
		refuse(e)
		return
	}
	if !h.meta.group.replica.Serves() {
		refuse(h.directory.notLeaderError(api.MetaGroup))
		return
	}

	h.withPartition(r.GetTopic(), r.GetPartition(), refuse, func(p *meta.Partition) {
		// The replicas are asked even if the plan is accepted already, because nodes may have returned.
		h.askReplicas(p, func(s *replicaReports) {
			plan, e := h.planRecovery(p, s)
			switch {
			case h.meta.state.Answer(q) != nil:
				h.reply(c, h.meta.state.Answer(q))
			case e != nil:
				refuse(e)
			case r.GetPlan() == nil:
				h.reply(c, api.NewResponse(&api.RecoverPartitionResponse{Plan: plan}))
			case plan == nil:
				refuse(api.Errorf(api.Code_INVALID_REQUEST,
					"a majority of the replicas of %s answers, so it needs no recovery; see cluster status", p))
			case !isCoveredBy(plan, r.GetPlan()):
				refuse(meta.OutdatedPlan(p))
			default:
				h.meta.propose(q, func(response *api.Response) { h.reply(c, response) })
			}
		})
	})
}

// isCoveredBy reports whether an operator who has accepted an earlier plan has agreed to the current one.
func isCoveredBy(current, accepted *api.RecoveryPlan) bool {
	for _, node := range current.Lost {
		// A node that has fallen silent since may only be restarting, and its log may have grown.
		if !slices.Contains(accepted.Lost, node) {
			return false
		}
	}
	sameLog := current.Node == accepted.Node && current.Replica == accepted.Replica
	return sameLog && current.Term == accepted.Term && current.Revision == accepted.Revision
}

// askReplicas takes the replicaReports of a partition. This node must lead the meta group.
func (h *handlers) askReplicas(p *meta.Partition, then func(*replicaReports)) {
	s := &replicaReports{revision: p.Revision(), homes: make(map[uint64]api.NodeID)}
	silent := h.directory.silentNodes()
	left := len(p.Replicas)
	done := func() {
		left--
		if left == 0 {
			then(s)
		}
	}

	for _, r := range p.Replicas {
		address, known := h.directory.addressOf(r.Node)
		if !known || slices.Contains(silent, r.Node) {
			s.lost = append(s.lost, uint64(r.Node))
			done()
			continue
		}
		if r.Node == h.identity.Node {
			address = ownEndpoint
		}
		request := api.NewRequest(&api.DescribeNodeRequest{Group: uint64(p.Group), IfRecovered: true})
		h.meta.calls.send(address, request, func(response *api.Response) {
			s.note(p, r, response.GetDescribeNode())
			s.noteWitness(p, silent, response.GetDescribeNode())
			done()
		})
	}
}

// planRecovery returns nil if the partition needs no recovery, or if its survivor is about to take over.
func (h *handlers) planRecovery(p *meta.Partition, s *replicaReports) (*api.RecoveryPlan, *api.Error) {
	takingOver := p.Recovery.Pending && len(s.lost) == 0 && s.unclear == 0
	switch {
	case s.hasMajority(), takingOver:
		return nil, nil
	case s.unclear != 0:
		return nil, api.Errorf(api.Code_NOT_READY,
			"node %d was heard lately, but has not described its replica of %s; retry after a pause", s.unclear, p)
	}

	plan := &api.RecoveryPlan{Revision: s.revision, Lost: slices.Sorted(slices.Values(s.lost))}
	// The meta group's term includes the jumps by recoveries of the whole cluster.
	term := max(p.Recovery.Term, h.directory.leaderTerm(p.Group), h.meta.group.replica.Role().Term)
	for _, g := range s.logs {
		term = max(term, api.Term(g.Term))
	}
	// The term is rounded, so that an election does not outdate the plan.
	plan.Term = uint64((term/meta.TermJump + 2) * meta.TermJump)

	if len(s.logs) > 0 {
		best := s.best()
		plan.Node = uint64(s.homes[best.Replica])
		plan.Replica = best.Replica
		plan.LogStart = best.LogStart
		plan.LogEnd = best.LogEnd
		plan.Kept = best.IfRecovered
		return plan, nil
	}

	plan.Node = uint64(h.meta.state.NodeForEmptyLog(p, h.directory.silentNodes()))
	if plan.Node == 0 {
		return nil, api.Errorf(api.Code_INVALID_REQUEST,
			"no replica of %s survives, and all live nodes are drained; join a node, or undo a drain", p)
	}
	return plan, nil
}

// keptOffsets returns the offsets that a partition would have if its open replica here took over.
// It returns nil for a group without records.
func keptOffsets(g *group) *api.KeptOffsets {
	if !g.hasRecords() {
		return nil
	}
	// A replica hears of a commit late, and a crash may make it forget. So its applied state can lack
	// acknowledged records. Only a copy of that state can count them, because duplicates take no offsets.
	state := partition.New(0, 0)
	if state.Restore(g.machine.Save()) != nil {
		return nil // the plan is valid without these offsets
	}
	for _, e := range g.replica.Unapplied() {
		if e.GetType() == raftpb.EntryNormal {
			state.ApplySummed(api.Index(e.GetIndex()), e.GetData(), raftentry.Sum(e))
		}
	}
	return &api.KeptOffsets{Start: int64(state.LogStart()), End: int64(state.End())}
}

// resolve answers askShards for a shard that this node leads.
func (h *handlers) resolve(c caller, q *api.ResolveRequest) {
	refuse := func(e *api.Error) { h.refuse(c, e) }
	h.meta.confirm(func(e *api.Error) {
		shard := h.meta.state.PartitionOf(api.GroupID(q.GetShard()))
		p := h.meta.state.PartitionOf(api.GroupID(q.GetParticipant()))
		switch {
		case e != nil:
			refuse(e)
		case p == nil || shard == nil || shard.Topic.Name != api.GroupsTopic:
			refuse(api.Errorf(api.Code_INVALID_REQUEST,
				"groups %d and %d are not a shard and a partition", q.GetShard(), q.GetParticipant()))
		case q.GetRecoveryTerm() != 0 && !isRecoveringIn(p, api.Term(q.GetRecoveryTerm())):
			refuse(api.Errorf(api.Code_INVALID_REQUEST, "this recovery of %s is over", p))
		default:
			h.withOwnLeader(shard, refuse, func(g *group) { h.resolveIn(g, p, c, q) })
		}
	})
}

func isRecoveringIn(p *meta.Partition, term api.Term) bool {
	return p.Recovery.Pending && p.Recovery.Term == term
}

func (h *handlers) resolveIn(shard *group, p *meta.Partition, c caller, q *api.ResolveRequest) {
	place := consumergroup.Partition{Topic: p.Topic.ID, Number: p.Number}
	answer := func(e *api.Error) {
		if e != nil {
			h.refuse(c, e)
			return
		}
		state := shard.shard().State()
		known := state.Transactions().Resolve(q.GetOpen())
		if q.GetRecoveryTerm() != 0 {
			known.ShareGroups = h.meta.state.StartingAtEnd(state.ShareGroupsIn(place))
		}
		h.reply(c, api.NewResponse(known))
	}

	switch {
	case shard.machine.level() < api.IntegrityLevel:
		answer(api.Errorf(api.Code_NOT_READY,
			"the shard has yet to adopt cluster level %d; retry after a pause", api.IntegrityLevel))
	case q.GetRecoveryTerm() == 0:
		shard.confirm(answer)
	default:
		t := consumergroup.Truncation{
			Group:     p.Group,
			Partition: place,
			End:       api.Offset(q.GetLogEnd()),
		}
		shard.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
			return consumergroup.EncodeTruncation(tag, now, t), nil
		}, func(r *api.Response) { answer(r.GetError()) })
	}
}

// replicaReports is what the replicas of a partition have said of themselves.
type replicaReports struct {
	revision uint64
	// logs are the replicas that have answered, and have a log.
	logs []*api.GroupStatus
	// homes has the node of each of those replicas.
	homes map[uint64]api.NodeID
	// lost are the nodes that are silent, or cannot open their replica.
	lost []uint64
	// unclear is a node that is neither silent nor able to answer, or 0.
	unclear api.NodeID
}

func (s *replicaReports) note(p *meta.Partition, r meta.Replica, node *api.DescribeNodeResponse) {
	groups := node.GetGroups()
	hasLog := len(groups) > 0 &&
		p.MayHold(r.Node, api.ReplicaID(groups[0].GetReplica())) &&
		groups[0].GetLastIndex() > 0

	switch {
	case node.GetNodeId() != uint64(r.Node):
		s.unclear = r.Node
	case len(node.GetUnopened()) > 0:
		s.lost = append(s.lost, uint64(r.Node))
	case hasLog:
		s.logs = append(s.logs, groups[0])
		s.homes[groups[0].GetReplica()] = r.Node
	case !r.Adding:
		s.unclear = r.Node // it has yet to create the replica
	}
}

// noteWitness keeps a replica from counting as lost while another node still hears its node.
func (s *replicaReports) noteWitness(p *meta.Partition, silent []api.NodeID, witness *api.DescribeNodeResponse) {
	for _, heard := range witness.GetHeard() {
		node := api.NodeID(heard.GetNodeId())
		if _, holds := p.ReplicaOn(node); holds && slices.Contains(silent, node) {
			s.unclear = node
		}
	}
}

func (s *replicaReports) lacks(replica uint64) bool {
	return !slices.ContainsFunc(s.logs, func(g *api.GroupStatus) bool { return g.Replica == replica })
}

// best returns the most up-to-date log, as an election would.
func (s *replicaReports) best() *api.GroupStatus {
	return slices.MaxFunc(s.logs, func(a, b *api.GroupStatus) int {
		return cmp.Or(
			cmp.Compare(a.LastTerm, b.LastTerm),
			cmp.Compare(a.LastIndex, b.LastIndex),
			cmp.Compare(b.Replica, a.Replica),
		)
	})
}

// hasMajority reports whether the logs are a majority of the latest voters that any of them has applied.
func (s *replicaReports) hasMajority() bool {
	if len(s.logs) == 0 {
		return false
	}
	latest := slices.MaxFunc(s.logs, func(a, b *api.GroupStatus) int { return cmp.Compare(a.Applied, b.Applied) })
	enough := func(voters []uint64) bool {
		return len(voters) == 0 || len(slices.DeleteFunc(slices.Clone(voters), s.lacks)) > len(voters)/2
	}
	return enough(latest.Voters) && enough(latest.VotersOutgoing)
}
