package trial

import (
	"runtime"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/cmd/reprise-sim/internal/load"
	"github.com/reprise-mq/reprise/cmd/reprise-sim/internal/memory"
	"github.com/reprise-mq/reprise/sim/simtest"
)

const (
	// maxGrownJobs bounds what a trial adds by itself, because each run has ports, files and threads.
	maxGrownJobs = 32
	// measureEvery is the time over which the load is measured, and after which one job may be added.
	measureEvery = time.Second
	// calmMeasures is how many measures in a row must show room, because programs have bursts as they restart.
	calmMeasures = 3
	// Jobs are added below the first share of the cores, and given up above the second.
	roomyCPU, crowdedCPU = 0.6, 0.85
	// roomyMemory is the share of memory up to which jobs are added. The rest is for the growth of their runs.
	roomyMemory = 0.25
)

// pool decides how many seeds run at the same time. A run mostly waits, so a machine serves many more than its
// cores, unless the programs are heavy. Only a measure can tell.
type pool struct {
	// jobs is the current limit. It never falls below least.
	jobs, least int
	// calm counts the latest measures that have shown room.
	calm int
}

// adjust takes a measure. cpu and memory are the shares that are in use.
func (p *pool) adjust(running int, cpu, memory float64) {
	if cpu > crowdedCPU || memory > roomyMemory {
		// A seed that ends is not replaced. Those that run go on.
		p.jobs = max(min(p.jobs, running)-1, p.least)
	}
	if cpu > roomyCPU || memory > roomyMemory {
		p.calm = 0
		return
	}
	p.calm++
	if p.calm >= calmMeasures && running >= p.jobs {
		p.jobs = min(p.jobs+1, max(maxGrownJobs, p.least))
	}
}

// governor adjusts a pool to the load of the machine.
type governor struct {
	pool
	// first and latest are readings of the load. first is nil if the pool has a fixed size.
	first, latest *load.Reading
	// memory is what the programs could use when the trial began.
	memory int64
}

func (t *Trial) newGovernor() *governor {
	g := &governor{jobs: t.jobs, least: t.jobs}
	if t.addsJobs {
		g.first = load.Read()
		g.latest = g.first
	}
	if g.first != nil {
		g.memory = max(min(memory.Available(), g.first.FreeBytes), 1)
	}
	return g
}

// admits reports whether another seed may start.
func (g *governor) admits(running int) bool {
	if g.first == nil || time.Since(g.latest.At) < measureEvery {
		return running < g.jobs
	}
	if now := load.Read(); now != nil {
		// In a container these numbers include the neighbours, which errs on the side of fewer jobs.
		cpu := now.CoresSince(g.latest) / float64(min(runtime.GOMAXPROCS(0), runtime.NumCPU()))
		taken := float64(g.first.FreeBytes-now.FreeBytes) / float64(g.memory)
		g.adjust(running, cpu, max(taken, memory.Used()))
		g.latest = now
	}
	return running < g.jobs
}

// order returns the seeds in the order of their starts. Among each twenty, those with a very long fault go first,
// or the trial would end with a wait for them alone.
func (t *Trial) order(first uint64, n int) []uint64 {
	const window, long = 20, 100 * time.Second
	var seeds []uint64
	for i := range uint64(n) {
		seeds = append(seeds, first+i)
	}
	if t.jobs < 3 {
		return seeds // the short seeds would wait behind them
	}
	for part := range slices.Chunk(seeds, window) {
		var slow, quick []uint64
		for _, seed := range part {
			if slices.ContainsFunc(t.config.FaultsOf(seed), func(f simtest.Fault) bool { return f.For >= long }) {
				slow = append(slow, seed)
			} else {
				quick = append(quick, seed)
			}
		}
		copy(part, slices.Concat(slow, quick))
	}
	return seeds
}
