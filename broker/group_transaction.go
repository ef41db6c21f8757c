package broker

import (
	"maps"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
)

// This file has a group's part in transactions. A write first gets the number of its transaction from the
// coordinator. After a recovery, the leader ends the transactions that were left open.

// participant is a state machine that transactions write to: a partition or a shard.
type participant interface {
	// openTransaction returns the number of the transaction that a producer has open in the applied
	// state at exactly this epoch, or 0.
	openTransaction(api.ProducerID, api.Epoch) uint64
	// writeMarker proposes a marker. Any response without an error means that it is applied.
	writeMarker(q *api.WriteMarkerRequest, done func(*api.Response))
	// unsettled returns an abort marker for each open transaction.
	unsettled() []*api.WriteMarkerRequest
}

// participant returns the machine of a group other than meta.
func (g *group) participant() participant { return g.machine.(participant) }

// enlistment has the writes of one producer that wait for the coordinator, oldest first. A request
// for the first one is under way.
type enlistment struct{ writes []heldWrite }

type heldWrite struct {
	transactor *api.Transactor
	bytes      int
	then       func(number uint64, e *api.Error)
}

// heldWriteBytes estimates the memory of a waiting request without its records.
const heldWriteBytes = 1024

// enlist finds the number of the transaction to which a write of so many bytes belongs. It calls
// then in the order of a producer's writes. This node must lead the group.
func (g *group) enlist(t *api.Transactor, bytes int, then func(number uint64, e *api.Error)) {
	h := g.host
	id := api.ProducerID(t.GetProducerId())
	queue := g.enlisting[id]
	// The applied state is the only cache of numbers. A producer begins its next transaction only after
	// the marker is applied, so a leader that serves never has a stale number.
	number := g.knownTransaction(t)
	bytes += heldWriteBytes + len(t.GetTransactionalId())

	switch {
	case t.GetTransactionalId() == "" || !isProducer(t.GetProducerId(), t.GetEpoch()):
		then(0, api.Errorf(api.Code_INVALID_REQUEST, "a transaction's write needs a transactional id, "+
			"with the producer id and the epoch that its coordinator gave out"))
	case g.machine.level() < api.TransactionLevel:
		g.refuseTransactions(func(e *api.Error) { then(0, e) })
	case queue == nil && number != 0:
		// Even with a known number, a write must not overtake those of its producer that wait.
		then(number, nil)
	case h.heldBytes > 0 && h.heldBytes+bytes > h.cfg.memoryShares().Held:
		then(0, api.Errorf(api.Code_OVERLOADED,
			"node %d has %d bytes that wait for coordinators of transactions; retry after a pause",
			h.identity.Node, h.heldBytes))
	default:
		g.hold(id, heldWrite{transactor: t, bytes: bytes, then: then})
	}
}

func isProducer(id int64, epoch int32) bool { return id > 0 && epoch >= 0 && epoch <= math.MaxInt16 }

func (g *group) knownTransaction(t *api.Transactor) uint64 {
	if p, ok := g.machine.(participant); ok && g.replica.Serves() {
		return p.openTransaction(api.ProducerID(t.GetProducerId()), api.Epoch(t.GetEpoch()))
	}
	return 0
}

// refuseTransactions is for a group below api.TransactionLevel. The refusal is final only if the
// cluster is below it, too.
func (g *group) refuseTransactions(refuse func(*api.Error)) {
	g.host.meta.confirm(func(e *api.Error) {
		level := g.host.meta.state.Level()
		switch {
		case e != nil:
			refuse(e)
		case level >= api.TransactionLevel:
			refuse(api.Errorf(api.Code_NOT_READY,
				"%s has yet to adopt cluster level %d, which transactions need; retry after a pause",
				g.host.directory.groupName(g.id), api.TransactionLevel))
		default:
			refuse(api.Errorf(api.Code_INVALID_REQUEST,
				"transactions need cluster level %d, and the cluster has %d; upgrade all nodes",
				api.TransactionLevel, level))
		}
	})
}

func (g *group) hold(id api.ProducerID, w heldWrite) {
	g.host.heldBytes += w.bytes
	if queue := g.enlisting[id]; queue != nil {
		queue.writes = append(queue.writes, w)
		return
	}

	if g.enlisting == nil {
		g.enlisting = make(map[api.ProducerID]*enlistment)
	}
	g.enlisting[id] = &enlistment{writes: []heldWrite{w}}
	g.enlistNext(id)
}

// enlistNext asks the coordinator about a producer's oldest waiting write.
func (g *group) enlistNext(id api.ProducerID) {
	queue := g.enlisting[id]
	t := queue.writes[0].transactor
	earlier := len(queue.writes)
	g.askCoordinator(t, func(number uint64, e *api.Error) {
		// In version 1, the next transaction has the same epoch. So a verdict is not for the writes that
		// came after the question.
		forLater := !t.GetVersion1() || (e != nil && isTransient(e))
		for i := 0; len(queue.writes) > 0; i++ {
			covered := (i < earlier || forLater) && isSameTransactor(t, queue.writes[0].transactor)
			if !covered {
				break
			}
			g.release(queue, number, e)
		}

		switch {
		case g.enlisting[id] != queue: // the leader has stepped down meanwhile
		case len(queue.writes) > 0:
			g.enlistNext(id)
		default:
			delete(g.enlisting, id)
		}
	})
}

