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
	// busyShare is the utilization of half the cores at which the process takes all of them.
	busyShare = 0.7
	// bulkBytes, allocated within one interval, mean large batches. Their jobs must not delay the event loop.
	bulkBytes = 16 << 20
	// The process keeps all cores for so many samples after a high utilization, and after large batches.
	busySamples, bulkSamples = 10, 100
)

// spareCores halves GOMAXPROCS while the process is lightly loaded, and restores it under load. It returns
// when ctx ends, or at once if the operator has set GOMAXPROCS.
//
// A small batch passes through a dozen goroutines. As long as a core is idle, Go wakes a thread at each of
// these steps, which costs more than most steps do.
func spareCores(ctx context.Context) {
	cores := runtime.GOMAXPROCS(0)
	before, known := readUsage()
	if !known || cores == 1 || os.Getenv("GOMAXPROCS") != "" {
		return
	}
	defer runtime.SetDefaultGOMAXPROCS()
	d := demand{hold: busySamples}
	for samples := time.Tick(loadInterval); ctx.Err() == nil; {
		<-samples
		now, _ := readUsage()
		was := d.isLow()
		if !was {
			cores = runtime.GOMAXPROCS(0) // follows the limit of a container
		}
		half := (cores + 1) / 2
		d.add(before, now, half)
		switch before = now; {
		case d.isLow() && !was:
			runtime.GOMAXPROCS(half)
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
	// hold is for how many more samples the process keeps all cores.
	hold int
}

// add compares the usage between two samples with what so many cores carry.
func (d *demand) add(before, now processUsage, cores int) {
	used := float64(now.cpu-before.cpu) / float64(max(now.at.Sub(before.at), loadInterval))
	d.cores += (used - d.cores) / 3
	d.hold = max(d.hold-1, 0)
	switch {
	case now.allocated-before.allocated > bulkBytes:
		d.hold = bulkSamples
	case d.cores > busyShare*float64(cores):
		d.hold = max(d.hold, busySamples)
	}
}

func (d *demand) isLow() bool { return d.hold == 0 }
