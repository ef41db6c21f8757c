package broker_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// repeating returns the answer to the retry of a batch of producer 1.
func (c *cluster) repeating(sequence api.Sequence, nodes ...env.Endpoint) *api.Error {
	q := produce("t", 0, records(c.t, batch.Producer{ID: 1, Sequence: sequence}, "v"))
	q.GetProduce().Precedence = api.Precedence_REPEATED
	return c.askUntilFinal(func() *api.Request { return q }, nodes...).GetError()
}

// A known producer may leave a gap only where a recovery can have lost its batches.
func TestProducerGoesOnAfterARecovery(t *testing.T) {
	for _, online := range []bool{false, true} {
		c, _ := growing(t, 1, 2, 3)
		if first, gap := c.repeating(0, three...), c.repeating(5, three...); first != nil || gap.GetCode() != api.Code_OUT_OF_ORDER_SEQUENCE {
			t.Fatalf("before the recovery: %v, %v", first, gap)
		}
		if c.Run(env.Second); online {
			c.Hosts[three[0]].Kill()
			c.ok(recovering(c.planOfRecovery(three[1:]...)), three[1:]...)
		} else {
			c.recoverFrom(three[1])
		}
		if e := c.repeating(5, three[1:]...); e != nil {
			t.Errorf("online %t: %v", online, e)
		}
	}
}
