// Package memory keeps this process within a budget. It paces the garbage collector, and tells its caller
// to stop before the budget is used up. It never counts child processes.
package memory

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

const (
	watchEvery = 20 * time.Millisecond
	// uncounted stands for the program's code, which the runtime's memory limit leaves out.
	uncounted = 32 << 20
	// A large heap may have garbagePercent of garbage. A small one may have garbageBytes, as long as it
	// does not exceed Go's default of 100 %.
	garbagePercent, garbageBytes = 20, 32 << 20
	// assumed is the memory of a machine that does not tell.
	assumed = 8 << 30
)

// Keep holds the process to a budget in bytes until stop is called. The context ends with the cause
// exceeded when live data fills three quarters of it. The rest is for garbage, and for ending the work.
func Keep(ctx context.Context, budget int64, exceeded error) (_ context.Context, stop func()) {
	budget -= uncounted
	ctx, cancel := context.WithCancelCause(ctx)
	former := debug.SetMemoryLimit(min(budget, debug.SetMemoryLimit(-1)))
	var watching sync.WaitGroup
	watching.Go(func() {
		if watch(ctx, budget/4*3) {
			cancel(exceeded)
		}
	})
	return ctx, func() {
		cancel(nil)
		watching.Wait()
		debug.SetMemoryLimit(former)
	}
}

// Used returns the share of the budget of Keep that live data fills.
func Used() float64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return float64(sample[0].Value.Uint64()) / float64(debug.SetMemoryLimit(-1))
}

// watch paces the collector until ctx ends, or until more than limit bytes are live.
func watch(ctx context.Context, limit int64) (exceeded bool) {
	sample, percent := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}, 100
	for tick := time.Tick(watchEvery); ctx.Err() == nil; <-tick {
		metrics.Read(sample)
		live := int64(sample[0].Value.Uint64())
		if live > limit {
			return true
		}
		if next := max(int(100*garbageBytes/max(live, garbageBytes)), garbagePercent); next != percent && os.Getenv("GOGC") == "" {
			percent = next
			debug.SetGCPercent(percent)
		}
	}
	return false
}
