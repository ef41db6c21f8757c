package main

import (
	"runtime"
	"testing"
	"time"
)

func TestGCPercent(t *testing.T) {
	const spare = 32 << 20
	for _, heap := range []struct {
		about         string
		live, scanned uint64
		want          int
	}{
		{"nothing measured yet", 0, 0, 400},
		{"small, and the stacks are larger", 4 << 20, 5 << 20, 262},
		{"a stream of records", 100 << 20, 4 << 20, 34},
		{"many idle partitions", 800 << 20, 800 << 20, 51},
		{"a backlog of records", 4 << 30, 4 << 20, 20},
	} {
		p := pace{spare: spare}
		if got := p.percent(heap.live, heap.scanned, p.at); got != heap.want {
			t.Errorf("%s: %d, want %d", heap.about, got, heap.want)
		}
	}
}

func TestGoalFallsSlowly(t *testing.T) {
	p := pace{spare: 32 << 20}
	p.percent(128<<20, 0, p.at) // a goal of 160 MiB
	for _, step := range []struct {
		after time.Duration
		want  int
	}{{0, 400}, {goalHalfLife, 150}, {time.Hour, 100}} {
		if got := p.percent(32<<20, 0, p.at.Add(step.after)); got != step.want {
			t.Errorf("32 MiB live after another %v: %d, want %d", step.after, got, step.want)
		}
	}
}

func TestEachCollectionIsNoticed(t *testing.T) {
	noticed := make(chan struct{}, 1)
	afterEachCollection(t.Context(), func() {
		select {
		case noticed <- struct{}{}:
		default:
		}
	})
	deadline := time.After(time.Minute)
	for seen := 0; seen < 3; {
		runtime.GC()
		select {
		case <-noticed:
			seen++
		case <-time.After(10 * time.Millisecond):
		case <-deadline:
			t.Fatalf("%d collections were noticed", seen)
		}
	}
}
