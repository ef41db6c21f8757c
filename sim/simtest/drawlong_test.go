package simtest

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/sim/simtest/internal/answers"
)

func defaultsOfExec() Config {
	return Config{
		Faults: AnyFaults, RealTime: true, Nodes: 3, FaultTime: realTiming.faultTime, TimeLimit: 10 * time.Minute,
		Services: []Service{{Name: "db"}},
	}
}

func TestTwentySeedsDrawTheWholeTable(t *testing.T) {
	c, drawn := defaultsOfExec(), []Fault(nil)
	for seed := range uint64(20) {
		drawn = append(drawn, c.drawFaults(seed+1)...)
	}
	for _, request := range answers.Requests() {
		for _, row := range answers.Of(request) {
			gives := func(f Fault) bool { return f.gives(row) || f.Kind == RefuseProduce && row == answers.Denial() }
			if !slices.ContainsFunc(drawn, gives) {
				t.Errorf("no seed draws %s", faultOf(row).Text())
			}
		}
	}
}

func TestAnyTenSeedsHaveTheLongFaults(t *testing.T) {
	const restarts = Kill | aimedKills | Deploy | KillBeforeCall | KillAfterCall | KillDuringCall
	c := defaultsOfExec()
	for first := uint64(1); first < 200; first++ {
		var all, long Kind
		absences := 0
		for seed := first; seed < first+10; seed++ {
			faults := c.drawFaults(seed)
			for i, f := range faults {
				if err := f.check(c.Nodes); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				all |= f.Kind
				if f.For < time.Minute {
					continue
				}
				long |= f.Kind
				if len(faults) == 1 && f.Kind != Outage {
					absences++
				}
				if slices.ContainsFunc(faults[i:], func(later Fault) bool { return later.Kind&restarts != 0 }) {
					t.Fatalf("in seed %d a restart follows %s", seed, f.Text())
				}
			}
		}
		lacking := (RefuseProduce|RefuseRequest|DelayAnswer|BreakService|HangService)&^long | (inRotation|drawnApart)&^all
		if lacking != 0 || absences != 1 {
			t.Fatalf("the ten seeds from %d lack %v, and have %d absences of a node", first, lacking, absences)
		}
	}
}

func TestSeedsDrawOnlyTheChosenKinds(t *testing.T) {
	for _, k := range AnyFaults.Kinds() {
		c := defaultsOfExec()
		c.Faults = k
		for seed := range uint64(20) {
			faults := c.drawFaults(seed)
			if len(faults) == 0 || slices.ContainsFunc(faults, func(f Fault) bool { return f.Kind != k }) {
				t.Errorf("seed %d of %v draws %#v", seed, k, faults)
			}
		}
	}
}

func TestShrinkingSkipsFaultsWhoseRequestNeverCame(t *testing.T) {
	kill, join := Fault{Kind: Kill}, Fault{Kind: LoseAnswer, Request: "JoinGroup"}
	j := injector{unmet: []Fault{join.scheduled()}}
	if left := j.withoutUnmet([]Fault{join, kill, join}); !slices.Equal(left, []Fault{kill, join}) {
		t.Errorf("one of two equal faults has struck, and %#v are left", left)
	}
}

func TestExcludedKindsDoNotComeBackAsAnswers(t *testing.T) {
	for set, want := range map[Kind]bool{AnyFaults: true, AnyFaults &^ LoseProduceAnswer: false, LoseAnswer: true} {
		c := Config{Faults: set}
		lost := c.rowsOf(kmsg.Produce, func(r answers.Row) bool { return r.Effect == answers.Lost })
		if got := len(lost) > 0; got != want {
			t.Errorf("%s loses the answers to produces: %t", set.Text(), got)
		}
	}
}
