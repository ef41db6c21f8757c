package world

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
)

// A job waits up to shortJob for a core, and one in longJobIn up to longJob. Its bytes add to that; see Config.WorkRate.
const (
	shortJob  = 200 * env.Microsecond
	longJob   = 30 * env.Millisecond
	longJobIn = 32
)

// workers implements env.Workers for one process. Work runs after its wait, so it sees whatever the
// process has wrongly changed meanwhile.
type workers struct {
	h      *Host
	life   uint64
	count  int
	random *prng.Stream
	// worked counts the bytes of the job that is running.
	worked int
}

func newWorkers(h *Host) *workers {
	random := prng.New(prng.Hash(h.seed, h.life, drawWorkers))
	return &workers{h: h, life: h.life, count: 1 + int(random.Below(3)), random: random}
}

func (w *workers) Count() int { return w.count }

func (w *workers) Run(work, done func()) {
	h, most := w.h, shortJob
	if w.random.Chance(1, longJobIn) {
		most = longJob
	}
	h.world.Agenda.After(env.Time(w.random.Below(int64(most))), func() {
		h.call(w.life, func(env.Process) {
			h.world.Digest.Note(h.world.Agenda.Now(), "job", string(h.Name), w.life, nil)
			took := w.perform(work)
			if took == 0 && h.Work == nil {
				done()
				return
			}
			h.world.Agenda.After(took, func() { h.call(w.life, func(env.Process) { done() }) })
		})
	})
}

// perform runs the work of a job, and returns how long it takes.
func (w *workers) perform(work func()) env.Time {
	if w.h.Work != nil {
		return w.h.Work(work)
	}
	w.worked = 0
	work()
	if rate := w.h.config.WorkRate; rate > 0 {
		return env.Time(w.worked) * env.Second / env.Time(rate)
	}
	return 0
}

// Worked is how the broker's pools of jobs report the size of the running job.
func (w *workers) Worked(bytes int) { w.worked += bytes }
