package envtest

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
)

// WorkingHost is a Host whose processes have workers. Other hosts skip the tests of those.
type WorkingHost interface {
	// Workers returns the workers of the current process.
	Workers() env.Workers
}

var workerTests = []test{
	{"each job ends once, as an event after its work", testJobs},
	{"the end of a job can start the next", testJobChain},
	{"no job ends after its process", testJobsEndWithProcess},
}

func (b *bench) workers() env.Workers {
	h, ok := b.host.(WorkingHost)
	if !ok {
		b.t.Skip("this world has no workers")
	}
	return h.Workers()
}

func testJobs(t *testing.T, w World) {
	b := newBench(t, w)
	workers := b.workers()
	if workers.Count() < 1 {
		t.Fatalf("%d workers", workers.Count())
	}
	count := 10 * workers.Count()
	var runsAtEnd []int
	b.host.Do(func() {
		for range count {
			runs := 0 // it has no lock, so the race detector checks that work comes before done
			workers.Run(func() { runs++ }, func() { b.recordEvent(func() { runsAtEnd = append(runsAtEnd, runs) }) })
		}
		if len(runsAtEnd) > 0 {
			t.Error("a job has ended within the event that began it")
		}
	})
	b.await("the ends of all jobs, and a Flush", b.withLock(func() bool { return len(runsAtEnd) >= count && b.unflushed == 0 }))
	b.wantSync("", nil)
	if !slices.Equal(runsAtEnd, slices.Repeat([]int{1}, count)) {
		t.Errorf("at their ends, %d jobs had run so many times: %v", count, runsAtEnd)
	}
}

// chainJobs runs one job after the other, while more returns true.
func (b *bench) chainJobs(more func() bool) {
	workers := b.workers()
	var next func()
	next = func() {
		if b.withLock(more)() {
			workers.Run(func() {}, next)
		}
	}
	b.host.Do(next)
}

func testJobChain(t *testing.T, w World) {
	b, left := newBench(t, w), 10
	b.chainJobs(func() bool { left--; return left > 0 })
	b.await("the last job", b.withLock(func() bool { return left == 0 }))
}

func testJobsEndWithProcess(t *testing.T, w World) {
	b, ends := newBench(t, w), 0
	b.chainJobs(func() bool { ends++; return true })
	next := &bench{t: t, world: w, host: b.host, probe: newProbe(t)}
	b.host.Restart(next.start)
	before := ends
	next.wantWake(next.wakeIn(50 * env.Millisecond))
	if ends != before {
		t.Errorf("%d jobs have ended after the restart", ends-before)
	}
}
