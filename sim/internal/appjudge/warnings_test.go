package appjudge

import "testing"

func TestOffsetsBeforeAnExpulsionLetATransactionFinish(t *testing.T) {
	for _, test := range []struct {
		steps string
		warns bool
	}{
		{"A gets 0; A begins; A is-expelled; A writes a; A ends 1", false},
		{"A gets 0; A is-expelled; A begins; A writes a; A ends 1", true},
	} {
		log := play("a", test.steps)
		transaction := log.Transactions[0]
		transaction.Offsets = []*event{transaction.Begin}
		if f := Judge(log, rulesOf(once)); (len(f) > 0) != test.warns || test.warns && f[0].Name != ZombieWrite {
			t.Errorf("%+v: got %v", test, f)
		}
	}
}
