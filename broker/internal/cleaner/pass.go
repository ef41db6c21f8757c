package cleaner

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/jobs"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
)

// attempts is how often a pass repeats a failed step before it counts as stalled.
const attempts = 10

// steps owns the jobs of all passes.
const steps jobs.Owner = "cleaner"

// pass is a partition's turn. At any time it waits for one thing: a read, a worker, a proposal, the
// rate limit, or a retry.
type pass struct {
	*Partition
	sieve *sieve
	begun bool
	// computing: a worker has the sieve. That is no stall, however long it takes.
	computing bool
	// waitsFor says what holds the pass up. It is "" while that is only the rate limit.
	waitsFor string
	// failed: watch has to repeat the last step.
	failed bool
	// waited counts the ticks with waitsFor set since the last progress.
	waited int
	// undecodable: a batch has failed at the offset failedAt. Steps that only lead there again are no progress.
	undecodable bool
	failedAt    api.Offset
}

func (p *Partition) start() {
	plan, due := p.log.Plan()
	if !due {
		p.admitted = false
		return
	}
	c := p.cleaner
	if plan.Begun {
		c.Trace(trace.Event{Level: trace.Mark, Name: "compaction pass resumed", Group: p.group})
	}
	c.running = &pass{Partition: p, begun: plan.Begun, sieve: &sieve{
		limits: c.Limits, level: plan.Level,
		keys: rounds{keyMap: keyMap{base: plan.Dirty, salt: c.Salt}}, at: plan.Dirty, end: plan.End,
	}}
	c.running.step()
}

// stop ends the turn. A read or a proposal may still refer to the pass, so it frees the sieve.
func (p *pass) stop() { p.cleaner.running, p.admitted, p.sieve = nil, false, nil }

func (p *pass) stopped() bool { return p.cleaner.running != p }

// watch runs once a tick. A stalled pass keeps its map only while no other partition waits.
func (p *pass) watch() {
	if p.waitsFor == "" || p.computing {
		return
	}
	p.waited++
	patience := p.cleaner.Limits.CleanRetryTicks
	if p.waited >= patience {
		p.stall(p.waitsFor)
	}
	switch {
	case p.waited >= patience && len(p.cleaner.queue) > 0:
		p.stop()
	case p.failed && p.waited%max(patience/attempts, 1) == 0:
		p.failed = false
		p.step()
	}
}

func (p *pass) step() {
	if p.stopped() {
		return
	}
	if !p.followPlan() {
		p.stop()
		p.cleaner.After(0, p.cleaner.startNext)
		return
	}
	switch s, err := p.sieve, p.log.Obstacle(len(p.sieve.kept.Batches)); {
	case err != nil:
		p.fail(err)
	case s.done() && s.phase == keeping:
		p.proposePiece()
	case s.done():
		p.begin()
	case s.needsInput():
		p.read()
	default:
		p.compute()
	}
}

// followPlan adapts the pass to the replicated state, and reports whether it can go on. Between two
// steps the settings or the level may change, the log start may rise, or an earlier turn's proposal
// may be applied.
func (p *pass) followPlan() bool {
	s := p.sieve
	plan, due := p.log.Plan()
	if !due || plan.Begun != p.begun || plan.Level != s.level || plan.End < s.end || p.begun && plan.End > s.end || plan.Cursor >= s.end {
		return false
	}
	s.follow(plan)
	return true
}

func (p *pass) read() {
	from, most := p.sieve.at, p.cleaner.Limits.CleanStepBytes
	p.await("a read of the log takes too long")
	p.log.Read(from, most, func(batches []segment.Frame, next api.Offset, err error) {
		switch {
		case p.stopped():
		case err != nil:
			p.fail(fmt.Errorf("the log cannot be read at offset %d: %w", from, err))
		default:
			p.sieve.feed(batches, next)
			p.compute()
		}
	})
}

// compute lets a worker take the sieve's next step.
func (p *pass) compute() {
	s := p.sieve
	end, postponed := s.end, s.keys.postponed
	var err error
	p.computing = true
	p.cleaner.Jobs.Add(steps, jobs.Job{Work: func(worker *batch.Checker) { err = s.step(worker.Codecs) }, Done: func() {
		switch p.computing = false; {
		case p.stopped():
		case err != nil:
			p.fail(fmt.Errorf("the batch at offset %d cannot be decoded: %w", s.at, err))
			p.undecodable, p.failedAt = true, s.at
			s.seek(s.settled())
		default:
			if s.end < end || postponed == 0 && s.keys.postponed > 0 {
				p.cleaner.Trace(trace.Event{Level: trace.Mark, Name: "compaction key map full", Group: p.group})
			}
			p.goOn(s.work)
		}
	}})
}

func (p *pass) begin() {
	p.log.Begin(p.sieve.end, p.whenApplied(func() {
		p.cleaner.Trace(trace.Event{Level: trace.Mark, Name: "compaction pass begun", Group: p.group})
		p.begun = true
		p.goOn(0)
	}))
}

func (p *pass) proposePiece() {
	s, tell := p.sieve, p.cleaner.Trace
	piece := s.piece()
	tell(trace.Event{Level: trace.Mark, Name: "compaction piece proposed", Group: p.group})
	p.log.Replace(piece, p.whenApplied(func() {
		if s.dropped > 0 {
			tell(trace.Event{Level: trace.Mark, Name: "compaction dropped a tombstone", Group: p.group})
		}
		if s.at == s.end {
			tell(trace.Event{Level: trace.Mark, Name: "compaction pass ended", Group: p.group})
		}
		s.clearPiece()
		p.unstall()
		p.goOn(len(piece.Batches))
	}))
}

// whenApplied returns the callback for a proposal.
func (p *pass) whenApplied(then func()) func(*api.Response) {
	p.await("a majority of the replicas takes too long to store an entry")
	return func(response *api.Response) {
		switch err := response.GetError(); {
		case p.stopped():
		case err != nil:
			p.fail(err)
		default:
			p.undecodable = false
			then()
		}
	}
}

// await notes what the pass waits for. During a retry, the last error says more.
func (p *pass) await(what string) {
	if p.waitsFor == "" {
		p.waitsFor = what
	}
}

func (p *pass) fail(err error) { p.waitsFor, p.failed = err.Error(), true }

// goOn takes the next step after the pause that so many bytes of work cost.
func (p *pass) goOn(bytes int) {
	if !p.undecodable || p.sieve.at > p.failedAt {
		p.waitsFor, p.waited, p.undecodable = "", 0, false
	}
	var pause env.Time
	if rate := p.cleaner.Rate; rate > 0 {
		pause = env.Time(bytes) * env.Second / env.Time(rate)
	}
	p.cleaner.After(pause, p.step)
}
