package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
)

// This file carries out the recovery of one partition, once meta has recorded it. Every step may be
// repeated, so the recovery continues after any interruption. See docs/design/recovery.md.

// orphanTicks is the time between two searches of a leader for transactions that a recovered shard has
// forgotten.
const orphanTicks = 40

// resolution is a leader's progress with the transactions and group offsets that a recovery has left.
type resolution struct {
	// busy: a proposal, or a round of requests to the shards, is under way.
	busy bool
	// settled is the term of the recovery that only waits for meta. Another round could reach a shard
	// after its end, and lower offsets that were committed since.
	settled uint64
	// open has the transactions that were open at the last search for orphans, which was at tick searched.
	open     map[transactionKey]bool
	searched uint64
}

type transactionKey struct {
	producer int64
	number   uint64
}

func keyOf(m *api.WriteMarkerRequest) transactionKey { return transactionKey{m.ProducerId, m.Number} }

// takeOver makes the survivor of a recovery its group's only voter.
func (g *group) takeOver(r meta.Recovery) {
	if r.Survivor == g.replica.ID() && g.replica.TakeOver(r.Term) {
		g.routes, g.campaigns = nil, maxCampaigns
	}
}

// excludes reports whether a recovery has removed a replica. Such replicas could return as a majority
// of the old voters, and elect a leader that overwrites the recovered log.
func (g *group) excludes(id api.ReplicaID) bool {
	if g.replica.Role().Term < meta.TermJump {
		return false
	}
	p := g.host.meta.state.PartitionOf(g.id)
	return p != nil && p.Recovery.Excludes(id)
}

// resolve takes the next step after a recovery of the group, or of any shard. This node must lead the group.
func (g *group) resolve(p *meta.Partition) {
	h, r := g.host, &g.resolution
	switch {
	case r.busy || g.machine.level() < api.IntegrityLevel || g.replica.Role().Term < p.Recovery.Term:
	case p.Recovery.Pending && !g.hasRecords() && !g.shard().State().HasReopened(h.meta.state.EpochFloor(p)):
		r.busy = true
		g.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
			return consumergroup.EncodeReopen(tag, now, h.meta.state.EpochFloor(p)), nil
		}, func(*api.Response) { r.busy = false })
	case p.Recovery.Pending && r.settled == uint64(p.Recovery.Term):
		h.meta.forward(api.NewRequest(&api.EndRecoveryRequest{Group: uint64(g.id), Term: r.settled}))
	case p.Recovery.Pending:
		open, term := g.participant().unsettled(), uint64(p.Recovery.Term)
		g.askShards(open, term, func() {
			if len(open) == 0 {
				r.settled = term
			}
		})
	case h.clock.ticks-r.searched >= orphanTicks:
		if r.searched = h.clock.ticks; h.meta.state.HasRecoveredShard() {
			g.endOrphans()
		}
	}
}

// endOrphans asks about the transactions that have been open since the last search. It does not hold up
// the shard's recovery, so partitions that are down at that time do not either.
func (g *group) endOrphans() {
	var old []*api.WriteMarkerRequest
	for _, m := range g.participant().unsettled() {
		if g.resolution.open[keyOf(m)] {
			old = append(old, m)
		}
	}
	if g.resolution.open = g.openTransactions(); len(old) > 0 {
		g.askShards(old, 0, func() {})
	}
}

func (g *group) openTransactions() map[transactionKey]bool {
	open := make(map[transactionKey]bool)
	for _, m := range g.participant().unsettled() {
		open[keyOf(m)] = true
	}
	return open
}

