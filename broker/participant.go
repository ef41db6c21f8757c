package broker

import (
	"maps"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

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
//
// The applied state is the only cache of numbers. A producer begins its next transaction only after
// the marker is applied, so a leader that serves never has a stale one.
func (g *group) enlist(t *api.Transactor, bytes int, then func(number uint64, e *api.Error)) {
	h, id := g.host, api.ProducerID(t.GetProducerId())
	queue, number := g.enlisting[id], g.knownTransaction(t)
	bytes += heldWriteBytes + len(t.GetTransactionalId())
	switch {
	case t.GetTransactionalId() == "" || !isProducer(t.GetProducerId(), t.GetEpoch()):
		then(0, api.Errorf(api.Code_INVALID_REQUEST, "a transaction's write needs a transactional id, with the producer id and the epoch that its coordinator gave out"))
	case g.machine.level() < api.TransactionLevel:
		g.refuseTransactions(func(e *api.Error) { then(0, e) })
	case queue == nil && number != 0:
		then(number, nil)
	case h.heldBytes > 0 && h.heldBytes+bytes > h.cfg.memoryShares().Held:
		then(0, api.Errorf(api.Code_OVERLOADED, "node %d has %d bytes that wait for coordinators of transactions; retry after a pause", h.identity.Node, h.heldBytes))
	default:
		g.hold(id, heldWrite{t, bytes, then})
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
		switch level := g.host.meta.state.Level(); {
		case e != nil:
			refuse(e)
		case level >= api.TransactionLevel:
			refuse(api.Errorf(api.Code_NOT_READY, "%s has yet to adopt cluster level %d, which transactions need; retry after a pause", g.host.directory.groupName(g.id), api.TransactionLevel))
		default:
			refuse(api.Errorf(api.Code_INVALID_REQUEST, "transactions need cluster level %d, and the cluster has %d; upgrade all nodes", api.TransactionLevel, level))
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
	t, earlier := queue.writes[0].transactor, len(queue.writes)
	g.askCoordinator(t, func(number uint64, e *api.Error) {
		// In version 1, the next transaction has the same epoch. So a verdict is not for the writes that
		// came after the question.
		forLater := !t.GetVersion1() || e != nil && isTransient(e)
		for i := 0; len(queue.writes) > 0 && (i < earlier || forLater) && isSameTransactor(t, queue.writes[0].transactor); i++ {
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
	return a.GetTransactionalId() == b.GetTransactionalId() && a.GetEpoch() == b.GetEpoch() && a.GetVersion1() == b.GetVersion1()
}

// release lets the oldest write of a queue go on, or fail.
func (g *group) release(queue *enlistment, number uint64, e *api.Error) {
	w := queue.writes[0]
	queue.writes[0], queue.writes = heldWrite{}, queue.writes[1:]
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
			e = api.Errorf(api.Code_COORDINATOR_UNAVAILABLE, "node %d got no decision from the transaction's coordinator (%s); retry after a pause", h.identity.Node, e.GetCode())
		}
		done(response.GetEnlist().GetNumber(), e)
	}
	ask := func(e *api.Error) {
		switch topic := h.meta.state.TopicByName(api.GroupsTopic); {
		case e != nil:
			answered(&api.Response{Error: e})
		case topic == nil:
			done(0, api.Errorf(api.Code_UNKNOWN_TRANSACTIONAL_ID, "no producer has taken a transactional id yet; take the id first"))
		default:
			shard := topic.Partitions[api.GroupShard(t.GetTransactionalId(), len(topic.Partitions))]
			h.callLeader(shard.Group, api.NewRequest(&api.EnlistRequest{Transactor: t, Group: uint64(g.id)}), answered)
		}
	}
	if h.meta.state.TopicByName(api.GroupsTopic) == nil {
		h.meta.confirm(ask)
		return
	}
	ask(nil)
}

// writeMarker ends a transaction in a participant that this node leads. It ignores a nearly full
// disk, because readers wait for the marker.
func (h *handlers) writeMarker(c caller, q *api.WriteMarkerRequest) {
	refuse := func(e *api.Error) { h.refuse(c, e) }
	id := api.GroupID(q.GetGroup())
	if id == api.MetaGroup || q.GetNumber() == 0 || !isProducer(q.GetProducerId(), q.GetEpoch()) {
		refuse(api.Errorf(api.Code_INVALID_REQUEST, "a marker needs a partition, a producer id, an epoch and the number of a transaction"))
		return
	}
	p := h.meta.state.PartitionOf(id)
	if p == nil {
		refuse(h.directory.notLeaderError(id))
		return
	}
	h.withOwnLeader(p, refuse, func(g *group) {
		m, ok := g.machine.(participant)
		if !ok || g.machine.level() < api.TransactionLevel {
			g.refuseTransactions(refuse)
			return
		}
		m.writeMarker(q, func(response *api.Response) {
			if response.GetError() == nil {
				response = api.NewResponse(&api.WriteMarkerResponse{})
			}
			h.reply(c, response)
		})
	})
}
