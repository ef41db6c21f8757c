package session

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// meteringNode gives its answers to requests for admission, and then falls silent.
type meteringNode struct {
	gate     *Gate
	answers  []*api.Response
	produced int
}

func (n *meteringNode) Lost(env.Endpoint) {}

func (n *meteringNode) Receive(from env.Endpoint, m *api.Message, _ int) bool {
	if q := m.GetRequest(); q.GetProduce() != nil {
		n.produced++
	} else if len(n.answers) > 0 {
		n.answers[0].Id = q.Id
		n.gate.Answer(from, n.answers[0])
		n.answers = n.answers[1:]
	}
	return true
}

// Each client submits two produces. It leaves after a minute, and the node stops after an hour.
func TestUnansweredProducesAwaitTheirQuota(t *testing.T) {
	admit, unlimited := api.NewResponse(&api.AdmitResponse{}), api.NewResponse(&api.AdmitResponse{Unlimited: true})
	refuse := &api.Response{Error: api.Errorf(api.Code_OVERLOADED, "used up"), ThrottleMs: 25_000}
	for name, c := range map[string]struct {
		answers            []*api.Response
		single             bool
		id                 uint64
		produced, rejected int
		took               time.Duration
	}{
		"throttled":     {answers: []*api.Response{admit, refuse, refuse, admit}, produced: 2, took: 50 * time.Second},
		"unlimited":     {answers: []*api.Response{unlimited}, produced: 2},
		"single":        {answers: []*api.Response{admit, refuse}, single: true, produced: 1, rejected: 1},
		"client leaves": {answers: []*api.Response{admit, refuse, refuse, refuse}, produced: 1, took: time.Minute},
		"node stops":    {answers: []*api.Response{admit}, produced: 1, took: time.Hour},
		"reserved id":   {id: admitID, rejected: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &meteringNode{answers: c.answers}
			n.gate = NewGate(n)
			n.gate.HasQuotas = func() bool { return true }
			defer time.AfterFunc(time.Hour, n.gate.Close).Stop()
			link, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			s, _ := n.gate.Open(Client{Single: c.single, Gone: link.Done()})
			q, began, rejected := api.NewRequest(&api.ProduceRequest{Acks: api.Acks_NONE}), time.Now(), 0
			q.Id = c.id
			for range 2 {
				if e, _ := s.Submit(q); e != nil {
					rejected++
				}
			}
			if took := time.Since(began); n.produced != c.produced || rejected != c.rejected || took != c.took {
				t.Errorf("%s: %d produced and %d rejected in %v", name, n.produced, rejected, took)
			}
		})
	}
}
