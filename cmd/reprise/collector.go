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

// paceCollector makes a collection come after about spareBytes of records have become garbage; see
// gcPercent. It works until ctx ends, and does nothing if the operator has tuned the collector.
//
// By default Go lets the heap double, because a collection usually costs as much as the heap is
// large. Under load most of a node's heap is records. They have no pointers, so they cost the
// collector nothing, and doubling them only wastes memory.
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

// gcPercent returns by how much the heap may grow until the next collection, within the bounds
// above. Memory without pointers may grow by its own size, but by spare/4 at least and by spare at
// most. Memory that a collection must scan may grow by half, so collections take a bounded share of
// the CPU however many partitions there are.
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
