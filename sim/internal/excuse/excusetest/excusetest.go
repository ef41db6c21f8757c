// Package excusetest tests both sides of an excuse's bound.
package excusetest

import (
	"testing"

	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// Judged is a run or an oracle.
type Judged interface {
	Violation() *oracle.Violation
	Excuses() excuse.Counts
}

// Bound plays a case twice. Within the bound it must pass by the excuse, and just beyond it must fail.
func Bound(t *testing.T, name excuse.Case, want oracle.Name, play func(beyond bool) Judged) {
	t.Helper()
	if j := play(false); j.Violation() != nil || j.Excuses()[string(name)] == 0 {
		t.Errorf("within the bound of %s: the violation is %+v, and the excuses are %v", name, j.Violation(), j.Excuses())
	}
	if v := play(true).Violation(); v == nil || v.Name != want {
		t.Errorf("beyond the bound of %s: the violation is %+v, want %s", name, v, want)
	}
}

// Repeated plays a run without faults in which the nodes repeat what renews an excuse, and get nowhere. The excuse
// must apply at first, and the run must fail all the same.
func Repeated(t *testing.T, name excuse.Case, want oracle.Name, j Judged) {
	t.Helper()
	if j.Excuses()[string(name)] == 0 {
		t.Errorf("%s has never applied; the excuses are %v", name, j.Excuses())
	}
	if v := j.Violation(); v == nil || v.Name != want {
		t.Errorf("the nodes keep renewing %s, and the violation is %+v, want %s", name, v, want)
	}
}
