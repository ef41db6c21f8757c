package main

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// Bounds of the collector's percentage (GOGC). The upper one is Go's default.
const (
	leastGCPercent = 20
	mostGCPercent  = 100
)

// paceCollector adjusts GOGC so that a garbage collection starts after about spareBytes of records
// have become garbage; see gcPercent. It keeps adjusting until ctx ends. It does nothing if the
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
	afterEachCollection(ctx, func() {
		metrics.Read(samples)
		debug.SetGCPercent(gcPercent(samples[0].Value.Uint64(), samples[1].Value.Uint64(), uint64(spareBytes)))
	})
}

// gcPercent returns the percentage by which the heap may grow until the next collection, from
// leastGCPercent to mostGCPercent. The allowed growth is the sum of two parts:
//   - The size of the memory without pointers (live-scanned), clamped to spare/4..spare.
//   - Half of the memory that a collection must scan. This part keeps the collector's share of the
//     CPU bounded, however many partitions there are.
func gcPercent(live, scanned, spare uint64) int {
	records := live - min(live, scanned)
	growth := min(max(records, spare/4), spare) + scanned/2
	return int(min(max(100*growth/max(live, 1), leastGCPercent), mostGCPercent))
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
