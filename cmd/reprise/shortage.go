package main

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/procfs"
)

const (
	// A shortage of CPU begins above the utilization fullShare, and ends below easyShare. They are far apart
	// because coalescing lowers the utilization.
	fullShare, easyShare = 0.8, 0.55
	// A shortage also ends after shortageSamples below fullShare, because a mere spike may have begun it.
	shortageSamples = 40
	// minOwnShare is the share of the cores below which a node has too little to save.
	minOwnShare = 0.08
	// shortageInterval is the time between two samples. Linux counts CPU time in steps of 10 ms.
	shortageInterval = 250 * time.Millisecond
)

// followShortage watches the utilization of so many cores until ctx ends. It returns server.Config.ShortOfCPU.
func followShortage(ctx context.Context, cores int) func() bool {
	var short atomic.Bool
	go func() {
		before, left := readCPUTimes(), 0
		for ctx.Err() == nil {
			// Nodes that share a machine sample together, so that they agree.
			time.Sleep(time.Until(time.Now().Round(shortageInterval).Add(shortageInterval)))
			now := readCPUTimes()
			before, left = now, samplesLeft(left, now.utilizationSince(before, cores))
			short.Store(left > 0)
		}
	}()
	return short.Load
}

// samplesLeft returns for how many more samples a shortage lasts.
func samplesLeft(left int, utilization float64) int {
	switch {
	case utilization > fullShare:
		return shortageSamples
	case utilization < easyShare:
		return 0
	}
	return max(left-1, 0)
}

// cpuTimes are counters of CPU time. Those that the system does not have are 0.
type cpuTimes struct {
	at  time.Time
	own time.Duration
	// busy and free are the machine's, in seconds. Work of low priority counts as free.
	busy, free float64
}

func readCPUTimes() cpuTimes {
	t := cpuTimes{at: time.Now()}
	t.own, _ = processCPU()
	if proc, err := procfs.NewDefaultFS(); err == nil {
		stat, _ := proc.Stat() // zero after an error
		c := stat.CPUTotal
		t.busy, t.free = c.User+c.System+c.IRQ+c.SoftIRQ+c.Steal, c.Idle+c.Iowait+c.Nice
	}
	return t
}

// utilizationSince returns the utilization of the process's cores, which a container may limit, or that of
// the machine if it is higher.
func (t cpuTimes) utilizationSince(before cpuTimes, cores int) float64 {
	own := float64(t.own-before.own) / float64(t.at.Sub(before.at)) / float64(cores)
	busy, free := t.busy-before.busy, t.free-before.free
	if own < minOwnShare || busy <= 0 {
		return own
	}
	return max(own, busy/(busy+max(free, 0)))
}
