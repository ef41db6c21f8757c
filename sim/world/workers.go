package world

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
)

// A job takes up to shortJob, and one in longJobIn up to longJob.
const (
	shortJob  = 200 * env.Microsecond
	longJob   = 30 * env.Millisecond
	longJobIn = 32
)

// workers implements env.Workers for one process. Work runs at the last moment, so it sees whatever the
// process has wrongly changed meanwhile.
type workers struct {
	h      *Host
	life   uint64
	count  int
	random *prng.Stream
}

func newWorkers(h *Host) workers {
	random := prng.New(prng.Hash(h.seed, h.life, drawWorkers))
	return workers{h: h, life: h.life, count: 1 + int(random.Below(3)), random: random}
}

func (w workers) Count() int { return w.count }

func (w workers) Run(work, done func()) {
	h, most := w.h, shortJob
	if w.random.Chance(1, longJobIn) {
		most = longJob
	}
	h.world.Agenda.After(env.Time(w.random.Below(int64(most))), func() {
		h.call(w.life, func(env.Process) {
			h.world.Digest.Note(h.world.Agenda.Now(), "job", string(h.Name), w.life, nil)
			if h.Work != nil {
				h.world.Agenda.After(h.Work(work), func() { h.call(w.life, func(env.Process) { done() }) })
				return
			}
			work()
			done()
		})
	})
}
