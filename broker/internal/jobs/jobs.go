// Package jobs takes work on the bytes of batches off a node's event loop.
//
// Each job has an owner, such as a client's connection. The jobs of one owner run and end in their
// order, and owners take turns. So an owner occupies one worker at most, however hard its batches are.
// Only one worker at a time unpacks a large batch, so that memory does not grow with the cores.
package jobs

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// Owner names a sequence of jobs.
type Owner string

// Job is a computation, and what the node does with its result.
type Job struct {
	// Bytes is the size of the input.
	Bytes int
	// Large: Work may hold more than a step of decompressed records. Any other job gets a checker with OneStep.
	// If it leaves a check unfinished, its Work runs again as that of a large job.
	Large bool
	// Grows: the result may be far larger than the input; see Pool.Grow.
	Grows bool
	// Work runs beside the loop; see env.Workers. The checker and its codecs are the worker's. Work charges
	// it with what it decompresses or compresses by itself.
	Work func(*batch.Checker)
	// Done runs in the loop, after Work.
	Done func()
}

// overheadBytes estimates the memory of a waiting job without its input.
const overheadBytes = 512

// Pool gives jobs to workers.
type Pool struct {
	// MaxGrowth is the growth above which no turn begins with a job that Grows.
	MaxGrowth int
	growth    int

	workers   env.Workers
	newCodecs func() batch.Codecs
	turnBytes int

	// queues has the owners with jobs that are not done, and ready those that wait for a worker.
	queues map[Owner]*queue
	ready  []*queue
	bytes  int
	// running counts the busy workers. idle has the checkers of the others, as far as they were needed.
	running int
	idle    []*batch.Checker
	// runsLarge: a worker has a turn with large jobs.
	runsLarge bool
}

type queue struct {
	owner Owner
	jobs  []Job
	bytes int
}

// New returns a pool whose workers each get their own codecs. A turn ends with the job that brings its
// work to turnBytes.
func New(workers env.Workers, newCodecs func() batch.Codecs, turnBytes int) *Pool {
	return &Pool{workers: workers, newCodecs: newCodecs, turnBytes: turnBytes, queues: make(map[Owner]*queue)}
}

// Add queues a job. It does not start before Flush, so that the jobs of one burst share a turn.
func (p *Pool) Add(owner Owner, job Job) {
	q := p.queues[owner]
	if q == nil {
		q = &queue{owner: owner}
		p.queues[owner], p.ready = q, append(p.ready, q)
	}
	job.Bytes += overheadBytes
	q.jobs, q.bytes, p.bytes = append(q.jobs, job), q.bytes+job.Bytes, p.bytes+job.Bytes
}

// RunNow runs work on so many bytes that must not wait for any owner's turn, and that needs no codec.
func (p *Pool) RunNow(bytes int, work, done func()) {
	p.workers.Run(func() {
		work()
		p.report(bytes)
	}, done)
}

// Meter is what workers may implement beside env.Workers, if their jobs take no time by themselves.
type Meter interface {
	// Worked is called within a job, with the bytes that the job has handled.
	Worked(bytes int)
}

func (p *Pool) report(bytes int) {
	if m, ok := p.workers.(Meter); ok {
		m.Worked(bytes)
	}
}

// Grow counts the bytes by which a result exceeds its input, because budgets know only the input. The caller
// subtracts them again when it no longer holds the result.
func (p *Pool) Grow(bytes int) { p.growth += bytes }

// Bytes returns the memory of all jobs that are not done.
func (p *Pool) Bytes() int { return p.bytes }

// BytesOf returns an owner's part of Bytes. It is 0 only if the owner has no job.
func (p *Pool) BytesOf(owner Owner) int {
	if q := p.queues[owner]; q != nil {
		return q.bytes
	}
	return 0
}

// HasRoom reports whether an owner may add a job if all jobs may take so many bytes. Its own count twice,
// which leaves room for others.
func (p *Pool) HasRoom(owner Owner, bytes int) bool { return p.BytesOf(owner)+p.bytes < bytes }

// Flush gives each idle worker the owner that has waited longest.
func (p *Pool) Flush() {
	for len(p.ready) > 0 && p.running < p.workers.Count() {
		i := slices.IndexFunc(p.ready, p.mayBegin)
		if i < 0 {
			return
		}
		p.beginTurn(p.ready[i])
		p.ready = slices.Delete(p.ready, i, i+1)
	}
}

func (p *Pool) mayBegin(q *queue) bool {
	next := &q.jobs[0]
	return (!next.Large || !p.runsLarge) && (!next.Grows || p.growth <= p.MaxGrowth)
}

func (p *Pool) beginTurn(q *queue) {
	if len(p.idle) == 0 {
		p.idle = append(p.idle, &batch.Checker{Codecs: p.newCodecs()})
	}
	checker, jobs, large, count := p.idle[len(p.idle)-1], q.jobs, q.jobs[0].Large, 0
	p.idle, p.running, p.runsLarge = p.idle[:len(p.idle)-1], p.running+1, p.runsLarge || large
	checker.OneStep = !large
	turn := func() {
		count = work(checker, jobs, p.turnBytes)
		for i := range count {
			p.report(jobs[i].Bytes)
		}
	}
	p.workers.Run(turn, func() {
		if checker.Unfinished() != nil {
			q.jobs[count].Large = true
			checker.Resume(nil)
		}
		p.idle, p.running, p.runsLarge = append(p.idle, checker), p.running-1, p.runsLarge && !large
		p.endTurn(q, count)
	})
}

// work runs the jobs of one turn, and returns how many are complete.
func work(checker *batch.Checker, jobs []Job, turnBytes int) int {
	checker.EndBurst()
	for i, job := range jobs {
		if checker.Unpacked() >= turnBytes || job.Large && !jobs[0].Large || job.Grows && !jobs[0].Grows {
			return i
		}
		if job.Work(checker); checker.Unfinished() != nil {
			return i
		}
		checker.Charge(job.Bytes)
	}
	return len(jobs)
}

func (p *Pool) endTurn(q *queue, count int) {
	for range count {
		job := q.jobs[0]
		q.jobs[0], q.jobs, q.bytes, p.bytes = Job{}, q.jobs[1:], q.bytes-job.Bytes, p.bytes-job.Bytes
		job.Done()
	}
	if len(q.jobs) > 0 {
		p.ready = append(p.ready, q)
	} else {
		delete(p.queues, q.owner)
	}
}

// InLoop is the one worker of a world without any. It is a function that sets a timer.
type InLoop func(wait env.Time, do func())

// Count implements env.Workers.
func (InLoop) Count() int { return 1 }

// Run implements env.Workers.
func (after InLoop) Run(work, done func()) { after(0, func() { work(); done() }) }
