package core_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

func isEnd(m *api.Message) bool       { return m.GetRequest().GetEndTransaction() != nil }
func isEndAnswer(m *api.Message) bool { return m.GetResponse().GetEndTransaction() != nil }

// Whatever happens to a transaction, its result is true, and after the next one each input has one output.
func TestTransactionRecovers(t *testing.T) {
	const timeout = 40 * env.Second // of the transaction, and of the client's retries
	for _, test := range []struct {
		name  string
		loses func(*api.Message) bool
		// before and after are pauses around the commit.
		before, after env.Time
		code          api.Code
		definite      bool
		output        string
	}{
		{"no fault", nil, 0, 0, api.Code_OK, true, "ab"},
		{"timeout", nil, timeout, 0, api.Code_TRANSACTION_ABORTED, true, ""},
		{"batches in doubt", func(m *api.Message) bool { return m.GetResponse().GetProduce() != nil }, 0, 0, api.Code_TIMED_OUT, true, ""},
		{"offsets lost", func(m *api.Message) bool { return m.GetRequest().GetCommitOffsets().GetTransactor() != nil }, 0, 0, api.Code_TIMED_OUT, true, ""},
		{"lease lost", func(m *api.Message) bool { return m.GetRequest().GetBeat() != nil }, 10 * env.Second, 0, api.Code_MEMBER_FENCED, true, ""},
		{"commit late", isEnd, 0, 0, api.Code_TIMED_OUT, false, ""},
		{"commit lost", isEnd, 0, timeout, api.Code_TIMED_OUT, false, ""},
		{"answer lost", isEndAnswer, 0, timeout, api.Code_TIMED_OUT, false, "ab"},
	} {
		t.Run(test.name, func(t *testing.T) {
			l := newLab(t)
			w, k := l.transactor(), l.subscribe("g", "in")
			l.cluster.Run(3 * env.Second)
			l.loses = test.loses
			tx := l.copy(l.begin(w), k)
			l.cluster.Run(test.before)
			l.wantResult(l.commit(tx), test.code, test.definite)
			l.cluster.Run(test.after)
			l.wantOutput(test.output)
			l.loses = nil
			l.wantResult(l.commit(l.copy(l.begin(w), k)), api.Code_OK, true)
			l.wantOutput("ab")
			l.must(func(done func(core.Result)) { k.Close(errorTo(done)) })
			l.cluster.Run(timeout)
			l.Backlog(func(what string, amount int) {
				if amount != 0 {
					t.Errorf("%d %s are left", amount, what)
				}
			})
		})
	}
}

// A holder does not take its id back from a later one, even if its transaction has timed out first.
func TestTransactionFenced(t *testing.T) {
	for _, pause := range []env.Time{0, 30 * env.Second} {
		l := newLab(t)
		old, k := l.transactor(), l.subscribe("g", "in")
		tx := l.copy(l.begin(old), k)
		l.cluster.Run(pause)
		next := l.begin(l.transactor())
		l.wantResult(l.commit(tx), api.Code_PRODUCER_FENCED, true)
		l.wantResult(l.call(func(done func(core.Result)) { old.Init(0, done) }), api.Code_PRODUCER_FENCED, true)
		l.wantResult(l.commit(l.copy(next, k)), api.Code_OK, true)
		l.wantOutput("ab")
	}
}

func TestTransactionFencedAfterItsCommitIsNotCalledAborted(t *testing.T) {
	l := newLab(t)
	tx := l.copy(l.begin(l.transactor()), l.subscribe("g", "in"))
	l.loses = isEndAnswer
	r := l.call(func(done func(core.Result)) {
		tx.Commit(0, done)
		l.After(env.Second, func() { l.transactor().Init(0, func(core.Result) {}) })
	})
	l.wantResult(r, api.Code_TIMED_OUT, false)
	l.wantOutput("ab")
}

func TestTransactionKeepsRevokedPartitions(t *testing.T) {
	l := newLab(t)
	w, k := l.transactor(), l.subscribe("g", "in")
	tx := l.copy(l.begin(w), k)
	other := l.subscribe("g", "in")
	l.wantResult(l.commit(l.copy(l.copy(tx, k), k)), api.Code_OK, true)
	l.wantResult(l.commit(l.copy(l.copy(l.begin(w), k), other)), api.Code_OK, true)
	if p := other.Positions(); len(p) != 1 || p[0].Offset != 1 {
		t.Errorf("the new member is at %v, want offset 1 of one partition", p)
	}
	l.wantOutput("ab")
}

// A filter may drop all that it reads. The next member must not get those records again.
func TestTransactionWithoutRecordsCommitsItsOffsets(t *testing.T) {
	l := newLab(t)
	k := l.subscribe("g", "in")
	l.cluster.Run(3 * env.Second)
	tx := l.begin(l.transactor())
	for range 2 { // one for each partition
		l.must(func(done func(core.Result)) {
			tx.Poll(k, 0, env.Second, func(_ []core.ConsumedRecord, err *api.Error) { done(core.Result{Err: err}) })
		})
	}
	l.wantResult(l.commit(tx), api.Code_OK, true)
	l.must(func(done func(core.Result)) { k.Close(errorTo(done)) })
	l.wantResult(l.commit(l.copy(l.begin(l.transactor()), l.subscribe("g", "in"))), api.Code_OK, true)
	l.wantOutput("")
}

func TestTransactionReadsGetNoPlainCommit(t *testing.T) {
	l := newLab(t)
	w, k := l.transactor(), l.subscribe("g", "in")
	commit := func(done func(core.Result)) { k.Done(); k.Commit(errorTo(done)) }
	tx := l.copy(l.begin(w), k)
	l.wantResult(l.call(commit), api.Code_INVALID_REQUEST, true)
	l.must(func(done func(core.Result)) { tx.Abort(0, done) })
	l.must(commit)
	tx = l.copy(l.begin(w), k)
	l.must(func(done func(core.Result)) { k.Done(); k.Close(errorTo(done)) })
	l.wantResult(l.commit(tx), api.Code_MEMBER_FENCED, true)
	l.wantResult(l.commit(l.copy(l.begin(w), l.subscribe("g", "in"))), api.Code_OK, true)
	l.wantOutput("ab")
}

func TestTransactionGapsArePassed(t *testing.T) {
	l := newLab(t)
	w, k := l.transactor(), l.subscribe("g", "out")
	for _, end := range []func(*core.Transaction, env.Time, func(core.Result)){(*core.Transaction).Commit, (*core.Transaction).Abort} {
		tx := l.begin(w)
		l.must(func(done func(core.Result)) { tx.Produce("out", 0, []batch.Record{{Value: []byte("x")}}, 0, done) })
		l.must(func(done func(core.Result)) { end(tx, 0, done) })
	}
	for range 2 {
		l.must(func(done func(core.Result)) {
			k.Poll(0, 3*env.Second, func(_ []core.ConsumedRecord, _ *api.Error) { k.Commit(errorTo(done)) })
		})
	}
	if p := k.Positions()[0]; p.Offset != 4 || !p.Committed {
		t.Errorf("the member is at %+v, want a commit after two records and two markers", p)
	}
	if r := l.must(func(done func(core.Result)) { l.Fetch("out", 0, 1, core.FetchOptions{}, done) }); r.Next != 4 || len(r.Records) > 0 {
		t.Errorf("a fetch in the gap brings %v, and goes on at %d", r.Records, r.Next)
	}
	l.wantOutput("x")
}
