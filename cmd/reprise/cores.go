package main

import (
	"context"
	"os"
	"runtime"
	"runtime/metrics"
	"time"
)

const (
	// loadInterval is the time between two samples of the process's load.
	loadInterval = 100 * time.Millisecond
	// busyShare is the utilization of one core at which the process takes both.
	busyShare = 0.7
	// bulkBytes, allocated within one interval, mean large batches. Their jobs must not delay the event loop.
	bulkBytes = 16 << 20
	// The process keeps both cores for so many samples after a high utilization, and after large batches.
	busySamples, bulkSamples = 10, 100
)

// spareCore runs a process that has two cores on one of them while its load is light. It returns when ctx ends,
// or at once if the operator has set GOMAXPROCS.
//
// A small batch passes through a dozen goroutines. As long as a core is idle, Go wakes a thread at each of
// these steps, which costs more than most steps do. Larger machines are left alone: no gain is known there.
func spareCore(ctx context.Context) {
	before, known := readUsage()
	if !known || runtime.GOMAXPROCS(0) != 2 || os.Getenv("GOMAXPROCS") != "" {
		return
	}
	defer runtime.SetDefaultGOMAXPROCS()
	d := demand{hold: busySamples}
	for samples := time.Tick(loadInterval); ctx.Err() == nil; {
		<-samples
		now, _ := readUsage()
		was := d.isLow()
		d.add(before, now)
		switch before = now; {
		case d.isLow() && runtime.GOMAXPROCS(0) == 2: // a container's limit may have changed
			runtime.GOMAXPROCS(1)
		case was && !d.isLow():
			runtime.SetDefaultGOMAXPROCS()
		}
	}
}

// processUsage is what the process has used since its start.
type processUsage struct {
	at        time.Time
	cpu       time.Duration
	allocated uint64
}

func readUsage() (u processUsage, known bool) {
	allocated := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(allocated)
	cpu, known := processCPU()
	return processUsage{time.Now(), cpu, allocated[0].Value.Uint64()}, known
}

// demand follows the load of the process.
type demand struct {
	// cores is a moving average, so that one garbage collection does not count as load.
	cores float64
	// hold is for how many more samples the process keeps both cores.
	hold int
}

// add compares the usage between two samples with what one core carries.
func (d *demand) add(before, now processUsage) {
	used := float64(now.cpu-before.cpu) / float64(max(now.at.Sub(before.at), loadInterval))
	d.cores += (used - d.cores) / 3
	d.hold = max(d.hold-1, 0)
	switch {
	case now.allocated-before.allocated > bulkBytes:
		d.hold = bulkSamples
	case d.cores > busyShare:
		d.hold = max(d.hold, busySamples)
	}
}

func (d *demand) isLow() bool { return d.hold == 0 }
