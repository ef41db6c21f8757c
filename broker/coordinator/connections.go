package coordinator

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// connections has the connection on which each producer was last heard. Forgetting one is safe, and
// costs its producer one retry.
type connections map[api.ProducerID]env.Endpoint

func (last connections) remember(id api.ProducerID, at env.Endpoint) {
	if len(last) > transaction.MaxIDs {
		clear(last)
	}
	last[id] = at
}

// admit refuses a producer's first request on another connection than its last, and returns false.
//
// In version 1 of the protocol a request does not name its transaction. So one that arrives late, on
// a connection that its client has abandoned, could end or join the next transaction (KAFKA-17754). A
// live client repeats a refused request on the same connection, and an abandoned connection cannot.
func (s *Shard) admit(c client, last connections, id api.ProducerID) bool {
	if last[id] == c.at {
		return true
	}
	last.remember(id, c.at)
	s.traceMark("transaction request on another connection")
	c.refuse(api.Errorf(api.Code_COORDINATOR_UNAVAILABLE, "producer %d is new on this connection; repeat the request on it", id))
	return false
}
