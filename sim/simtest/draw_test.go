package simtest

import (
	"slices"
	"testing"
	"time"
)

func TestFirstSeedsDrawTheKindsOfCommonBugs(t *testing.T) {
	for _, realTime := range []bool{false, true} {
		c := Config{Faults: AnyFaults, RealTime: realTime}
		c.FaultTime = c.timing().faultTime
		for _, k := range (KillAfterCommit | LoseProduceAnswer | Deploy | Rebalance | PauseBeforeProduce | AbortedInput).Kinds() {
			seeds := 0
			for seed := range uint64(20) {
				if slices.ContainsFunc(c.drawFaults(seed+1), func(f Fault) bool { return f.Kind == k }) {
					seeds++
				}
			}
			if seeds < 4 {
				t.Errorf("RealTime %t: only %d of 20 seeds have %v", realTime, seeds, k)
			}
		}
	}
}

func TestAbortedInputIsUnconditionalOnlyIfNamed(t *testing.T) {
	for set, want := range map[Kind][]string{AnyFaults: {ifTransactional}, AnyFaults | AbortedInput: {""}, ProcessFaults: nil} {
		c, targets := Config{Faults: set, FaultTime: virtualTiming.faultTime}, []string(nil)
		for seed := range uint64(20) {
			for _, f := range c.drawFaults(seed) {
				if f.Kind == AbortedInput {
					targets = append(targets, f.Target)
				}
			}
		}
		if targets = slices.Compact(targets); !slices.Equal(targets, want) {
			t.Errorf("%s draws the targets %q, want %q", set.Text(), targets, want)
		}
	}
}

func TestEachSeedInRealTimeHitsAShortProducer(t *testing.T) {
	c := Config{Faults: AnyFaults, RealTime: true, Nodes: 3, FaultTime: realTiming.faultTime}
	hits := func(f Fault) bool {
		return f.At < time.Second && f.Kind&(aimedKills|expulsions|instant|refusals|AbortedInput) == 0
	}
	for seed := range uint64(200) {
		if faults := c.drawFaults(seed); !slices.ContainsFunc(faults, hits) {
			t.Errorf("seed %d draws %#v", seed, faults)
		}
	}
}

func TestTwentySeedsHaveFewSlowOnes(t *testing.T) {
	c := Config{Faults: AnyFaults, RealTime: true, Nodes: 3, FaultTime: realTiming.faultTime, TimeLimit: 10 * time.Minute}
	var drawn Kind
	var outages []time.Duration
	for seed := range uint64(20) {
		faults := c.drawFaults(seed + 1)
		for _, f := range faults {
			if drawn |= f.Kind; f.Kind == Outage && len(faults) == 1 {
				outages = append(outages, f.For)
			}
		}
	}
	if drawn&inRotation != inRotation || !slices.Equal(outages, []time.Duration{130 * time.Second, 50 * time.Second}) {
		t.Errorf("the seeds lack %v, and their outages last %v", inRotation&^drawn, outages)
	}
}

func TestEachSeedDrawsTheOnlyKind(t *testing.T) {
	for _, k := range inRotation.Kinds() {
		c := Config{Faults: k, FaultTime: virtualTiming.faultTime}
		for seed := range uint64(10) {
			if faults := c.drawFaults(seed); len(faults) != 1 || faults[0].Kind != k || faults[0].For > 15*time.Second {
				t.Errorf("seed %d of %v draws %#v", seed, k, faults)
			}
		}
	}
}

func TestAServiceAddsItsFaultsToTheOthers(t *testing.T) {
	plain := Config{Faults: AnyFaults, RealTime: true, FaultTime: realTiming.faultTime}
	c, drawn := plain, Kind(0)
	c.Services = []Service{{Name: "db"}}
	for seed := uint64(1); seed <= 3; seed++ {
		others := slices.DeleteFunc(c.drawFaults(seed), func(f Fault) bool {
			drawn |= f.Kind
			return f.Kind&ServiceFaults != 0
		})
		if !slices.Equal(others, plain.drawFaults(seed)) {
			t.Errorf("seed %d draws %#v beside a service, and %#v without it", seed, others, plain.drawFaults(seed))
		}
	}
	if missing := ServiceFaults &^ HangService &^ drawn; missing != 0 { // that kind lasts a minute, and has a digit
		t.Errorf("three seeds lack %v", missing)
	}
}

func TestOutagesLeaveSeedsForServiceFaults(t *testing.T) {
	c := Config{Faults: Outage | ServiceFaults, Services: []Service{{Name: "db"}}, RealTime: true, FaultTime: realTiming.faultTime}
	missing := c.Faults
	for seed := range uint64(10) {
		for _, f := range c.drawFaults(seed + 1) {
			missing &^= f.Kind
		}
	}
	if missing != 0 {
		t.Errorf("ten seeds lack %v", missing)
	}
}
