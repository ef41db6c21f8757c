package kafkaserver

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/budget"
	"github.com/reprise-mq/reprise/broker/internal/session"
)

func TestLargeBatchNeedsATurnOfItsOwn(t *testing.T) {
	const small, large = 1 << 20, budget.LargeBytes + 1
	s := New(Config{Budgets: budget.NewSet(small)})
	c := newConn(s, session.Socket{})
	passes := func(bytes int) bool {
		r := api.NewResponse(&api.FetchResponse{Batches: make([]byte, bytes)})
		return c.withinBudget(r) == r
	}
	other := c.out.memory.BudgetFor(large).Acquire(large, func() {}, nil)
	c.out.withheld = small
	if c.awaitTurn(); !passes(small) || passes(large) {
		t.Fatal("a turn for small records must cover those, and no large batch")
	}
	other.Release()
	if c.awaitTurn(); !passes(large) {
		t.Error("the large batch is withheld in its turn")
	}
}
