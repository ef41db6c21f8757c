package oracle

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// The cases are the records of one log, in order. The pass ends before the last one.
func TestWhatAPieceMayDo(t *testing.T) {
	value, tombstone := []byte("v"), []byte(nil)
	cases := []struct {
		name           string
		key, value     []byte
		status         status
		passed         api.Milliseconds
		mayStay, mayGo bool
	}{
		{"replaced", []byte("a"), value, committed, 0, false, true},
		{"last of its key", []byte("a"), value, committed, 0, true, false},
		{"aborted", []byte("a"), value, aborted, 0, false, true},
		{"marker", []byte("a"), value, control, 0, false, true},
		{"without a key", nil, tombstone, committed, 0, true, false},
		{"empty", []byte{}, []byte{}, committed, 0, true, false},
		{"expired tombstone", []byte("b"), tombstone, committed, 90, true, true},
		{"young tombstone", []byte("c"), tombstone, committed, 91, true, false},
		{"replaced after the pass", []byte("d"), value, committed, 0, true, false},
		{"last record", []byte("d"), tombstone, committed, 0, true, false},
	}
	var log cleanLog
	for i, c := range cases {
		log.add(cleanRecord{offset: api.Offset(i), Key: c.key, Value: c.value, status: c.status, passedAge: c.passed})
	}
	last := api.Offset(len(cases) - 1)
	rules := passRules{end: last, last: last, age: 100, tombstoneTime: 10}
	for i, c := range cases {
		r := &log.records[i]
		if stay, leave := r.whyNotKept(r.Record, rules), r.whyNotRemoved(api.Offset(i), rules); (stay == "") != c.mayStay || (leave == "") != c.mayGo {
			t.Errorf("%s: against keeping it: %q; against removing it: %q", c.name, stay, leave)
		}
		if r.whyNotKept(batch.Record{Key: c.key, Value: c.value, Timestamp: 1}, rules) == "" {
			t.Errorf("%s: its timestamp may change", c.name)
		}
	}
}