func isSameTransactor(a, b *api.Transactor) bool {
	return a.GetTransactionalId() == b.GetTransactionalId() &&
		a.GetEpoch() == b.GetEpoch() &&
		a.GetVersion1() == b.GetVersion1()
}

// release lets the oldest write of a queue go on, or fail.
func (g *group) release(queue *enlistment, number uint64, e *api.Error) {
	w := queue.writes[0]
	queue.writes[0] = heldWrite{} // otherwise the array would keep the write's records in memory
	queue.writes = queue.writes[1:]
	g.host.heldBytes -= w.bytes
	w.then(number, e)
}

// failEnlisting refuses the waiting writes when the replica is no longer leader.
func (g *group) failEnlisting() {
	queues := g.enlisting
	g.enlisting = nil
	for _, id := range slices.Sorted(maps.Keys(queues)) {
		for len(queues[id].writes) > 0 {
			g.release(queues[id], 0, g.host.directory.notLeaderError(g.id))
		}
	}
}

func (g *group) askCoordinator(t *api.Transactor, done func(number uint64, e *api.Error)) {
	h := g.host
	answered := func(response *api.Response) {
		e := response.GetError()
		if e != nil && isTransient(e) {
			e = api.Errorf(api.Code_COORDINATOR_UNAVAILABLE,
				"node %d got no decision from the transaction's coordinator (%s); retry after a pause",
				h.identity.Node, e.GetCode())
		}
		done(response.GetEnlist().GetNumber(), e)
	}

	ask := func(e *api.Error) {
		topic := h.meta.state.TopicByName(api.GroupsTopic)
		switch {
		case e != nil:
			answered(&api.Response{Error: e})
		case topic == nil:
			done(0, api.Errorf(api.Code_UNKNOWN_TRANSACTIONAL_ID,
				"no producer has taken a transactional id yet; take the id first"))
		default:
			shard := topic.Partitions[api.GroupShard(t.GetTransactionalId(), len(topic.Partitions))]
			h.callLeader(shard.Group, api.NewRequest(&api.EnlistRequest{Transactor: t, Group: uint64(g.id)}), answered)
		}
	}

	if h.meta.state.TopicByName(api.GroupsTopic) == nil {
		// This node's metadata may be behind, and the refusal for a missing topic is final.
		h.meta.confirm(ask)
		return
	}
	ask(nil)
}

// orphanTicks is the time between two searches of a leader for transactions that a recovered shard has
// forgotten.
const orphanTicks = 40

// resolution is a leader's progress with the transactions and group offsets that a recovery has left.
// The recovery of a partition begins once meta has recorded it. Every step may be repeated, so the
// recovery continues after any interruption. See docs/design/recovery.md.
type resolution struct {
	// busy: a proposal, or a round of requests to the shards, is under way.
	busy bool
	// settled is the term of the recovery that only waits for meta. Another round could reach a shard
	// after its end, and abort transactions that have begun since.
	settled uint64
	// leasesEnd is the uptime at which no replica that the recovery of the term waitsFor gave up has a lease any more.
	leasesEnd api.Milliseconds
	waitsFor  api.Term
	// open has the transactions that were open at the last search for orphans, which was at tick searched.
	open     map[transactionKey]bool
	searched uint64
}

type transactionKey struct {
	producer int64
	number   uint64
}

func keyOf(m *api.WriteMarkerRequest) transactionKey { return transactionKey{m.ProducerId, m.Number} }

// applyRecovery makes the survivor of a recovery its group's only voter.
func (g *group) applyRecovery(r meta.Recovery) {
	if r.Survivor == g.replica.ID() && g.replica.TakeOver(r.Term) {
		g.routes = nil
		g.campaigns = maxCampaigns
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
	h := g.host
	r := &g.resolution
	// A survivor may lack the cluster's level, and would then end the recovery without a floor.
	level := min(max(h.meta.state.Level(), api.IntegrityLevel), api.SafetyLevel)
	tooEarly := g.machine.level() < level || g.replica.Role().Term < p.Recovery.Term
	if p.Recovery.Pending && r.waitsFor != p.Recovery.Term {
		r.waitsFor = p.Recovery.Term
		r.leasesEnd = h.clock.uptime() + h.meta.lease.longest()
	}

	switch {
	case r.busy || tooEarly:
	case p.Recovery.Pending && g.mustReopen(p):
		r.busy = true
		g.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
			return consumergroup.EncodeReopen(tag, now, h.meta.state.EpochFloor(p)), nil
		}, func(*api.Response) { r.busy = false })
	case p.Recovery.Pending && h.clock.uptime() < r.leasesEnd:
		// The other replicas may only be cut off, and acknowledge records until then.
	case p.Recovery.Pending && r.settled == uint64(p.Recovery.Term):
		// The request is repeated until meta shows the end, because a change of meta's leader may lose it.
		h.meta.forward(api.NewRequest(&api.EndRecoveryRequest{Group: uint64(g.id), Term: r.settled}))
	case p.Recovery.Pending:
		open := g.participant().unsettled()
		term := uint64(p.Recovery.Term)
		g.askShards(open, term, func(known *api.ResolveResponse) {
			if len(open) == 0 {
				g.settle(api.Term(term), known.ShareGroups)
			}
		})
	case h.clock.ticks-r.searched >= orphanTicks:
		r.searched = h.clock.ticks
		if h.meta.state.HasRecoveredShard() {
			g.endOrphans()
		}
	}
}

