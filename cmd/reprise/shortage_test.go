package main

import (
	"testing"
	"time"
)

func TestShortageFollowsTheUtilization(t *testing.T) {
	const cores = 4
	var left int
	var before cpuTimes
	for _, second := range []struct {
		what            string
		own, busy, free float64
		want            bool
	}{
		{"cores to spare", 2.8, 2.8, 1.2, false},
		{"a full machine", 1, 3.6, 0.4, true},
		{"coalescing has helped", 0.8, 2.8, 1.2, true},
		{"the load has fallen", 0.5, 1.5, 2.5, false},
		{"a full container on an idle machine", 3.8, 3.8, 60.2, true},
		{"an idle node on a full machine", 0.1, 4, 0, false},
		{"no counters of the machine", 3.8, 0, 0, true},
		{"no counters at all", 0, 0, 0, false},
	} {
		own := time.Duration(second.own * float64(time.Second))
		now := cpuTimes{before.at.Add(time.Second), before.own + own, before.busy + second.busy, before.free + second.free}
		if left, before = samplesLeft(left, now.utilizationSince(before, cores)), now; (left > 0) != second.want {
			t.Errorf("%s: short of CPU for %d samples", second.what, left)
		}
	}
}

func TestShortageEndsSoonAfterASpike(t *testing.T) {
	left := samplesLeft(0, 1)
	for range 10 * time.Second / shortageInterval {
		left = samplesLeft(left, 0.7)
	}
	if left != 0 {
		t.Errorf("after 10 s it lasts %d more samples", left)
	}
}
