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
	c := Config{Faults: AnyFaults, RealTime: true, FaultTime: realTiming.faultTime}
	hits := func(f Fault) bool {
		return f.At < time.Second && f.Kind&(aimedKills|expulsions|lostAnswers|AbortedInput) == 0
	}
	for seed := range uint64(200) {
		if faults := c.drawFaults(seed); !slices.ContainsFunc(faults, hits) {
			t.Errorf("seed %d draws %#v", seed, faults)
		}
	}
}
