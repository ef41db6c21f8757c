package sim

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
)

// A rogue producer leaves gaps in its sequence, repeats old batches and uses old epochs. Its valid
// batches succeed, and each kind of invalid batch gets its own error code.
func TestRogueIsRefused(t *testing.T) {
	p := smallPlan(3, 20)
	p.Operations = nil
	p.Faults = []plan.Fault{{
		Kind: plan.RogueProducer, At: 1_000, Length: 15_000, Strength: 400, Target: plan.Target{Topic: p.Workload.Topic},
	}}
	r := Run(p, Options{})
	report(t, r)
	codes := make(map[api.Code]int)
	for _, e := range r.History.Events {
		if e.Op == histories.Produce && e.Kind != histories.Invoke {
			codes[e.Code]++
		}
	}
	for _, code := range []api.Code{api.Code_OK, api.Code_OUT_OF_ORDER_SEQUENCE, api.Code_PRODUCER_FENCED, api.Code_UNKNOWN_PRODUCER} {
		if codes[code] < 10 {
			t.Errorf("%d batches of 400 steps ended with %s: %v", codes[code], code, codes)
		}
	}
}
