package rpc

import (
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// A client sends produce requests with acks=0, and is closed immediately. The requests still
// arrive, even if the link was not open yet.
func TestCloseLetsArriveWhatIsNeverAnswered(t *testing.T) {
	s := serve(t)
	for _, up := range []bool{false, true} {
		inbox := &notes{}
		c := NewClientNetwork(inbox, Credentials{})
		c.nodes.drain = time.Hour // no timeout: Close returns when the requests have arrived
		before, many := s.count(), 10
		if up {
			c.Send(s.address, requestMessage(produce(0, api.Acks_ALL)))
			many++
			s.await("a request", func() bool { return s.count() == before+1 })
		}
		q := produce(1, api.Acks_NONE)
		q.GetProduce().Batch = make([]byte, 1<<20)
		for range 10 {
			c.Send(s.address, requestMessage(q))
		}
		if up {
			inbox.end() // as a client does before it closes the network
			s.Send(s.sender(before), answer(0))
		}
		c.Close()
		if got := s.count() - before; got != many {
			t.Errorf("with a link (%v) %d of %d requests arrived", up, got, many)
		}
	}
}

// Close does not hang on an unresponsive node. It drops a queued acks=all request immediately, and
// waits for the delivery of an acks=0 request only until the drain timeout.
func TestCloseDoesNotWaitForNothing(t *testing.T) {
	l := listen(t, "127.0.0.1:0") // where nobody answers
	defer l.Close()
	for _, test := range []struct {
		acks  api.Acks
		drain time.Duration
	}{{api.Acks_ALL, time.Hour}, {api.Acks_NONE, 50 * time.Millisecond}} {
		c := NewClientNetwork(&notes{}, Credentials{})
		c.nodes.patience, c.nodes.drain = time.Hour, test.drain
		c.Send(env.Endpoint(l.Addr().String()), requestMessage(produce(1, test.acks)))
		c.Close()
	}
}