// askShards asks all shards about some open transactions, because a participant does not know their
// coordinators. If all answer, it proposes the markers and calls then.
func (g *group) askShards(open []*api.WriteMarkerRequest, recoveryTerm uint64, then func()) {
	all := &api.ResolveResponse{}
	ask := func(shard *meta.Partition, done func(ok bool)) {
		g.host.callLeader(shard.Group, api.NewRequest(&api.ResolveRequest{
			Shard: uint64(shard.Group), Participant: uint64(g.id), Open: open, RecoveryTerm: recoveryTerm, LogEnd: int64(g.machine.logEnd()),
		}), func(r *api.Response) {
			all.Ongoing = append(all.Ongoing, r.GetResolve().GetOngoing()...)
			all.Committed = append(all.Committed, r.GetResolve().GetCommitted()...)
			done(r.GetError() == nil)
		})
	}
	g.askEach(g.host.meta.state.Shards(), ask, func() {
		if recoveryTerm == 0 { // the coordinator sends these markers, and a backup may have paused it
			all.Ongoing = append(all.Ongoing, all.Committed...)
		}
		g.endTransactions(open, all)
		then()
	})
}

// askEach calls then once each shard has answered. While some answer, it asks only the others again,
// because a busy node may never admit the requests for all its shards at once.
func (g *group) askEach(shards []*meta.Partition, ask func(*meta.Partition, func(ok bool)), then func()) {
	var failed []*meta.Partition
	left := len(shards) + 1
	ended := func() {
		left--
		switch g.resolution.busy = left > 0; {
		case left > 0 || g.host.local.groups[g.id] != g || !g.replica.Serves():
		case len(failed) == 0:
			then()
		case len(failed) < len(shards):
			g.askEach(failed, ask, then)
		}
	}
	for _, shard := range shards {
		ask(shard, func(ok bool) {
			if !ok {
				failed = append(failed, shard)
			}
			ended()
		})
	}
	ended() // there may be no shard
}

// endTransactions aborts the transactions that no coordinator knows. That is safe at any time, because a
// coordinator logs a transaction before its first write, and keeps it until all markers are applied.
func (g *group) endTransactions(asked []*api.WriteMarkerRequest, known *api.ResolveResponse) {
	open := g.openTransactions()
	for _, m := range asked {
		if open[keyOf(m)] && !slices.Contains(known.Ongoing, m.ProducerId) {
			m.Commit = slices.Contains(known.Committed, m.ProducerId)
			g.participant().writeMarker(m, nil)
		}
	}
}

// resolve answers askShards for a shard that this node leads.
func (h *handlers) resolve(c caller, q *api.ResolveRequest) {
	refuse := func(e *api.Error) { h.refuse(c, e) }
	h.meta.confirm(func(e *api.Error) {
		shard, p := h.meta.state.PartitionOf(api.GroupID(q.GetShard())), h.meta.state.PartitionOf(api.GroupID(q.GetParticipant()))
		switch {
		case e != nil:
			refuse(e)
		case p == nil || shard == nil || shard.Topic.Name != api.GroupsTopic:
			refuse(api.Errorf(api.Code_INVALID_REQUEST, "groups %d and %d are not a shard and a partition", q.GetShard(), q.GetParticipant()))
		case q.GetRecoveryTerm() != 0 && (!p.Recovery.Pending || p.Recovery.Term != api.Term(q.GetRecoveryTerm())):
			refuse(api.Errorf(api.Code_INVALID_REQUEST, "this recovery of %s is over", p))
		default:
			h.withOwnLeader(shard, refuse, func(g *group) { h.resolveIn(g, p, c, q) })
		}
	})
}

func (h *handlers) resolveIn(shard *group, p *meta.Partition, c caller, q *api.ResolveRequest) {
	answer := func(e *api.Error) {
		if e != nil {
			h.refuse(c, e)
			return
		}
		h.reply(c, api.NewResponse(shard.shard().State().Transactions().Resolve(q.GetOpen())))
	}
	switch {
	case shard.machine.level() < api.IntegrityLevel:
		answer(api.Errorf(api.Code_NOT_READY, "the shard has yet to adopt cluster level %d; retry after a pause", api.IntegrityLevel))
	case q.GetRecoveryTerm() == 0:
		shard.confirm(answer)
	default:
		t := consumergroup.Truncation{Group: p.Group, Partition: consumergroup.Partition{Topic: p.Topic.ID, Number: p.Number}, End: api.Offset(q.GetLogEnd())}
		shard.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
			return consumergroup.EncodeTruncation(tag, now, t), nil
		}, func(r *api.Response) { answer(r.GetError()) })
	}
}
