package main

import (
	"context"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// Bounds of the collector's percentage (GOGC). Go's default is 100.
const (
	leastGCPercent = 20
	mostGCPercent  = 400
)

// paceCollector adjusts GOGC so that a garbage collection starts after about spareBytes of records
// have become garbage; see pace. It keeps adjusting until ctx ends. It does nothing if the
// operator has set GOGC or GOMEMLIMIT.
//
// By default Go lets the heap double, because the cost of a collection usually grows with the heap.
// But under load most of a node's heap is records. Records have no pointers, so they cost the
// collector nothing, and doubling the heap for them only wastes memory.
func paceCollector(ctx context.Context, spareBytes int) {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"}}
	p := pace{spare: uint64(spareBytes), goal: 2 * uint64(spareBytes), at: time.Now()}
	afterEachCollection(ctx, func() {
		metrics.Read(samples)
		debug.SetGCPercent(p.percent(samples[0].Value.Uint64(), samples[1].Value.Uint64(), time.Now()))
	})
}

// pace decides at which size of the heap, its goal, the next collection ends.
type pace struct {
	spare uint64
	// goal is the latest heap goal, in bytes.
	goal uint64
	// at is the time of the last change of the goal.
	at time.Time
}

// goalHalfLife is the time in which a goal that is no longer needed falls to a half.
const goalHalfLife = 10 * time.Second

// percent returns the percentage by which the heap may grow until the next collection, from
// leastGCPercent to mostGCPercent. The allowed growth is the sum of two parts:
//   - The size of the memory without pointers (live-scanned), clamped to spare/4..spare.
//   - Half of the memory that a collection must scan. This part keeps the collector's share of the
//     CPU bounded, however many partitions there are.
//
// The goal falls only slowly, because the live heap swings with every checkpoint. If the goal swung
// with it, Go would return pages to the kernel and ask for them again a moment later.
func (p *pace) percent(live, scanned uint64, now time.Time) int {
	records := live - min(live, scanned)
	needed := live + min(max(records, p.spare/4), p.spare) + scanned/2
	kept := float64(p.goal) * math.Exp2(-float64(now.Sub(p.at))/float64(goalHalfLife))
	p.goal, p.at = max(needed, uint64(kept)), now
	return int(min(max(100*(p.goal-live)/max(live, 1), leastGCPercent), mostGCPercent))
}

// afterEachCollection calls f after each garbage collection, until ctx ends. It makes an object
// that nothing points to, and the collector runs that object's cleanup.
func afterEachCollection(ctx context.Context, f func()) {
	runtime.AddCleanup(new(*byte), func(struct{}) {
		if ctx.Err() == nil {
			f()
			afterEachCollection(ctx, f)
		}
	}, struct{}{})
}
