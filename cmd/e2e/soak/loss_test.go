package soak

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// Each case writes offsets 0 to 3 in one round, and 4 to 7 in the next. In table, offset 4 replaces 0,
// and 5 deletes 1. In ledger, 1 and 5 are aborted. A case lists the offsets that the readers got.
func TestJudgeNoticesLoss(t *testing.T) {
	for _, c := range []struct {
		name, topic       string
		start             api.Offset
		delivered, stored string
		want              string
	}{
		{"nothing lost", stream, 0, "4567", "01234567", "<nil>"},
		{"retention", stream, 2, "4567", "234567", "<nil>"},
		{"early retention", stream, 4, "4567", "4567", "deleted too much"},
		{"new record lost", stream, 0, "467", "0123467", "lost-write"},
		{"tail lost", stream, 0, "4567", "0123456", "lost value 107"},
		{"old record lost", stream, 0, "4567", "0134567", "lost value 102"},
		{"member skips", stream, 0, "467", "01234567", "verdict fail"},
		{"member skips the first", stream, 0, "567", "01234567", "verdict fail"},
		{"member repeats", stream, 0, "45567", "01234567", "verdict fail"},
		{"compaction", table, 0, "4567", "234567", "<nil>"},
		{"old key lost", table, 0, "4567", "34567", "lost value 102"},
		{"deleted key is back", table, 0, "4567", "123467", "unexpected value 101"},
		{"aborts", ledger, 0, "467", "023467", "<nil>"},
		{"member skips a transaction", ledger, 0, "47", "023467", "verdict fail"},
		{"aborted read", ledger, 0, "4567", "023467", "G1a"},
		{"old abort forgotten", ledger, 0, "467", "0123467", "unexpected value 101"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPartition(c.topic, 0)
			r, log := writeTwoRounds(p)
			var delivered []histories.Record
			for _, digit := range c.delivered {
				delivered = append(delivered, log[digit-'0'].Record)
			}
			r.delivered(p, delivered)
			log = slices.DeleteFunc(log, func(r record) bool { return !strings.Contains(c.stored, fmt.Sprint(r.Offset)) })
			if err := errors.Join(r.stored(p, reading{c.start, log[len(log)-1].Offset + 1, log}), r.check()); !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("got %v, want %s", err, c.want)
			}
		})
	}
}

func writeTwoRounds(p *partition) (r *round, log []record) {
	for i, key := range []histories.Key{1, 2, 3, 4, 1, 2, 5, 6} {
		if i%4 == 0 {
			r = newRound([]*partition{p})
		}
		log = append(log, record{Record: histories.Record{Offset: api.Offset(i), Value: histories.Value(100 + i)}})
		w := write{to: p, records: log[i:]}
		switch p.topic {
		case table:
			log[i].key, log[i].tombstone = key, i == 5
		case ledger:
			w.txn, w.aborted = histories.Txn(1+i), i%4 == 1
		}
		r.send(w)(api.Offset(i))
		if w.txn != 0 {
			r.Invoke(histories.Call{Op: histories.EndTxn, Txn: w.txn, Commit: !w.aborted})(histories.Answer{}, nil)
		}
	}
	return r, log
}
