package main

import (
	"time"

	"github.com/prometheus/procfs"
)

// hang is the limit of watchForHang for a run.
const hang = 3 * time.Minute

// watchForHang calls kill once a process has computed for the time limit, or has stood still for that long.
// So a run does not count as hung because the machine is busy with other work.
func watchForHang(limit time.Duration, cpuTime func() time.Duration, kill func()) (stop func() (killed bool)) {
	const (
		looks     = 10   // within the limit
		idleShare = 1000 // a blocked process uses less than 1/idleShare of a core, for Go's runtime
	)
	stopped, killed, first := make(chan struct{}), make(chan bool), cpuTime()
	go func() {
		for last, still := first, 0; last-first < limit && still < looks; {
			select {
			case <-stopped:
				killed <- false
				return
			case <-time.After(limit / looks):
			}
			still++
			if now := cpuTime(); now-last > limit/idleShare {
				last, still = now, 0
			}
		}
		kill()
		killed <- true
	}()
	return func() bool {
		close(stopped)
		return <-killed
	}
}

// cpuTime returns how long the child has computed. Without /proc it is always 0, so the wall clock decides.
func (c *child) cpuTime() time.Duration {
	process, err := procfs.NewProc(c.cmd.Process.Pid)
	if err != nil {
		return 0
	}
	stat, err := process.Stat()
	if err != nil {
		return 0
	}
	return time.Duration(stat.CPUTime() * float64(time.Second))
}