// settle takes a recovery's last step in the group's own log.
func (g *group) settle(term api.Term, shareGroups []string) {
	r := &g.resolution
	if !g.leapsAfterRecovery() {
		r.settled = uint64(term)
		return
	}

	r.busy = true
	g.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		offset := partition.FloorAt(now, uint64(term/meta.TermJump))
		slices.Sort(shareGroups)
		return partition.EncodeFloor(tag, now, partition.Floor{Term: term, Offset: offset, Shares: shareGroups}), nil
	}, func(response *api.Response) {
		r.busy = false
		if response.GetError() == nil {
			r.settled = uint64(term)
		}
	})
}

// leapsAfterRecovery reports whether the group is a partition whose new records will be above all former offsets.
func (g *group) leapsAfterRecovery() bool {
	return g.hasRecords() && g.machine.level() >= api.SafetyLevel
}

// mustReopen reports whether the group is a shard that has yet to reopen after its recovery.
func (g *group) mustReopen(p *meta.Partition) bool {
	return !g.hasRecords() && !g.shard().State().HasReopened(g.host.meta.state.EpochFloor(p))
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

	g.resolution.open = g.openTransactions()
	if len(old) > 0 {
		g.askShards(old, 0, func(*api.ResolveResponse) {})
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
func (g *group) askShards(open []*api.WriteMarkerRequest, recoveryTerm uint64, then func(*api.ResolveResponse)) {
	// Below api.SafetyLevel, new records reuse the lost offsets, so the shards must lower those of their groups.
	highestOffset := g.machine.logEnd()
	if g.leapsAfterRecovery() {
		highestOffset = math.MaxInt64
	}

	all := &api.ResolveResponse{}
	ask := func(shard *meta.Partition, done func(ok bool)) {
		q := api.NewRequest(&api.ResolveRequest{
			Shard:        uint64(shard.Group),
			Participant:  uint64(g.id),
			Open:         open,
			RecoveryTerm: recoveryTerm,
			LogEnd:       int64(highestOffset),
		})
		g.host.callLeader(shard.Group, q, func(r *api.Response) {
			all.Ongoing = append(all.Ongoing, r.GetResolve().GetOngoing()...)
			all.Committed = append(all.Committed, r.GetResolve().GetCommitted()...)
			all.ShareGroups = append(all.ShareGroups, r.GetResolve().GetShareGroups()...)
			done(r.GetError() == nil)
		})
	}

	g.askEach(g.host.meta.state.Shards(), ask, func() {
		if recoveryTerm == 0 {
			// The coordinator sends the markers of these commits, and a backup may have paused it.
			all.Ongoing = append(all.Ongoing, all.Committed...)
		}
		g.endTransactions(open, all)
		then(all)
	})
}

// askEach calls then once each shard has answered. It gives up after a round in which no shard answers.
func (g *group) askEach(shards []*meta.Partition, ask func(*meta.Partition, func(ok bool)), then func()) {
	var failed []*meta.Partition
	left := len(shards) + 1
	ended := func() {
		left--
		g.resolution.busy = left > 0
		if left > 0 {
			return
		}

		stillServes := g.host.local.groups[g.id] == g && g.replica.Serves()
		switch {
		case !stillServes:
		case len(failed) == 0:
			then()
		case len(failed) < len(shards):
			// Only the shards that failed are asked again, because a busy node may never admit the requests
			// for all its shards at once.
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

// endTransactions aborts the transactions that no coordinator knows.
func (g *group) endTransactions(asked []*api.WriteMarkerRequest, known *api.ResolveResponse) {
	open := g.openTransactions()
	for _, m := range asked {
		if open[keyOf(m)] && !slices.Contains(known.Ongoing, m.ProducerId) {
			// To abort an unknown transaction is safe at any time, because a coordinator logs a transaction
			// before its first write, and keeps it until all markers are applied.
			m.Commit = slices.Contains(known.Committed, m.ProducerId)
			g.participant().writeMarker(m, nil)
		}
	}
}
