package osenv

import (
	"runtime"

	"github.com/reprise-mq/reprise/broker/env"
)

// With fewer than two workers, one long job would hold up all others. Each worker keeps megabytes
// for its codecs, so a large machine does not get one for each core.
const minWorkers, maxWorkers = 2, 8

type workers struct {
	inbox *inbox
	crew  *crew
	count int
}

// Workers returns the process's workers, which are goroutines. Stop does not wait for them.
func (d *Driver) Workers() env.Workers {
	return workers{d.inbox, newCrew(d.ended), min(max(runtime.GOMAXPROCS(0), minWorkers), maxWorkers)}
}

// Count implements env.Workers.
func (w workers) Count() int { return w.count }

// Run implements env.Workers.
func (w workers) Run(work, done func()) {
	w.crew.run(func() {
		work()
		w.inbox.addNow(func(env.Process) { done() })
	})
}
