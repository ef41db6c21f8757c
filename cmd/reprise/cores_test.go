package main

import (
	"testing"
	"time"
)

func TestCoresFollowTheLoad(t *testing.T) {
	d := demand{hold: busySamples}
	var now processUsage
	for _, phase := range []struct {
		name        string
		samples     int
		utilization float64
		allocated   uint64
		low         bool
	}{
		{"the start", busySamples - 1, 0.4, 0, false},
		{"a light load", 1, 0.4, 1 << 20, true},
		{"one garbage collection", 1, 1, 0, true},
		{"rest", 20, 0, 0, true},
		{"a full load", 3, 1, 0, false},
		{"a short pause", busySamples - 1, 0, 0, false},
		{"a longer pause", 1, 0, 0, true},
		{"a large batch", 1, 0.1, 50 << 20, false},
		{"its jobs", 5, 1, 0, false},
		{"a wait for the next one", bulkSamples - 6, 0, 0, false},
		{"the last one", 1, 0, 0, true},
	} {
		for range phase.samples {
			before, cpu := now, time.Duration(phase.utilization*float64(loadInterval))
			now = processUsage{now.at.Add(loadInterval), now.cpu + cpu, now.allocated + phase.allocated}
			d.add(before, now)
		}
		if d.isLow() != phase.low {
			t.Errorf("after %s, one core is enough: %t, want %t", phase.name, d.isLow(), phase.low)
		}
	}
}
