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
	// bulkBytes, allocated within one interval, also count as busy. They announce long copies, which Go
	// cannot interrupt to run the event loop.
	bulkBytes = 16 << 20
	// calmSamples in a row must be below both limits before the process gives cores up.
	calmSamples = 10
)

// spareCores runs Go on half of the cores while that is enough, until ctx ends. It does nothing if the
// operator has set GOMAXPROCS.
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
	var d demand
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
	calm  int
}

// add compares the usage between two samples with what so many cores carry.
func (d *demand) add(before, now processUsage, cores int) {
	used := float64(now.cpu-before.cpu) / float64(max(now.at.Sub(before.at), loadInterval))
	d.cores += (used - d.cores) / 3
	d.calm = min(d.calm+1, calmSamples)
	if d.cores > busyShare*float64(cores) || now.allocated-before.allocated > bulkBytes {
		d.calm = 0
	}
}

func (d *demand) isLow() bool { return d.calm == calmSamples }
