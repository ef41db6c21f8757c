package client

import (
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/histories"
)

// transactionHistory records the offsets and the end of a transaction. A nil transactionHistory records
// nothing.
type transactionHistory struct {
	history *History
	txn     histories.Txn
	// members has the consumers that the transaction has polled. Only the driver's goroutine may use it.
	members map[*core.Consumer]*memberHistory
}

func (h *History) transaction() *transactionHistory {
	if h == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return &transactionHistory{history: h, txn: h.recorder.NewTxn(), members: map[*core.Consumer]*memberHistory{}}
}

func (t *transactionHistory) polls(s *Subscription) {
	if t != nil {
		t.members[s.consumer] = s.record
	}
}

func (t *transactionHistory) events() core.TransactionEvents {
	if t == nil {
		return core.TransactionEvents{}
	}
	return core.TransactionEvents{Staging: t.staging, Ending: t.ending}
}

func (t *transactionHistory) staging(k *core.Consumer, list []core.CommitPosition) func(core.Result) {
	t.members[k].processed(k.Member())
	return t.members[k].recordCommit(k.Member(), t.txn, list)
}

func (t *transactionHistory) ending(commit bool) func(core.Result) {
	e := t.history.invoke(func() histories.Call { return histories.Call{Op: histories.EndTxn, Txn: t.txn, Commit: commit} }, nil)
	return func(r core.Result) {
		if !commit && r.Err != nil {
			r = core.Result{} // it is aborted all the same, at an unknown time
		}
		e.end(r)
	}
}
