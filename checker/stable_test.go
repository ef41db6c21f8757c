package checker_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// A transaction excuses only the records behind it, and only if it may stay open.
func TestFinalReadBehindATransaction(t *testing.T) {
	for _, c := range []struct {
		txns []histories.Txn // of the record at each offset
		open bool
		want checker.Verdict
	}{
		{[]histories.Txn{1, 0}, true, checker.Pass},
		{[]histories.Txn{1, 0}, false, checker.Fail},
		{[]histories.Txn{0, 1}, true, checker.Fail},
	} {
		h := &histories.History{}
		w := histories.NewRecorder(func(e histories.Event) { h.Events = append(h.Events, e) })
		do := func(call histories.Call, offset int) {
			p := w.NewProcess()
			call.Topic = "t"
			w.Invoke(0, p, call)
			w.Ok(0, p, histories.Answer{Offset: api.Offset(offset)})
		}
		for i, txn := range c.txns {
			do(histories.Call{Op: histories.Produce, Txn: txn, Values: []histories.Value{histories.Value(i + 1)}}, i)
		}
		if c.open {
			w.Note(0, histories.Note{Op: histories.OpenTransactions})
		}
		do(histories.Call{Op: histories.ListOffsets, Spec: api.OffsetSpec_LATEST, Isolation: api.Isolation_READ_COMMITTED, Final: true}, 0)
		if r := checker.Check(h, nil, checker.Options{}); r.Verdict != c.want {
			t.Errorf("%+v: %s", c, accountOf(t, h, &r))
		}
	}
}
