package coordinator

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// In version 1 of the protocol a request does not name its transaction. So one that arrives late, on a
// connection that its client has abandoned, could end or join the next transaction (KAFKA-17754). This
// file tells such requests from valid ones, which it must not refuse: KafkaJS repeats none of them.

// probation is how long a request waits if the order of connections cannot tell whether it is late. A
// client closes the connection that it abandons, and the close arrives just after the request.
const probation = 250 * env.Millisecond

// trail is what this node knows of the connections of a producer in one epoch.
type trail struct {
	epoch api.Epoch
	// current is the connection that the producer uses, and refused the last one that was turned away.
	current, refused env.Endpoint
	// newest is the highest serial number of its connections.
	newest uint64
	// trusted is the term in which current is known not to be abandoned, or 0. Under another leader the
	// producer may have gone on without this node's knowledge.
	trusted api.Term
}

// trails has the producers that were heard. Forgetting one costs it a probation.
type trails map[api.ProducerID]*trail

func (all trails) of(p transaction.Producer) *trail {
	if len(all) > transaction.MaxIDs {
		clear(all)
	}
	switch known := all[p.ID]; {
	case known == nil:
		all[p.ID] = &trail{epoch: p.Epoch}
	case known.epoch < p.Epoch:
		*known = trail{epoch: p.Epoch, trusted: known.trusted}
	}
	return all[p.ID]
}

// moveTo reports whether the producer may use a connection. One that is older than its newest is
// refused once. A client with a pool of connections repeats its request there, and goes on.
func (p *trail) moveTo(at env.Endpoint) bool {
	switch {
	case at == p.current:
	case at.Serial() > p.newest:
		p.current, p.newest = at, at.Serial()
	case at == p.refused:
		p.current, p.refused, p.trusted = at, "", 0
	default:
		p.refused = at
	}
	return at == p.current
}

// admit calls then unless the request is late.
func (s *Shard) admit(c client, p *trail, then func()) {
	switch {
	case !p.moveTo(c.at):
		s.refuseLate(c)
	case p.trusted == s.log.Term():
		then()
	default:
		s.afterProbation(c, p, then)
	}
}

func (s *Shard) afterProbation(c client, p *trail, then func()) {
	s.traceMark("transaction request on probation")
	s.connections.After(probation, func() {
		switch lost := s.log.Lost(); {
		case lost != nil:
			c.refuse(lost)
		case p.current != c.at || !s.connections.IsOpen(c.at):
			s.refuseLate(c)
		default:
			p.trusted = s.log.Term()
			then()
		}
	})
}

func (s *Shard) refuseLate(c client) {
	s.traceMark("transaction request on another connection")
	c.refuse(api.Errorf(api.Code_COORDINATOR_UNAVAILABLE, "the producer has used a newer connection, so this request may be late; if it is not, repeat it"))
}
